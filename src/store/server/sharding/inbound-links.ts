// The connections on which other shards have authenticated. They run as the superuser, so they are
// closed when their secret is retired.

import type { Timer } from '../../../platform/clock.js';
import type { Client } from '../client.js';
import type { Server } from '../server.js';
import type { Keyring } from './keyring.js';
import { ANSWER_MS_MAX } from './link.js';

export class InboundLinks {
  readonly #server: Server;
  readonly #keyring: Keyring;
  readonly #secrets = new Map<Client, string>();
  readonly #closing = new Map<Client, Timer>();

  constructor(server: Server, keyring: Keyring) {
    this.#server = server;
    this.#keyring = keyring;
    server.onClientClosed((client) => {
      this.#secrets.delete(client);
      this.#closing.get(client)?.cancel();
      this.#closing.delete(client);
    });
  }

  add(client: Client, secret: string): void {
    this.#secrets.set(client, secret);
  }

  /** Requests that are under way get time to finish. */
  closeRetired(): void {
    const { accepted } = this.#keyring.forLinks;
    for (const [client, secret] of this.#secrets) {
      if (accepted.includes(secret) || this.#closing.has(client)) continue;
      this.#closing.set(
        client,
        this.#server.clock.after(ANSWER_MS_MAX, () => client.close('now')),
      );
    }
  }
}
