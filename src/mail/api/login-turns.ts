// Lets the connections of one client log in a few at a time. An HTTP client opens a connection for
// each concurrent request, and each counts toward the default connection limit until it has logged
// in. Without turns, a burst of requests with a valid key would reach that limit.

import { type ConcurrencyLimit, concurrencyLimit } from '../../base/async/concurrency-limit.js';
import { clientGroupsOf } from '../address/client-groups.js';

/** Leaves room in the default limit for the same client's logins at other nodes. */
const LOGINS_MAX = 10;

export class LoginTurns {
  readonly #byClient = new Map<string, ConcurrencyLimit>();

  async run<T>(address: string, logIn: () => Promise<T>): Promise<T> {
    const { client } = clientGroupsOf(address);
    const turns = this.#byClient.getOrInsertComputed(client, () => concurrencyLimit(LOGINS_MAX));
    try {
      return await turns(logIn);
    } finally {
      if (turns.taskCount === 0) this.#byClient.delete(client);
    }
  }
}
