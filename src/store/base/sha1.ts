// SHA-1 for script names and DEBUG DIGEST, not for secrets. These functions are pure, so the
// deterministic folders may use them although they must not import node:crypto themselves.

import { hash } from 'node:crypto';

const DIGEST_BYTES = 20;

/** The digest of a latin1 string. */
export function sha1(text: string): Uint8Array {
  return sha1Bytes(Buffer.from(text, 'latin1'));
}

export function sha1Bytes(bytes: Uint8Array): Uint8Array {
  // Asking hash() for a Buffer would double the cost for short inputs.
  const text = hash('sha1', bytes, 'binary');
  const digest = new Uint8Array(DIGEST_BYTES);
  for (let i = 0; i < DIGEST_BYTES; i++) digest[i] = text.charCodeAt(i);
  return digest;
}

/** The digest of a latin1 string as 40 lower-case hexadecimal digits. */
export function sha1Hex(text: string): string {
  return sha1HexOfBytes(Buffer.from(text, 'latin1'));
}

export function sha1HexOfBytes(bytes: Uint8Array): string {
  return hash('sha1', bytes);
}

export function hexadecimal(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('hex');
}
