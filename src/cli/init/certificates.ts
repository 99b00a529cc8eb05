// Issues X.509 certificates with the openssl program. They pass strict RFC 5280 verification.

import { spawnSync } from 'node:child_process';
import { generateKeyPairSync, randomBytes, X509Certificate } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { isIP } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { CliError } from '../admin/errors.js';

/** PEM text. */
export interface CertifiedKey {
  readonly cert: string;
  readonly key: string;
}

const CA_DAYS = 20 * 365;
export const CERTIFICATE_DAYS = 365;
/** Replaces the system's openssl.cnf, whose defaults vary. */
const OPENSSL_CONFIG = `[req]
distinguished_name=name
[name]
[ca]
default_ca=issuer
[issuer]
database=index
serial=serial
new_certs_dir=.
default_md=sha256
policy=policy
[policy]
commonName=supplied
`;
/** A machine whose clock is behind, even by a wrong time zone, still accepts a new certificate. */
const BACKDATING_MS = 24 * 3_600_000;

export function createCa(name: string): CertifiedKey {
  return sign(name, null, [
    'basicConstraints=critical,CA:TRUE,pathlen:0',
    'keyUsage=critical,keyCertSign,cRLSign',
  ]);
}

/** Without `hosts`, the certificate identifies a client and is not valid for a server. */
export function issueCertificate(
  ca: CertifiedKey,
  name: string,
  hosts: readonly string[],
): CertifiedKey {
  const names = [...new Set(hosts)].map((host) => `${isIP(host) === 0 ? 'DNS' : 'IP'}:${host}`);
  const usage =
    names.length === 0
      ? ['extendedKeyUsage=clientAuth']
      : ['extendedKeyUsage=serverAuth,clientAuth', `subjectAltName=${names.join(',')}`];
  return sign(name, ca, [
    'basicConstraints=critical,CA:FALSE',
    'keyUsage=critical,digitalSignature',
    'authorityKeyIdentifier=keyid',
    ...usage,
  ]);
}

/** False if `cert` is not a certificate. */
export function isIssuedBy(ca: CertifiedKey, cert: string): boolean {
  try {
    return new X509Certificate(cert).verify(new X509Certificate(ca.cert).publicKey);
  } catch {
    return false;
  }
}

/** Generates a key and its certificate, which is self-signed if `ca` is null. */
function sign(name: string, ca: CertifiedKey | null, extensions: readonly string[]): CertifiedKey {
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const key = String(privateKey.export({ type: 'pkcs8', format: 'pem' }));
  const directory = mkdtempSync(join(tmpdir(), 'helios-init-'));
  try {
    const inputs = {
      key,
      config: OPENSSL_CONFIG,
      index: '',
      serial: `01${randomBytes(16).toString('hex')}\n`,
      extensions: ['subjectKeyIdentifier=hash', ...extensions, ''].join('\n'),
      ca: ca === null ? '' : `${ca.cert}${ca.key}`,
    };
    for (const [file, text] of Object.entries(inputs)) writeFileSync(join(directory, file), text);
    openssl(directory, `req -new -config config -key key -subj /CN=${name} -out request`);
    const signer =
      ca === null
        ? `-selfsign -keyfile key -days ${CA_DAYS}`
        : `-cert ca -keyfile ca -days ${CERTIFICATE_DAYS}`;
    const start = new Date(Date.now() - BACKDATING_MS).toISOString().replace(/\.\d+|[-:T]/g, '');
    // Before OpenSSL 3.4, only `ca` can set the start date.
    const cert = openssl(
      directory,
      `ca -batch -notext -config config -in request -extfile extensions -startdate ${start} ${signer}`,
    );
    return { cert, key };
  } finally {
    rmSync(directory, { recursive: true });
  }
}

function openssl(cwd: string, args: string): string {
  const result = spawnSync('openssl', args.split(' '), { cwd, encoding: 'utf8' });
  if (result.error !== undefined) {
    throw new CliError(`init needs the openssl program on the PATH: ${result.error.message}`);
  }
  if (result.status !== 0) throw new CliError(`openssl failed: ${result.stderr.trim()}`);
  return result.stdout;
}
