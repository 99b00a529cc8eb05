// Users and logins. A token from one node is valid at all nodes, until it expires or is revoked.

import { randomBytes, scrypt, timingSafeEqual } from 'node:crypto';
import { promisify } from 'node:util';
import { HttpError } from './http-error.mjs';

const hash = promisify(scrypt);
const userKey = (email) => `web:user:${email.toLowerCase()}`;
const revokedKey = ({ jti }) => `web:revoked:${jti}`;

export class Accounts {
  constructor(redis, tokens) {
    this.redis = redis;
    this.tokens = tokens;
  }

  async register({ email, full_name: name, password, password_confirmation: again }) {
    if (typeof email !== 'string' || !/^[^\s@]+@[^\s@]+$/.test(email)) {
      throw new HttpError(422, 'email must be an address');
    }
    if (typeof name !== 'string' || name === '') throw new HttpError(422, 'full_name is missing');
    if (typeof password !== 'string' || password.length < 8) {
      throw new HttpError(422, 'password must have at least 8 characters');
    }
    if (password !== again) throw new HttpError(422, 'password_confirmation is not the password');
    const salt = randomBytes(16).toString('hex');
    const secret = (await hash(password, salt, 32)).toString('hex');
    const user = JSON.stringify({ email, full_name: name, salt, secret });
    // NX: of two nodes that register the same address at once, one succeeds.
    if ((await this.redis.set(userKey(email), user, 'NX')) !== 'OK') {
      throw new HttpError(409, `${email} is registered already`, 'conflict');
    }
    return { email, full_name: name };
  }

  async login({ email, password }) {
    const user = JSON.parse((await this.redis.get(userKey(String(email)))) ?? 'null');
    const given = await hash(String(password), user?.salt ?? '', 32);
    if (user === null || !timingSafeEqual(given, Buffer.from(user.secret, 'hex'))) {
      throw new HttpError(401, 'wrong email or password', 'unauthorized');
    }
    return this.tokens.issue({ sub: user.email, name: user.full_name });
  }

  /** A stateless token cannot be deleted, so it stays on a revocation list until it expires. */
  async logout(token) {
    const claims = await this.tokens.verify(token);
    const reply = claims && (await this.redis.set(revokedKey(claims), 1, 'EXAT', claims.exp, 'NX'));
    return { ended: reply === 'OK' };
  }

  async userOf(token) {
    const claims = await this.tokens.verify(token);
    if (claims === null || (await this.redis.exists(revokedKey(claims)))) {
      throw new HttpError(401, 'log in first', 'unauthorized');
    }
    return { email: claims.sub, full_name: claims.name };
  }
}
