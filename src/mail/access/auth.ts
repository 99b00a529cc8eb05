// Checks the names and passwords of SMTP users. An unknown name costs as much as a wrong password
// of the first user. Password hashes are slow on purpose, so results are cached by a keyed hash.

import { createHmac } from 'node:crypto';
import { Semaphore } from '../../base/semaphore.js';
import { RecentNames } from '../limits/recent-names.js';
import { matches, type PasswordHash } from './password-hash.js';

export interface AuthUser {
  readonly name: string;
  /** Null for a disabled account. */
  readonly password: PasswordHash | null;
  /** Why the account is disabled. */
  readonly problem?: string;
}

/** Kept low, because hashing shares the thread pool with DNS lookups and file reads. */
const CHECKS_AT_ONCE = 2;
const CHECKS_WAITING_MAX = 100;
const WRONG_GUESSES_CACHED = 5_000;

export class UserList {
  readonly #users = new Map<string, PasswordHash | null>();
  /** Names by their case-folded form; null where several names share it. */
  readonly #folded = new Map<string, string | null>();
  /** Verified in place of the hash of an unknown or disabled user. */
  readonly #decoy: PasswordHash | undefined;
  /** The fingerprint of each user's last successful login. */
  readonly #correct = new Map<string, string>();
  readonly #wrong = new RecentNames(WRONG_GUESSES_CACHED);
  readonly #checks = new Semaphore(CHECKS_AT_ONCE);

  constructor(users: readonly AuthUser[]) {
    for (const { name, password } of users) {
      // A second entry must not enable a disabled account.
      if (this.#users.get(name) !== null) this.#users.set(name, password);
    }
    this.#decoy = users.find(({ password }) => password !== null)?.password ?? undefined;
    for (const name of this.#users.keys()) {
      this.#folded.set(fold(name), this.#folded.has(fold(name)) ? null : name);
    }
  }

  /** The configured spelling of a name. An exact match wins; an unknown name stays as it is. */
  resolve(name: string): string {
    return this.#users.has(name) ? name : (this.#folded.get(fold(name)) ?? name);
  }

  /**
   * Identifies a pair of resolved name and password. The key is the configured hash: all nodes have
   * it and the store does not, so a copy of the store does not allow testing passwords offline.
   */
  fingerprint(name: string, password: string): string {
    const known = this.#users.get(name);
    const who = known === undefined ? ['unknown', fold(name)] : ['user', name];
    return createHmac('sha256', (known ?? this.#decoy)?.hash ?? '')
      .update(JSON.stringify([...who, password]))
      .digest('base64url');
  }

  /** `name` is resolved. Null if too many other logins are waiting. */
  async accepts(name: string, password: string): Promise<boolean | null> {
    const fingerprint = this.fingerprint(name, password);
    if (this.#correct.get(name) === fingerprint) return true;
    const hash = this.#users.get(name) ?? this.#decoy;
    if (hash === undefined || this.#wrong.has(fingerprint)) return false;
    if (this.#checks.waiting >= CHECKS_WAITING_MAX) return null;
    const isMatch = await this.#checks.take(() => matches(password, hash));
    const isCorrect = isMatch && this.#users.get(name) === hash;
    if (isCorrect) this.#correct.set(name, fingerprint);
    else this.#wrong.add(fingerprint);
    return isCorrect;
  }
}

function fold(name: string): string {
  return name.normalize('NFC').toLowerCase();
}
