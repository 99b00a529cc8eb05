// Completes a rotation of the shard secret. Every shard that has more than one valid secret offers
// the newest to all others, and retires the rest once each has confirmed. Any two shards therefore
// share a secret at all times, and a rotation needs no coordinator.

import { sha256 } from '../../../platform/crypto/checksum.js';
import { COMMON_SLOT } from '../../machine/sharding/slot-state.js';
import type { Gossip, ShardsHost } from './host.js';
import type { Keyring } from './keyring.js';
import type { ShardTasks } from './tasks.js';

export class SecretRotation {
  readonly #host: ShardsHost;
  readonly #keyring: Keyring;
  readonly #tasks: ShardTasks;
  /** By shard: the last secret that it has confirmed. */
  readonly #confirmed = new Map<string, string>();

  constructor(host: ShardsHost, keyring: Keyring, tasks: ShardTasks) {
    this.#host = host;
    this.#keyring = keyring;
    this.#tasks = tasks;
  }

  /** The leader calls it regularly. `heard`: the latest news of each shard. */
  tick(heard: ReadonlyMap<string, Gossip>): void {
    const { slots } = this.#host;
    const shards = [...slots.map!.shards.keys()];
    if (slots.secrets.isRotating) {
      this.#continueRotation(shards);
    } else if (slots.secrets.acceptsFounding && slots.owns(COMMON_SLOT) && shards.length > 0) {
      // The founding secret is in every backup, so it is replaced as soon as all shards answer.
      const allAnswer = shards.every((shard) => heard.has(shard));
      if (allAnswer) this.#tasks.attempt('rotation', slots.self, () => this.#keyring.create());
    }
  }

  #continueRotation(shards: readonly string[]): void {
    const host = this.#host;
    const secret = this.#keyring.newest;
    if (secret === null) return;
    const { generation, text } = secret;
    const pending = shards.filter((shard) => this.#confirmed.get(shard) !== text);
    for (const shard of pending) {
      this.#tasks.attempt('rotation', shard, async () => {
        await host.ask(shard, 'SECRET', String(generation), text);
        this.#confirmed.set(shard, text);
      });
    }
    if (pending.length > 0) return;
    this.#tasks.attempt('rotation', host.place.id, async () => {
      if (!(await this.#keyring.store(secret))) throw new Error('too few members have a copy');
      await host.write('secret', 'retire-before', sha256(text));
      host.logger.info('Shard secret rotated', { generation });
    });
  }
}
