// The keys by which members of a cluster know each other: a private key with a certificate for it,
// as PEM text. Only the key matters; names and dates of the certificate are ignored, since clocks
// may be wrong and addresses change. The simulator has its own implementation.

import {
  createHash,
  createPrivateKey,
  createPublicKey,
  generateKeyPairSync,
  type KeyObject,
  sign,
  verify,
  X509Certificate,
} from 'node:crypto';
import { certificateOf } from './certificate.js';

/** How a member shows who it is in a connection. */
export interface LinkIdentity {
  /** Private key and certificate, PEM. */
  readonly key: string;
  /** Certificates of the authorities that issue certificates for members, PEM; empty for none. */
  readonly authorities: string;
}

export interface MemberKeys {
  /** Makes a new key. */
  create(): string;
  /** What is wrong with a key and its certificate; empty if they can be used. */
  faultOf(key: string): string;
  /** SHA-256 of the public key, 64 hexadecimal digits. Throws if the text has no private key. */
  fingerprintOf(key: string): string;
  /** Signs the text with `key`. The result has neither commas nor line breaks. */
  endorse(key: string, text: string): string;
  /** Fingerprint of the key that signed the text; empty if the signature is not valid. */
  endorserOf(endorsement: string, text: string): string;
}

export const systemKeys: MemberKeys = {
  create() {
    const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
    const pem = privateKey.export({ type: 'pkcs8', format: 'pem' });
    return `${pem}${certificateOf(privateKey, 'helios member')}`;
  },
  faultOf(key) {
    const own = readOr(null, () => createPrivateKey(key));
    if (own === null) return 'there is no private key in PEM form, or it has a passphrase';
    const certificate = certificateIn(key);
    if (certificate === null) return 'there is no certificate in PEM form';
    if (!certificate.checkPrivateKey(own)) return 'the certificate is for another private key';
    // That compares only the public parts.
    const text = Buffer.from('helios');
    const signs = (): boolean => verify(null, text, certificate.publicKey, sign(null, text, own));
    return readOr(false, signs) ? '' : 'the private key is damaged';
  },
  fingerprintOf: (key) => fingerprintOf(createPublicKey(createPrivateKey(key))),
  endorse(key, text) {
    const own = createPrivateKey(key);
    // The digest that is usual for the kind of key.
    const signature = sign(null, Buffer.from(text), own);
    return `${derOf(createPublicKey(own)).toString('base64')} ${signature.toString('base64')}`;
  },
  endorserOf(endorsement, text) {
    const [der = '', signature = ''] = endorsement.split(' ');
    return readOr('', () => {
      const bytes = Buffer.from(der, 'base64');
      const key = createPublicKey({ key: bytes, format: 'der', type: 'spki' });
      const isValid = verify(null, Buffer.from(text), key, Buffer.from(signature, 'base64'));
      return isValid ? fingerprintOf(key) : '';
    });
  },
};

/** The first certificate in a PEM text; null if there is none. */
export function certificateIn(text: string): X509Certificate | null {
  return readOr(null, () => new X509Certificate(text));
}

function readOr<T>(otherwise: T, read: () => T): T {
  try {
    return read();
  } catch {
    return otherwise;
  }
}

/** SHA-256 of the public key, 64 hexadecimal digits. */
export function fingerprintOf(key: KeyObject): string {
  return createHash('sha256').update(derOf(key)).digest('hex');
}

function derOf(key: KeyObject): Buffer {
  return key.export({ type: 'spki', format: 'der' });
}
