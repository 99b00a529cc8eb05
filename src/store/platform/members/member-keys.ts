// Member identities: a private key and its certificate, in PEM. Only the key is checked, not the
// certificate's names or dates, because addresses change and clocks may be wrong. The simulator has
// its own implementation.

import {
  createPrivateKey,
  createPublicKey,
  generateKeyPairSync,
  hash,
  type KeyObject,
  sign,
  verify,
  X509Certificate,
} from 'node:crypto';
import { selfSignedCertificate } from './certificate.js';

/** A member's TLS credentials. */
export interface LinkIdentity {
  /** Private key and certificate, PEM. */
  readonly key: string;
  /** CA certificates for member certificates, in PEM. Empty if no CA is configured. */
  readonly authorities: string;
}

export interface MemberKeys {
  /** Generates a key with a self-signed certificate. */
  create(): string;
  /** Validates a key and its certificate. Returns an error message, or '' if they are valid. */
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
    return `${pem}${selfSignedCertificate(privateKey, 'helios member')}`;
  },
  faultOf(key) {
    const own = tryOrDefault(null, () => createPrivateKey(key));
    if (own === null) return 'there is no private key in PEM form, or it has a passphrase';
    const certificate = certificateIn(key);
    if (certificate === null) return 'there is no certificate in PEM form';
    if (!certificate.checkPrivateKey(own)) return 'the certificate is for another private key';
    // checkPrivateKey compares only the public parts, so also test a signature.
    const text = Buffer.from('helios');
    const signs = (): boolean => verify(null, text, certificate.publicKey, sign(null, text, own));
    return tryOrDefault(false, signs) ? '' : 'the private key is damaged';
  },
  fingerprintOf: (key) => fingerprintOf(createPublicKey(createPrivateKey(key))),
  endorse(key, text) {
    const own = createPrivateKey(key);
    // null selects the default digest for the key type.
    const signature = sign(null, Buffer.from(text), own);
    return `${derOf(createPublicKey(own)).toString('base64')} ${signature.toString('base64')}`;
  },
  endorserOf(endorsement, text) {
    const [der = '', signature = ''] = endorsement.split(' ');
    return tryOrDefault('', () => {
      const bytes = Buffer.from(der, 'base64');
      const key = createPublicKey({ key: bytes, format: 'der', type: 'spki' });
      const isValid = verify(null, Buffer.from(text), key, Buffer.from(signature, 'base64'));
      return isValid ? fingerprintOf(key) : '';
    });
  },
};

/** The first certificate in a PEM text; null if there is none. */
export function certificateIn(text: string): X509Certificate | null {
  return tryOrDefault(null, () => new X509Certificate(text));
}

/** Unix times in ms. */
export interface CertificateExpiry {
  /** The first expiry in the member's own chain. */
  readonly own: number;
  readonly authority: number;
}

/** Null unless a configured CA issued the certificate: only then do its dates matter. */
export function expiryOf({ key, authorities }: LinkIdentity): CertificateExpiry | null {
  if (authorities === '') return null;
  const chain = certificatesIn(key);
  const issuers = certificatesIn(authorities).filter((authority) =>
    chain.some((certificate) => certificate.checkIssued(authority)),
  );
  if (issuers.length === 0) return null;
  const endOf = ({ validTo }: X509Certificate): number => Date.parse(validTo);
  // A renewed CA certificate may be listed beside the old one.
  return { own: Math.min(...chain.map(endOf)), authority: Math.max(...issuers.map(endOf)) };
}

function certificatesIn(text: string): X509Certificate[] {
  const blocks = text.match(/-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g) ?? [];
  return blocks.flatMap((block) => certificateIn(block) ?? []);
}

function tryOrDefault<T>(otherwise: T, read: () => T): T {
  try {
    return read();
  } catch {
    return otherwise;
  }
}

/** SHA-256 of the public key, 64 hexadecimal digits. */
export function fingerprintOf(key: KeyObject): string {
  return hash('sha256', derOf(key), 'hex');
}

function derOf(key: KeyObject): Buffer {
  return key.export({ type: 'spki', format: 'der' });
}
