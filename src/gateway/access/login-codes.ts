// One-time login codes, valid only on the node that issued them. They let a program print a
// dashboard URL that opens without a password.

import { BoundedMap } from '../../base/collections/bounded-map.js';
import type { Entropy } from '../../platform/crypto/entropy.js';
import type { Clock } from '../../platform/time/clock.js';
import type { User } from '../../store/machine/acl/users.js';
import type { Access } from '../../store/server/settings/access.js';

export const CODE_TTL_MS = 10 * 60 * 1000;
const CODES_MAX = 100;

interface Grant extends Pick<User, 'name' | 'number' | 'passwordSince'> {
  /** Expiry time, in monotonic ms. */
  readonly until: number;
}

export class LoginCodes {
  readonly #access: Pick<Access, 'users'>;
  readonly #clock: Clock;
  readonly #entropy: Entropy;
  readonly #grantsByCode = new BoundedMap<Grant>(CODES_MAX);

  constructor(access: Pick<Access, 'users'>, clock: Clock, entropy: Entropy) {
    this.#access = access;
    this.#clock = clock;
    this.#entropy = entropy;
  }

  issue({ name, number, passwordSince }: User): string {
    const code = this.#entropy.bytes(18).toString('base64url');
    const until = this.#clock.monotonic() + CODE_TTL_MS;
    this.#grantsByCode.set(code, { name, number, passwordSince, until });
    return code;
  }

  /** Null if the code was used or has expired, or if its user has changed. */
  redeem(code: string): User | null {
    const grant = this.#grantsByCode.get(code);
    this.#grantsByCode.delete(code);
    if (grant === undefined || grant.until < this.#clock.monotonic()) return null;
    const user = this.#access.users.find(grant.name);
    if (user?.number !== grant.number || user.passwordSince !== grant.passwordSince) return null;
    return user.rules.enabled ? user : null;
  }
}
