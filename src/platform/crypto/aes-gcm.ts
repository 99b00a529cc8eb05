// Authenticated encryption with AES-256-GCM. A sealed text is the ciphertext followed by its tag.
// `context` is authenticated but not encrypted. A key must never be used twice with one nonce.

import { createCipheriv, createDecipheriv } from 'node:crypto';

export const NONCE_BYTES = 12;
const TAG_BYTES = 16;

export function seal(key: Buffer, nonce: Buffer, text: string | Buffer, context = ''): Buffer {
  const cipher = createCipheriv('aes-256-gcm', key, nonce).setAAD(Buffer.from(context));
  return Buffer.concat([cipher.update(text), cipher.final(), cipher.getAuthTag()]);
}

/** Throws if `sealed` is damaged, or was sealed with another key, nonce or context. */
export function unseal(key: Buffer, nonce: Buffer, sealed: Buffer, context = ''): Buffer {
  const cipher = createDecipheriv('aes-256-gcm', key, nonce, { authTagLength: TAG_BYTES });
  cipher.setAAD(Buffer.from(context)).setAuthTag(sealed.subarray(-TAG_BYTES));
  return Buffer.concat([cipher.update(sealed.subarray(0, -TAG_BYTES)), cipher.final()]);
}
