// Issues X.509 certificates. They pass strict RFC 5280 verification.

// @peculiar/x509 needs this polyfill while it loads.
import 'reflect-metadata';
import { createPrivateKey, KeyObject, subtle, X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import * as x509 from '@peculiar/x509';
import { CliError } from '../../cli/frame/errors.js';

/** PEM text. */
export interface CertifiedKey {
  readonly cert: string;
  readonly key: string;
}

const DAY_MS = 24 * 3_600_000;
const CA_DAYS = 20 * 365;
export const CERTIFICATE_DAYS = 365;
/** A machine whose clock is behind, even by a wrong time zone, still accepts a new certificate. */
const BACKDATING_MS = DAY_MS;

export async function createCa(name: string): Promise<CertifiedKey> {
  const { keys, key } = await generateKeys();
  const cert = await x509.X509CertificateGenerator.createSelfSigned({
    ...validity(CA_DAYS),
    name: [{ CN: [name] }],
    keys,
    extensions: [
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
      new x509.BasicConstraintsExtension(true, 0, true),
      new x509.KeyUsagesExtension(
        x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign,
        true,
      ),
    ],
  });
  return { cert: `${cert.toString('pem')}\n`, key };
}

/** Without `hosts`, the certificate identifies a client and is not valid for a server. */
export async function issueCertificate(
  ca: CertifiedKey,
  name: string,
  hosts: readonly string[],
): Promise<CertifiedKey> {
  const caKey = keyOf(ca).export({ type: 'pkcs8', format: 'der' });
  const issuer = new x509.X509Certificate(new X509Certificate(ca.cert).raw);
  const algorithm = { ...issuer.publicKey.algorithm, hash: 'SHA-256' };
  const { keys, key } = await generateKeys();
  const { serverAuth, clientAuth } = x509.ExtendedKeyUsage;
  const names = [...new Set(hosts)].map(
    (value) => new x509.GeneralName(isIP(value) === 0 ? 'dns' : 'ip', value),
  );
  const issuerKeyId = issuer.getExtension(x509.SubjectKeyIdentifierExtension)?.keyId;
  const cert = await x509.X509CertificateGenerator.create({
    ...validity(CERTIFICATE_DAYS),
    subject: [{ CN: [name] }],
    issuer: issuer.subjectName,
    publicKey: keys.publicKey,
    signingKey: await subtle.importKey('pkcs8', caKey, algorithm, false, ['sign']),
    extensions: [
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      new x509.ExtendedKeyUsageExtension(
        names.length > 0 ? [serverAuth, clientAuth] : [clientAuth],
      ),
      names.length > 0 ? new x509.SubjectAlternativeNameExtension(names) : [],
      issuerKeyId === undefined ? [] : new x509.AuthorityKeyIdentifierExtension(issuerKeyId),
    ].flat(),
  });
  return { cert: `${cert.toString('pem')}\n`, key };
}

/** False if `cert` is not a certificate. */
export function isIssuedBy(ca: CertifiedKey, cert: string): boolean {
  try {
    return new X509Certificate(cert).verify(new X509Certificate(ca.cert).publicKey);
  } catch {
    return false;
  }
}

function keyOf(ca: CertifiedKey): KeyObject {
  try {
    const key = createPrivateKey(ca.key);
    if (new X509Certificate(ca.cert).checkPrivateKey(key)) return key;
  } catch {
    // Reported below.
  }
  throw new CliError("the CA's key or certificate is damaged, or they do not belong together");
}

async function generateKeys() {
  const keys = await subtle.generateKey({ name: 'ECDSA', namedCurve: 'P-256' }, true, ['sign']);
  const key = KeyObject.from(keys.privateKey).export({ type: 'pkcs8', format: 'pem' });
  return { keys, key: String(key) };
}

function validity(days: number): { notBefore: Date; notAfter: Date } {
  const now = Date.now();
  return { notBefore: new Date(now - BACKDATING_MS), notAfter: new Date(now + days * DAY_MS) };
}
