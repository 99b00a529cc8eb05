// The connections on which other shards have authenticated. They run as the superuser, so they are
// closed when their secret is retired.

import type { Timer } from '../../../platform/time/clock.js';
import type { Client } from '../client.js';
import type { Server } from '../server.js';
import type { Keyring } from './keyring.js';
import { ANSWER_MS_MAX } from './link.js';

export class InboundLinks {
  readonly #server: Server;
  readonly #keyring: Keyring;
  readonly #secretByClient = new Map<Client, string>();
  readonly #closeTimers = new Map<Client, Timer>();
  #shardId: string;

  constructor(server: Server, keyring: Keyring) {
    this.#server = server;
    this.#keyring = keyring;
    const { slots } = server.group.machine;
    this.#shardId = slots.self;
    slots.onChange(() => this.#closeAfterRecovery());
    server.onClientClosed((client) => {
      this.#secretByClient.delete(client);
      this.#closeTimers.get(client)?.cancel();
      this.#closeTimers.delete(client);
    });
  }

  add(client: Client, secret: string): void {
    this.#secretByClient.set(client, secret);
  }

  /** A recovered shard has a new id, and must not answer requests meant for the old one. */
  #closeAfterRecovery(): void {
    const { self, former } = this.#server.group.machine.slots;
    const wasRecovered = former !== '' && former === this.#shardId && self !== former;
    this.#shardId = self;
    if (wasRecovered) for (const client of [...this.#secretByClient.keys()]) client.close('now');
  }

  /** Requests that are under way get time to finish. */
  closeRetired(): void {
    const { accepted } = this.#keyring.forLinks;
    for (const [client, secret] of this.#secretByClient) {
      if (accepted.includes(secret) || this.#closeTimers.has(client)) continue;
      this.#closeTimers.set(
        client,
        this.#server.clock.after(ANSWER_MS_MAX, () => client.close('now')),
      );
    }
  }
}
