// Checks the names and passwords of SMTP users. An unknown name costs as much as a wrong password
// of the first user. Password hashes are slow on purpose, so results are cached by a keyed hash.

import { createHmac } from 'node:crypto';
import { concurrencyLimit } from '../../base/concurrency-limit.js';
import { type Hashing, systemHashing } from '../../platform/hashing.js';
import { RecentNames } from '../limits/recent-names.js';
import { type PasswordHash, verifyPassword } from './password-hash.js';

export interface AuthUser {
  readonly name: string;
  /** Null for a disabled account. */
  readonly password: PasswordHash | null;
  readonly problem?: string;
}

/** Kept low, because hashing shares the thread pool with DNS lookups and file reads. */
const HASH_CONCURRENCY = 2;
const CHECKS_WAITING_MAX = 100;
const WRONG_GUESSES_CACHED = 5_000;

export class UserList {
  readonly #hashByUser = new Map<string, PasswordHash | null>();
  /** Names by their case-folded form; null where several names share it. */
  readonly #userByFoldedName = new Map<string, string | null>();
  /** Verified in place of the hash of an unknown or disabled user. */
  readonly #decoyHash: PasswordHash | undefined;
  readonly #lastValidFingerprints = new Map<string, string>();
  readonly #rejectedFingerprints = new RecentNames(WRONG_GUESSES_CACHED);
  readonly #hashSemaphore = concurrencyLimit(HASH_CONCURRENCY);
  readonly #hashing: Hashing;

  constructor(users: readonly AuthUser[], hashing = systemHashing) {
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
  async accepts(name: string, password: string): Promise<boolean | null> {
    const fingerprint = this.fingerprint(name, password);
    if (this.#lastValidFingerprints.get(name) === fingerprint) return true;
    const hash = this.#hashByUser.get(name) ?? this.#decoyHash;
    if (hash === undefined || this.#rejectedFingerprints.has(fingerprint)) return false;
    if (this.#hashSemaphore.taskCount >= HASH_CONCURRENCY + CHECKS_WAITING_MAX) return null;
    const isMatch = await this.#hashSemaphore(() => verifyPassword(password, hash, this.#hashing));
    const isCorrect = isMatch && this.#hashByUser.get(name) === hash;
    if (isCorrect) this.#lastValidFingerprints.set(name, fingerprint);
    else this.#rejectedFingerprints.add(fingerprint);
    return isCorrect;
  }
}

export function foldCase(name: string): string {
  return name.normalize('NFC').toLowerCase();
}
