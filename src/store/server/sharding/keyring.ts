// This node's access to the shard secrets (machine/sharding/shard-secrets.ts). Each member
// publishes a public key through the log, and any member that can open a secret seals it for those
// that cannot.

import { sha256 } from '../../../platform/crypto/checksum.js';
import type { Entropy } from '../../../platform/crypto/entropy.js';
import type { SealedSecret, ShardSecrets } from '../../machine/sharding/shard-secrets.js';
import { SealingKey } from '../../platform/sealed-box.js';
import { waitUntil } from '../../platform/wait-until.js';
import type { ShardsHost } from './host.js';
import type { LinkSecrets } from './link.js';

/** How long `store` waits for a quorum. Another shard may be waiting for the reply meanwhile. */
const QUORUM_WAIT_MS = 1500;

export interface ShardSecret {
  readonly generation: number;
  readonly text: string;
}

export class Keyring {
  readonly #host: ShardsHost;
  readonly #state: ShardSecrets;
  readonly #entropy: Entropy;
  readonly #loadKey: () => Promise<SealingKey>;
  readonly #unsealedCache = new WeakMap<SealedSecret, string | null>();
  #keyPromise: Promise<SealingKey> | null = null;
  #key: SealingKey | null = null;

  constructor(host: ShardsHost, entropy: Entropy, loadKey: () => Promise<SealingKey>) {
    this.#host = host;
    this.#state = host.slots.secrets;
    this.#entropy = entropy;
    this.#loadKey = loadKey;
  }

  /** The valid secrets that this node can open, oldest first. */
  get held(): readonly ShardSecret[] {
    return this.#state.valid.flatMap((secret) => this.#unseal(secret) ?? []);
  }

  /** Null if there is no sealed secret, or this node cannot open the newest. */
  get newest(): ShardSecret | null {
    const secret = this.#state.valid.at(-1);
    return secret === undefined ? null : this.#unseal(secret);
  }

  get forLinks(): LinkSecrets {
    const founding = this.#host.slots.secret;
    const accepted = this.held.map(({ text }) => text).reverse();
    if (this.#state.acceptsFounding) accepted.push(founding);
    return { founding, accepted };
  }

  /** Stores a new secret that supersedes those here, and those of generation `after` elsewhere. */
  async create(after = 0): Promise<ShardSecret> {
    const generation = Math.max(after, this.#state.generation) + 1;
    const secret = { generation, text: this.#entropy.bytes(32).toString('hex') };
    await this.store(secret);
    return secret;
  }

  /** Resolves with true if a quorum of the voters has a copy. */
  async store(secret: ShardSecret): Promise<boolean> {
    await this.#publishPublicKey();
    await this.#sealForMembers(secret);
    return waitUntil(this.#host.server.clock, QUORUM_WAIT_MS, () => this.#hasQuorum(secret));
  }

  /** Keeps the sealed copies in step with the membership. Every member calls it regularly. */
  async maintain(): Promise<void> {
    await this.unlock();
    const { group } = this.#host.server;
    const members = new Set(group.membership().members.map(({ id }) => id));
    if (!members.has(this.#nodeId) || group.refusal() !== null) return;
    await this.#publishPublicKey();
    for (const secret of this.held) await this.#sealForMembers(secret);
    if (!this.#host.leads) return;
    const removed = [...this.#state.recipients.keys()].find((id) => !members.has(id));
    if (removed !== undefined) await this.#host.write('secret', 'recipient', removed);
  }

  /** Loads this node's key. An unsharded node never needs one. */
  async unlock(): Promise<SealingKey> {
    this.#keyPromise ??= this.#loadKey();
    try {
      this.#key = await this.#keyPromise;
      return this.#key;
    } catch (error) {
      this.#keyPromise = null;
      throw error;
    }
  }

  get #nodeId(): string {
    return this.#host.server.group.status().nodeId;
  }

  async #publishPublicKey(): Promise<void> {
    const { publicKey } = await this.unlock();
    const id = this.#nodeId;
    if (this.#state.recipients.get(id) === publicKey) return;
    await this.#host.write('secret', 'recipient', id, publicKey);
  }

  async #sealForMembers(secret: ShardSecret): Promise<void> {
    const served = this.#keysWithCopy(secret);
    const copies = this.#host.server.group.membership().members.flatMap(({ id }) => {
      const key = this.#state.recipients.get(id);
      if (key === undefined || served.has(key)) return [];
      return [key, SealingKey.seal(secret.text, key, this.#entropy)];
    });
    if (copies.length === 0) return;
    const { generation, text } = secret;
    await this.#host.write('secret', 'add', String(generation), sha256(text), ...copies);
  }

  #hasQuorum(secret: ShardSecret): boolean {
    const served = this.#keysWithCopy(secret);
    const { members } = this.#host.server.group.membership();
    const voters = members.filter(({ role }) => role !== 'learner');
    const holders = voters.filter(({ id }) => served.has(this.#state.recipients.get(id) ?? ''));
    return holders.length > voters.length / 2;
  }

  #keysWithCopy({ text }: ShardSecret): ReadonlySet<string> {
    const id = sha256(text);
    return new Set(this.#state.valid.find((each) => each.id === id)?.copies.map(([key]) => key));
  }

  #unseal(secret: SealedSecret): ShardSecret | null {
    const key = this.#key;
    if (key === null) return null;
    let text = this.#unsealedCache.get(secret);
    if (text === undefined) {
      const copy = secret.copies.find(([publicKey]) => publicKey === key.publicKey);
      text = copy === undefined ? null : key.open(copy[1]);
      this.#unsealedCache.set(secret, text);
    }
    return text === null ? null : { generation: secret.generation, text };
  }
}
