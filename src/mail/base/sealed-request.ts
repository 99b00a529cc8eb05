// Encrypts a request to a mail node, and its reply, with a mail token (mail/admin/token.ts). The
// dashboard sends such requests through the store, which never sees the token. This file uses only
// Web Crypto, because it also runs in browsers.

/** `<nonce in hex>.<AES-256-GCM ciphertext in base64>`. The nonce identifies a request. */
export const SEALED_TEXT = /^([0-9a-f]{24})\.([A-Za-z0-9+/]+={0,2})$/;

/** The content of a sealed request. */
export interface MailNodeRequest {
  /** The sender's Unix time in ms. */
  readonly at: number;
  readonly method: string;
  readonly path: string;
  readonly body: object;
}

/** The content of a sealed reply. */
export type MailNodeReply = { readonly result: unknown } | { readonly error: string };

/** The public part of a token, from which a mail node derives the rest. */
export function claimOf(token: string): string {
  return token.slice(0, Math.max(0, token.lastIndexOf('.')));
}

/** A reply passes its sealed request as `request`, so it cannot pose as another's. */
export async function sealText(token: string, value: object, request = ''): Promise<string> {
  const nonce = crypto.getRandomValues(new Uint8Array(12));
  const plain = utf8(JSON.stringify(value));
  const bytes = await crypto.subtle.encrypt(cipher(nonce, request), await keyOf(token), plain);
  const hex = Array.from(nonce, (byte) => byte.toString(16).padStart(2, '0'));
  const characters = Array.from(new Uint8Array(bytes), (byte) => String.fromCharCode(byte));
  return `${hex.join('')}.${btoa(characters.join(''))}`;
}

/** Null unless sealText() made the text with this token and request. */
export async function openText<T>(token: string, sealed: string, request = ''): Promise<T | null> {
  const [, hex = '', base64 = ''] = SEALED_TEXT.exec(sealed) ?? [];
  try {
    const nonce = Uint8Array.from(hex.match(/../g) ?? [], (pair) => Number.parseInt(pair, 16));
    const bytes = Uint8Array.from(atob(base64), (character) => character.charCodeAt(0));
    const plain = await crypto.subtle.decrypt(cipher(nonce, request), await keyOf(token), bytes);
    return JSON.parse(new TextDecoder().decode(plain)) as T;
  } catch {
    return null;
  }
}

function cipher(iv: Uint8Array, request: string) {
  return { name: 'AES-GCM', iv, additionalData: utf8(request) };
}

async function keyOf(token: string) {
  const digest = await crypto.subtle.digest('SHA-256', utf8(token));
  return crypto.subtle.importKey('raw', digest, 'AES-GCM', false, ['encrypt', 'decrypt']);
}

function utf8(text: string) {
  return new TextEncoder().encode(text);
}
