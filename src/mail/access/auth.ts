// Checks the names and passwords of SMTP users. An unknown name takes as long as a wrong password
// of the first user. Password hashes are slow on purpose, so results are cached by a keyed hash.

import { createHmac } from 'node:crypto';
import type { Clock } from '../../platform/time/clock.js';
import { pause } from '../../platform/time/deadline.js';
import { RecentNames } from '../limits/recent-names.js';
import type { Hashing } from '../platform/hashing.js';
import { HashQueue } from './hash-queue.js';
import { isRefusedUnhashed, type PasswordHash, verifyPassword } from './password-hash.js';

export interface AuthUser {
  readonly name: string;
  /** Null for a disabled account. */
  readonly password: PasswordHash | null;
  readonly problem?: string;
}

const WRONG_GUESSES_CACHED = 5_000;

export class UserList {
  readonly #hashByUser = new Map<string, PasswordHash | null>();
  /** Names by their case-folded form; null where several names share it. */
  readonly #userByFoldedName = new Map<string, string | null>();
  /** Verified in place of the hash of an unknown or disabled user. */
  readonly #decoyHash: PasswordHash | undefined;
  readonly #lastValidFingerprints = new Map<string, string>();
  readonly #rejectedFingerprints = new RecentNames(WRONG_GUESSES_CACHED);
  readonly #queue: HashQueue;
  readonly #clock: Clock;
  readonly #hashing: Hashing;
  /** How long the decoy hash took the last time; null before the first time. */
  #decoyMs: number | null = null;

  constructor(users: readonly AuthUser[], clock: Clock, hashing: Hashing) {
    this.#queue = new HashQueue(clock);
    this.#clock = clock;
    this.#hashing = hashing;
    for (const { name, password } of users) {
      // A second entry must not enable a disabled account.
      if (this.#hashByUser.get(name) !== null) this.#hashByUser.set(name, password);
    }
    this.#decoyHash = users.find(({ password }) => password !== null)?.password ?? undefined;
    for (const name of this.#hashByUser.keys()) {
      this.#userByFoldedName.set(
        foldCase(name),
        this.#userByFoldedName.has(foldCase(name)) ? null : name,
      );
    }
  }

  get isEmpty(): boolean {
    return this.#hashByUser.size === 0;
  }

  /** Ignores case. */
  has(name: string): boolean {
    return this.#userByFoldedName.has(foldCase(name));
  }

  /** The configured spelling of a name. An exact match wins; an unknown name stays as it is. */
  resolve(name: string): string {
    return this.#hashByUser.has(name) ? name : (this.#userByFoldedName.get(foldCase(name)) ?? name);
  }

  /**
   * Identifies a pair of resolved name and password. The key is the configured hash: all nodes have
   * it and the store does not, so a copy of the store does not allow testing passwords offline.
   */
  fingerprint(name: string, password: string): string {
    const known = this.#hashByUser.get(name);
    const who = known === undefined ? ['unknown', foldCase(name)] : ['user', name];
    return createHmac('sha256', (known ?? this.#decoyHash)?.hash ?? '')
      .update(JSON.stringify([...who, password]))
      .digest('base64url');
  }

  /** `name` must come from resolve(). Returns null if too many other logins are waiting. */
  async accepts(name: string, password: string, client: string): Promise<boolean | null> {
    const fingerprint = this.fingerprint(name, password);
    if (this.#lastValidFingerprints.get(name) === fingerprint) return true;
    const hash = this.#hashByUser.get(name) ?? this.#decoyHash;
    if (hash === undefined || this.#rejectedFingerprints.has(fingerprint)) return false;
    if (isRefusedUnhashed(password, hash)) return false;
    const turn = await this.#queue.turn(this.fingerprint(name, ''), client);
    if (turn === null) return null;
    const isDecoy = this.#hashByUser.get(name) !== hash;
    let isCorrect = false;
    if (isDecoy && turn.isContended && this.#decoyMs !== null) {
      // Most guesses are for unknown names. They take the same time, but leave the CPU to users.
      turn.end(false);
      await pause(this.#clock, this.#decoyMs);
    } else {
      try {
        isCorrect = (await this.#verify(password, hash)) && !isDecoy;
      } finally {
        turn.end(isCorrect);
      }
    }
    if (isCorrect) this.#lastValidFingerprints.set(name, fingerprint);
    else this.#rejectedFingerprints.add(fingerprint);
    return isCorrect;
  }

  async #verify(password: string, hash: PasswordHash): Promise<boolean> {
    const begin = this.#clock.monotonic();
    const isMatch = await verifyPassword(password, hash, this.#hashing);
    if (hash === this.#decoyHash) this.#decoyMs = this.#clock.monotonic() - begin;
    return isMatch;
  }
}

export function foldCase(name: string): string {
  return name.normalize('NFC').toLowerCase();
}
