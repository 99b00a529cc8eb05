// Builds a minimal self-signed X.509 certificate, because TLS can present a key only inside a
// certificate. Field names follow RFC 5280, section 4.1.

import { createPublicKey, type KeyObject, randomBytes, sign } from 'node:crypto';

const INTEGER = 0x02;
const BIT_STRING = 0x03;
const OBJECT_IDENTIFIER = 0x06;
const UTF8_STRING = 0x0c;
const UTC_TIME = 0x17;
const GENERALIZED_TIME = 0x18;
const SEQUENCE = 0x30;
const SET = 0x31;

/** ecdsa-with-SHA256: 1.2.840.10045.4.3.2 */
const SIGNATURE_ALGORITHM = der(
  SEQUENCE,
  der(OBJECT_IDENTIFIER, Buffer.from('2a8648ce3d040302', 'hex')),
);
/** id-at-commonName: 2.5.4.3 */
const COMMON_NAME = der(OBJECT_IDENTIFIER, Buffer.from('550403', 'hex'));
/** Valid from 1970, with no expiry. */
const VALIDITY = der(
  SEQUENCE,
  der(UTC_TIME, Buffer.from('700101000000Z')),
  der(GENERALIZED_TIME, Buffer.from('99991231235959Z')),
);

/** Returns a self-signed PEM certificate for an elliptic-curve private key. */
export function selfSignedCertificate(key: KeyObject, commonName: string): string {
  const attribute = der(SEQUENCE, COMMON_NAME, der(UTF8_STRING, Buffer.from(commonName)));
  const name = der(SEQUENCE, der(SET, attribute));
  const publicKey = createPublicKey(key).export({ type: 'spki', format: 'der' });
  // The first byte keeps the number positive.
  const serialNumber = der(INTEGER, Buffer.of(1), randomBytes(8));
  const content = [serialNumber, SIGNATURE_ALGORITHM, name, VALIDITY, name, publicKey];
  const toBeSigned = der(SEQUENCE, ...content);
  // A BIT STRING starts with its number of padding bits.
  const signature = der(BIT_STRING, Buffer.of(0), sign('sha256', toBeSigned, key));
  const lines = der(SEQUENCE, toBeSigned, SIGNATURE_ALGORITHM, signature)
    .toString('base64')
    .replace(/.{64}(?=.)/g, '$&\n');
  return `-----BEGIN CERTIFICATE-----\n${lines}\n-----END CERTIFICATE-----\n`;
}

/** Encodes a DER value: tag, length and content. */
function der(type: number, ...parts: readonly Buffer[]): Buffer {
  const content = Buffer.concat(parts);
  return Buffer.concat([Buffer.of(type, ...lengthBytes(content.length)), content]);
}

/** The shortest DER encoding of a length below 64 KB. */
function lengthBytes(length: number): number[] {
  if (length < 0x80) return [length];
  return length < 0x100 ? [0x81, length] : [0x82, length >> 8, length & 0xff];
}
