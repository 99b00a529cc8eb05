// Detects changes to certificate and secret files, and checks certificates before they are loaded.

import { createPrivateKey, hash, X509Certificate } from 'node:crypto';
import { readFileSync, statSync } from 'node:fs';
import { stat } from 'node:fs/promises';
import { OperationalError, reasonOf } from '../../base/errors.js';
import { asciiText } from '../../base/text/text-encoding.js';

/** Paths of PEM files that are loaded together. An unset path is empty or null. */
export interface CertificateFiles {
  readonly cert: string | null;
  readonly key: string | null;
  readonly ca: string | null;
}

export function pathsOf({ cert, key, ca }: CertificateFiles): string[] {
  return [cert, key, ca].flatMap((path) => path || []);
}

/** Changes when a file is written or replaced, or when a symbolic link on its path changes. */
export async function fileStamp(path: string): Promise<string> {
  const found = await stat(path).catch(() => null);
  return found === null ? 'missing' : [found.ino, found.size, found.ctimeMs].join();
}

export const UNREADABLE = 'unreadable';

/** A hash of the contents. A pipe is not read, because that would consume it. */
export function fileDigest(path: string): string {
  try {
    if (!statSync(path).isFile()) return UNREADABLE;
    return hash('sha256', readFileSync(path), 'hex');
  } catch {
    return UNREADABLE;
  }
}

/**
 * Why handshakes with these files would fail at the time `now`, or null. OpenSSL itself loads an
 * empty file, a truncated CA bundle, and a key of another type than the certificate's.
 */
export function certificateFilesProblem(files: CertificateFiles, now: number): string | null {
  const { cert, key, ca } = files;
  try {
    if (ca) readCertificate(ca);
    if (!cert || !key) return null;
    const certificate = readCertificate(cert);
    if (!certificate.checkPrivateKey(parsePem(key, 'private key', createPrivateKey))) {
      return `the key in ${key} does not match the certificate in ${cert}`;
    }
    const validFrom = new Date(certificate.validFrom);
    if (validFrom.getTime() <= now) return null;
    return `the certificate in ${cert} is not valid before ${validFrom.toISOString()}; check the clock`;
  } catch (error) {
    return reasonOf(error);
  }
}

/** Returns the first certificate of the file. */
function readCertificate(path: string): X509Certificate {
  return parsePem(path, 'certificate', (pem) => new X509Certificate(pem));
}

function parsePem<T>(path: string, what: string, parse: (pem: string) => T): T {
  const pem = readPem(path);
  if (pem.lastIndexOf('-----BEGIN ') > pem.lastIndexOf('-----END ')) {
    throw new Error(`${path} is truncated`);
  }
  try {
    return parse(pem);
  } catch {
    throw new Error(`${path} contains no ${what} in PEM form`);
  }
}

/** Throws E_TLS. */
export function readPem(file: string): string {
  try {
    return asciiText(readFileSync(file));
  } catch (error) {
    const code = (error as NodeJS.ErrnoException).code ?? 'unknown error';
    throw new OperationalError('E_TLS', `cannot read ${file} (${code}); expected a PEM file`);
  }
}
