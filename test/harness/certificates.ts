// Generates X.509 certificates (RFC 5280) for tests, using only node:crypto.

import { generateKeyPairSync, randomBytes, sign, X509Certificate } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/** Paths of the PEM files. */
export interface Certificate {
  readonly cert: string;
  readonly key: string;
}

const TAGS = {
  boolean: 0x01,
  integer: 0x02,
  bits: 0x03,
  octets: 0x04,
  oid: 0x06,
  text: 0x0c,
  time: 0x17,
  sequence: 0x30,
  set: 0x31,
  dnsName: 0x82,
  ipAddress: 0x87,
  version: 0xa0,
  extensions: 0xa3,
};
const ECDSA_SHA256 = der('sequence', der('oid', Buffer.from('2a8648ce3d040302', 'hex')));
const COMMON_NAME = der('oid', Buffer.from('550403', 'hex'));
const ALTERNATIVE_NAMES = der('oid', Buffer.from('551d11', 'hex'));
const BASIC_CONSTRAINTS = der('oid', Buffer.from('551d13', 'hex'));
const TRUE = der('boolean', Buffer.of(0xff));

/** Creates a certificate for 127.0.0.1, localhost and `name`. Self-signed without `authority`. */
export function certificate(
  directory: string,
  name: string,
  authority: Certificate | null = null,
  days = 30,
  validFrom = Date.now(),
): Certificate {
  const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const issuer = authority && new X509Certificate(readFileSync(authority.cert));
  const content = der(
    'sequence',
    der('version', der('integer', Buffer.of(2))),
    der('integer', Buffer.of(1), randomBytes(8)),
    ECDSA_SHA256,
    encodeName(issuer?.subject.slice('CN='.length) ?? name),
    der('sequence', encodeTime(validFrom), encodeTime(Date.now() + days * 86_400_000)),
    encodeName(name),
    publicKey.export({ type: 'spki', format: 'der' }),
    encodeExtensions(name),
  );
  const signature = sign('sha256', content, authority ? readFileSync(authority.key) : privateKey);
  const signed = der('sequence', content, ECDSA_SHA256, der('bits', Buffer.of(0), signature));
  const paths = { cert: join(directory, `${name}.pem`), key: join(directory, `${name}.key`) };
  writeFileSync(paths.cert, new X509Certificate(signed).toString());
  writeFileSync(paths.key, privateKey.export({ type: 'pkcs8', format: 'pem' }), { mode: 0o600 });
  return paths;
}

/** Every certificate is also a CA, so a test can sign others with it. */
function encodeExtensions(name: string): Buffer {
  const names = der(
    'sequence',
    der('ipAddress', Buffer.of(127, 0, 0, 1)),
    der('dnsName', Buffer.from('localhost')),
    der('dnsName', Buffer.from(name)),
  );
  const isAuthority = der(
    'sequence',
    BASIC_CONSTRAINTS,
    TRUE,
    der('octets', der('sequence', TRUE)),
  );
  const hasNames = der('sequence', ALTERNATIVE_NAMES, der('octets', names));
  return der('extensions', der('sequence', isAuthority, hasNames));
}

function encodeName(name: string): Buffer {
  return der('sequence', der('set', der('sequence', COMMON_NAME, der('text', Buffer.from(name)))));
}

/** YYMMDDhhmmssZ. */
function encodeTime(ms: number): Buffer {
  return der('time', Buffer.from(`${new Date(ms).toISOString().replace(/\D/g, '').slice(2, 14)}Z`));
}

/** A DER value of less than 64 KB. */
function der(type: keyof typeof TAGS, ...parts: readonly Buffer[]): Buffer {
  const content = Buffer.concat(parts);
  const { length } = content;
  const long = length < 0x100 ? [0x81, length] : [0x82, length >> 8, length & 0xff];
  return Buffer.concat([Buffer.of(TAGS[type], ...(length < 0x80 ? [length] : long)), content]);
}
