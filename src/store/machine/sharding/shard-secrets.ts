// The secrets with which shards authenticate to each other. The log and the snapshots, and so the
// backups, hold them only in sealed form: one copy per member, encrypted to that member's public
// key.
//
// The founding secret (`Slots.secret`) is stored in clear text, as in 0.3.0. It grants access until
// the first rotation is complete. After that it only identifies the cluster.

import { SEALED_SECRETS_LEVEL } from '../../../base/feature-levels.js';
import { ErrorReply, OK, type Reply } from '../../resp/reply.js';

/** Bounds the size of a handshake while unfinished rotations pile up. */
const SECRETS_MAX = 256;

const MALFORMED = new ErrorReply('ERR malformed change of the shard secret');
const SUPERSEDED = new ErrorReply('GONE a newer shard secret exists');
const TOO_MANY_ROTATIONS = new ErrorReply(
  'ERR too many unfinished rotations: start or remove the shards that do not answer',
);

export interface SealedSecret {
  readonly generation: number;
  /** SHA-256 of the secret. It also orders concurrent rotations of the same generation. */
  readonly id: string;
  readonly copies: readonly (readonly [publicKey: string, sealed: string])[];
}

export interface ShardSecretsDump {
  readonly acceptsFounding: boolean;
  readonly recipients: readonly (readonly [member: string, publicKey: string])[];
  readonly valid: readonly SealedSecret[];
}

export class ShardSecrets {
  acceptsFounding = true;
  /** Oldest first. There are several during a rotation. */
  valid: readonly SealedSecret[] = [];
  #memberKeys = new Map<string, string>();

  /** Public keys by member id. */
  get recipients(): ReadonlyMap<string, string> {
    return this.#memberKeys;
  }

  get generation(): number {
    return this.valid.at(-1)?.generation ?? 0;
  }

  get isRotating(): boolean {
    return this.valid.length > (this.acceptsFounding ? 0 : 1);
  }

  /** Changes when a secret is retired. Links that were opened before must then be replaced. */
  get oldestId(): string {
    return this.acceptsFounding ? '' : (this.valid[0]?.id ?? '');
  }

  /** Applies `SLOTS secret ...`. */
  change([step, ...args]: readonly string[], level: number): Reply {
    if (level < SEALED_SECRETS_LEVEL) return MALFORMED;
    switch (step) {
      case 'recipient':
        return this.#setRecipient(args);
      case 'add':
        return this.#addSecret(args);
      case 'retire-before':
        return this.#retireBefore(args[0]);
      case 'retire-founding':
        this.acceptsFounding = false;
        return OK;
      default:
        return MALFORMED;
    }
  }

  /** Without a public key, the member is removed. */
  #setRecipient([member, publicKey]: readonly string[]): Reply {
    if (member === undefined) return MALFORMED;
    if (publicKey === undefined) this.#memberKeys.delete(member);
    else if (isHex256(publicKey)) this.#memberKeys.set(member, publicKey);
    else return MALFORMED;
    this.#dropOrphanedCopies();
    return OK;
  }

  /** Adds a secret, or more copies of one. `pairs` alternates public keys and sealed copies. */
  #addSecret([numeral = '', id = '', ...pairs]: readonly string[]): Reply {
    if (!/^[1-9]\d{0,14}$/.test(numeral) || !isHex256(id) || pairs.length % 2 > 0) return MALFORMED;
    const generation = Number(numeral);
    if (!this.valid.some((secret) => secret.id === id)) {
      const isTieLost = generation === this.generation && id < this.valid.at(-1)!.id;
      if (generation < this.generation || isTieLost) return SUPERSEDED;
      if (this.valid.length >= SECRETS_MAX) return TOO_MANY_ROTATIONS;
      this.valid = [...this.valid, { generation, id, copies: [] }];
    }
    this.valid = this.valid.map((secret) => {
      if (secret.id !== id) return secret;
      const copies = new Map(secret.copies);
      for (let at = 0; at < pairs.length; at += 2) copies.set(pairs[at]!, pairs[at + 1]!);
      return { ...secret, copies: [...copies] };
    });
    this.#dropOrphanedCopies();
    return OK;
  }

  #retireBefore(id: string | undefined): Reply {
    const at = this.valid.findIndex((secret) => secret.id === id);
    if (at < 0) return SUPERSEDED;
    this.valid = this.valid.slice(at);
    this.acceptsFounding = false;
    return OK;
  }

  #dropOrphanedCopies(): void {
    const keys = new Set(this.#memberKeys.values());
    this.valid = this.valid.map((secret) => ({
      ...secret,
      copies: secret.copies.filter(([publicKey]) => keys.has(publicKey)),
    }));
  }

  /** Empty in the initial state, so that snapshots and digests match those of 0.3.0. */
  dump(): { readonly secrets?: ShardSecretsDump } {
    const { acceptsFounding, valid } = this;
    if (acceptsFounding && valid.length === 0 && this.#memberKeys.size === 0) return {};
    return { secrets: { acceptsFounding, recipients: [...this.#memberKeys], valid } };
  }

  load(dump: ShardSecretsDump | undefined): void {
    this.acceptsFounding = dump?.acceptsFounding ?? true;
    this.valid = dump?.valid ?? [];
    this.#memberKeys = new Map(dump?.recipients);
  }
}

/** True for 256 bits in hexadecimal digits: a key, a secret or a hash. */
export function isHex256(text: string): boolean {
  return /^[0-9a-f]{64}$/.test(text);
}
