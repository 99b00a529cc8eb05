// Mutual HTTP authentication between nodes that share a password, without sending the password. An
// eavesdropper can only brute-force it offline, which scrypt makes slow.

import { scrypt } from 'node:crypto';
import { promisify } from 'node:util';
import { hmac } from './checksum.js';

const derive = promisify<string, string, number, object, Buffer>(scrypt);

/** scrypt parameters: 32 MB and about 300 ms in the thread pool. */
const SCRYPT_COST = { N: 2 ** 15, r: 8, p: 3, maxmem: 64 * 2 ** 20 };
const KEY_BYTES = 32;

/** The server's challenge. */
export interface Challenge {
  /** A salt specific to the cluster. */
  readonly salt: string;
  /** A short-lived nonce. */
  readonly nonce: string;
}

export interface ProvenRequest {
  /** The server's nonce, combined with random characters from the client. */
  readonly nonce: string;
  readonly method: string;
  readonly path: string;
  readonly body: string;
}

/** Derives keys from passwords, and caches the latest key. */
export class PasswordKeys {
  #cachedInput = '';
  #cachedKey: Promise<string> = Promise.resolve('');

  keyOf(password: string, salt: string): Promise<string> {
    const from = `${salt}\n${password}`;
    if (from !== this.#cachedInput) {
      this.#cachedInput = from;
      this.#cachedKey = derive(password, salt, KEY_BYTES, SCRYPT_COST).then((key) =>
        key.toString('hex'),
      );
    }
    return this.#cachedKey;
  }
}

export function proofOfRequest(key: string, { nonce, method, path, body }: ProvenRequest): string {
  return hmac(key, encodeFields('request', nonce, method, path, body));
}

/** Binds a response to the proof of its request. */
export function proofOfAnswer(key: string, requestProof: string, body: string): string {
  return hmac(key, encodeFields('answer', requestProof, body));
}

/** An unambiguous encoding, because a malicious seed node controls the nonce. */
function encodeFields(...parts: readonly string[]): string {
  return JSON.stringify(parts);
}
