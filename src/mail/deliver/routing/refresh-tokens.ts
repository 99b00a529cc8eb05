// Shares rotated OAuth refresh tokens through the store. The name and the encryption key of an
// entry derive from the configured token, so a copy of the store reveals no token, and configuring
// another token starts a new entry.

import { hkdfSync } from 'node:crypto';
import { reasonOf } from '../../../base/errors.js';
import type { JobStore } from '../../../client/jobs/store.js';
import type { Logger } from '../../../observe/logger.js';
import { NONCE_BYTES, seal, unseal } from '../../../platform/crypto/aes-gcm.js';
import { systemEntropy } from '../../../platform/crypto/entropy.js';
import { type MailKeys, mailKeys } from '../../keys.js';

const KEY_BYTES = 32;

export class RefreshTokenStore {
  readonly #store: Pick<JobStore, 'command'>;
  readonly #keys: MailKeys;
  readonly #log: Logger;

  constructor(store: Pick<JobStore, 'command'>, namespace: string, log: Logger) {
    this.#store = store;
    this.#keys = mailKeys(namespace);
    this.#log = log;
  }

  /** The latest rotated token; null if there is none or it is unreadable. */
  async read(configured: string): Promise<string | null> {
    try {
      const sealed = await this.#store.command('get', this.#storeKeyOf(configured));
      return sealed === null ? null : decrypt(String(sealed), deriveKey(configured, 'key'));
    } catch (error) {
      this.#log.warn('Cannot read the shared OAuth refresh token', { reason: reasonOf(error) });
      return null;
    }
  }

  /** False if the store is full or unavailable. */
  async write(configured: string, current: string): Promise<boolean> {
    try {
      const sealed = encrypt(current, deriveKey(configured, 'key'));
      await this.#store.command('set', this.#storeKeyOf(configured), sealed);
      return true;
    } catch (error) {
      this.#log.warn('Cannot store the rotated OAuth refresh token', { reason: reasonOf(error) });
      return false;
    }
  }

  #storeKeyOf(configured: string): string {
    return this.#keys.refreshToken(deriveKey(configured, 'name').toString('base64url'));
  }
}

function deriveKey(configured: string, purpose: 'name' | 'key'): Buffer {
  return Buffer.from(hkdfSync('sha256', configured, 'helios refresh token', purpose, KEY_BYTES));
}

function encrypt(token: string, key: Buffer): string {
  const nonce = systemEntropy.bytes(NONCE_BYTES);
  return Buffer.concat([nonce, seal(key, nonce, token)]).toString('base64');
}

function decrypt(sealed: string, key: Buffer): string {
  const bytes = Buffer.from(sealed, 'base64');
  return unseal(key, bytes.subarray(0, NONCE_BYTES), bytes.subarray(NONCE_BYTES)).toString();
}
