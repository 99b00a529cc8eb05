// Encrypts a byte stream after an ephemeral X25519 key agreement. A frame is a 4-byte length, and
// AES-256-GCM ciphertext with its tag. Each direction has its own key, and counts its frames.
// Only links with shards of 0.12.0, or at its feature level, still use it.

import { createCipheriv, createDecipheriv } from 'node:crypto';
import type { SealingKey } from '../sealed-box.js';

const HEADER_BYTES = 4;
const TAG_BYTES = 16;
const NONCE_BYTES = 12;
/** Bounds what an unauthenticated peer can make this side buffer. */
const PLAIN_BYTES_MAX = 64 * 1024;

export class LinkCipher {
  /** The same at both ends only if nobody is in between. The caller must authenticate it. */
  readonly binding: string;
  readonly #sendKey: Buffer;
  readonly #receiveKey: Buffer;
  #sent = 0;
  #received = 0;
  #input: Buffer = Buffer.alloc(0);

  /** Throws if `peer` is not a usable public key. `own` must be new for each connection. */
  constructor(own: SealingKey, peer: string, side: 'dialer' | 'acceptor') {
    const isDialer = side === 'dialer';
    const salt = isDialer ? own.publicKey + peer : peer + own.publicKey;
    const derive = (name: string): Buffer => own.agree(peer, salt, `helios link ${name}`);
    this.binding = derive('binding').toString('hex');
    this.#sendKey = derive(side);
    this.#receiveKey = derive(isDialer ? 'acceptor' : 'dialer');
  }

  encrypt(plain: Uint8Array): Buffer {
    const parts: Buffer[] = [];
    for (let at = 0; at < plain.length; at += PLAIN_BYTES_MAX) {
      const piece = plain.subarray(at, at + PLAIN_BYTES_MAX);
      const header = Buffer.alloc(HEADER_BYTES);
      header.writeUInt32BE(piece.length);
      const cipher = createCipheriv('aes-256-gcm', this.#sendKey, nonceOf(this.#sent++));
      parts.push(header, cipher.update(piece), cipher.final(), cipher.getAuthTag());
    }
    return Buffer.concat(parts);
  }

  /** Returns the contents of the frames that `chunk` completes; null if one is not authentic. */
  decrypt(chunk: Buffer): Buffer | null {
    const parts: Buffer[] = [];
    let input = this.#input.length === 0 ? chunk : Buffer.concat([this.#input, chunk]);
    while (input.length >= HEADER_BYTES) {
      const length = input.readUInt32BE();
      if (length > PLAIN_BYTES_MAX) return null;
      const end = HEADER_BYTES + length;
      if (input.length < end + TAG_BYTES) break;
      const cipher = createDecipheriv('aes-256-gcm', this.#receiveKey, nonceOf(this.#received++));
      cipher.setAuthTag(input.subarray(end, end + TAG_BYTES));
      try {
        parts.push(cipher.update(input.subarray(HEADER_BYTES, end)), cipher.final());
      } catch {
        return null;
      }
      input = input.subarray(end + TAG_BYTES);
    }
    this.#input = input;
    return Buffer.concat(parts);
  }
}

function nonceOf(frame: number): Buffer {
  const nonce = Buffer.alloc(NONCE_BYTES);
  nonce.writeBigUInt64BE(BigInt(frame));
  return nonce;
}
