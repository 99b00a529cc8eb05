// Slow hashes and signatures, which run on other threads. The mail simulator has its own
// implementation, because the moment at which a thread finishes cannot be reproduced.

import { type KeyObject, type ScryptOptions, scrypt, sign } from 'node:crypto';
import { promisify } from 'node:util';
import { verifyCrypt } from './crypt-thread.js';

export interface Hashing {
  scrypt(
    password: string,
    salt: string | Buffer,
    length: number,
    options: ScryptOptions,
  ): Promise<Buffer>;
  readonly verifyCrypt: typeof verifyCrypt;
  sign(algorithm: string | null, data: Buffer, key: KeyObject): Promise<Buffer>;
}

export const systemHashing: Hashing = {
  scrypt: promisify<string, string | Buffer, number, ScryptOptions, Buffer>(scrypt),
  verifyCrypt,
  sign: promisify<string | null, Buffer, KeyObject, Buffer>(sign),
};
