// Encrypts a short text to a public key: an ephemeral X25519 key agreement, HKDF-SHA-256 and
// AES-256-GCM. Keys and sealed texts are hexadecimal.

import {
  createPrivateKey,
  createPublicKey,
  diffieHellman,
  hkdfSync,
  type KeyObject,
} from 'node:crypto';
import { NONCE_BYTES, seal, unseal } from '../../platform/crypto/aes-gcm.js';
import type { Entropy } from '../../platform/crypto/entropy.js';

/** The DER encodings of X25519 keys, up to the 32 bytes of the key itself. */
const PKCS8_PREFIX = '302e020100300506032b656e04220420';
const SPKI_PREFIX = '302a300506032b656e032100';
const KEY_BYTES = 32;
/** A constant nonce is safe because each cipher key is used once. */
const NONCE = Buffer.alloc(NONCE_BYTES);

export class SealingKey {
  readonly publicKey: string;
  readonly #privateKey: KeyObject;

  /** `privateKey`: 32 random bytes. */
  constructor(privateKey: string) {
    const key = Buffer.from(PKCS8_PREFIX + privateKey, 'hex');
    this.#privateKey = createPrivateKey({ key, format: 'der', type: 'pkcs8' });
    const encoded = createPublicKey(this.#privateKey).export({ format: 'der', type: 'spki' });
    this.publicKey = encoded.subarray(-KEY_BYTES).toString('hex');
  }

  static seal(text: string, recipient: string, entropy: Entropy): string {
    const ephemeral = new SealingKey(entropy.bytes(KEY_BYTES).toString('hex'));
    const key = ephemeral.#agree(recipient, ephemeral.publicKey + recipient);
    return ephemeral.publicKey + seal(key, NONCE, text).toString('hex');
  }

  /** Null if the text is damaged or was sealed to another key. */
  open(sealed: string): string | null {
    const sender = sealed.slice(0, 2 * KEY_BYTES);
    const bytes = Buffer.from(sealed.slice(sender.length), 'hex');
    try {
      return unseal(this.#agree(sender, sender + this.publicKey), NONCE, bytes).toString();
    } catch {
      return null;
    }
  }

  /** Derives 32 bytes that only this key and the public key `peer` can compute. */
  #agree(peer: string, salt: string): Buffer {
    const key = Buffer.from(SPKI_PREFIX + peer, 'hex');
    const publicKey = createPublicKey({ key, format: 'der', type: 'spki' });
    const shared = diffieHellman({ privateKey: this.#privateKey, publicKey });
    return Buffer.from(hkdfSync('sha256', shared, salt, 'helios sealed box', KEY_BYTES));
  }
}
