// Stateless access tokens: JSON Web Tokens (RFC 7519) signed with HMAC-SHA256. A login stores
// nothing, and every node that has the signing key can verify a token.

import { createHmac, randomBytes, randomUUID, timingSafeEqual } from 'node:crypto';

const LIFETIME_SECONDS = 24 * 3600;
const SECRET_KEY = 'web:jwt-secret';
const encode = (value) => Buffer.from(JSON.stringify(value)).toString('base64url');
const HEADER = encode({ alg: 'HS256', typ: 'JWT' });

export class Tokens {
  /** Without `secret`, the nodes share a random signing key through the store. */
  constructor(redis, secret) {
    this.redis = redis;
    this.secret = secret;
  }

  async issue(claims) {
    const iat = Math.floor(Date.now() / 1000);
    const payload = encode({ ...claims, iat, exp: iat + LIFETIME_SECONDS, jti: randomUUID() });
    return { access_token: await this.#sign(payload), expires_in: LIFETIME_SECONDS };
  }

  /** The token's claims, or null if it is invalid or has expired. */
  async verify(token) {
    const [, payload = ''] = token.split('.');
    // Comparing the whole token also pins its header, so a client cannot choose the algorithm.
    const expected = Buffer.from(await this.#sign(payload));
    const given = Buffer.from(token);
    if (given.length !== expected.length || !timingSafeEqual(given, expected)) return null;
    const claims = JSON.parse(Buffer.from(payload, 'base64url'));
    return claims.exp > Date.now() / 1000 ? claims : null;
  }

  async #sign(payload) {
    const signed = `${HEADER}.${payload}`;
    const secret = this.secret || (await this.#sharedSecret());
    return `${signed}.${createHmac('sha256', secret).update(signed).digest('base64url')}`;
  }

  async #sharedSecret() {
    const stored = await this.redis.get(SECRET_KEY);
    if (stored !== null) return stored;
    // NX GET: if several nodes create a key at once, all of them use the first.
    const created = randomBytes(32).toString('base64url');
    return (await this.redis.set(SECRET_KEY, created, 'NX', 'GET')) ?? created;
  }
}
