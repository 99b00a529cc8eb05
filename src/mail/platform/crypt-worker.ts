// The worker thread of crypt-thread.ts. It answers each request with whether the password matches.

import { timingSafeEqual } from 'node:crypto';
import { parentPort } from 'node:worker_threads';
import apacheMd5 from 'apache-md5';
import { argon2Verify, bcryptVerify } from 'hash-wasm';
import type { CryptRequest } from './crypt-thread.js';
import { shaCrypt } from './sha-crypt.js';

// The package exports the function itself, though its types declare a default export.
const md5crypt = apacheMd5 as unknown as typeof apacheMd5.default;

/** bcrypt ignores the rest of a password. */
const BCRYPT_BYTES = 72;

async function verify({ scheme, password, hash }: CryptRequest): Promise<boolean> {
  const bytes = Buffer.from(password);
  const salt = hash.slice(0, hash.lastIndexOf('$'));
  switch (scheme) {
    case 'bcrypt':
      return bcryptVerify({ password: bytes.subarray(0, BCRYPT_BYTES), hash });
    case 'argon2':
      return argon2Verify({ password: bytes, hash });
    case 'md5-crypt':
      return haveSameDigest(md5crypt(bytes.toString('latin1'), salt), hash);
    case 'sha-crypt':
      return haveSameDigest(shaCrypt(bytes, salt), hash);
  }
}

function haveSameDigest(one: string, other: string): boolean {
  const digestOf = (hash: string): Buffer => Buffer.from(hash.slice(hash.lastIndexOf('$')));
  return timingSafeEqual(digestOf(one), digestOf(other));
}

parentPort?.on('message', async (request: CryptRequest) => {
  parentPort?.postMessage(await verify(request));
});
