// Tracks when the certificates of connected TLS clients expire. An open connection outlives its
// certificate, so nothing else notices the expiry before the client's next reconnect fails.

import type { X509Certificate } from 'node:crypto';

export interface ClientCertificate {
  /** Printable ASCII. */
  readonly subject: string;
  readonly host: string;
  /** Unix time in ms. */
  readonly expiresAt: number;
}

interface CertifiedClient {
  certificate: ClientCertificate;
  connections: number;
}

/** A certificate with at most this lifetime is always about to expire, and is renewed by a tool. */
const SHORT_LIVED_MS = 31 * 86_400_000;
const SUBJECT_LENGTH_MAX = 100;

export class ClientCertificates {
  /** By host and subject. */
  readonly #clients = new Map<string, CertifiedClient>();

  /** Returns the function to call when the connection closes. */
  add(
    host: string,
    {
      subject = '',
      validFrom,
      validTo,
    }: Pick<X509Certificate, 'subject' | 'validFrom' | 'validTo'>,
  ): () => void {
    const expiresAt = Date.parse(validTo);
    if (!(expiresAt - Date.parse(validFrom) > SHORT_LIVED_MS)) return () => {};
    const name = subject.replaceAll('\n', ' ').replace(/[^ -~]/g, '?');
    const certificate = { subject: name.slice(0, SUBJECT_LENGTH_MAX), host, expiresAt };
    const key = `${host} ${subject}`;
    const client = this.#clients.get(key) ?? { certificate, connections: 0 };
    // The client has a renewed certificate, even if its older connections stay open.
    if (expiresAt > client.certificate.expiresAt) client.certificate = certificate;
    client.connections++;
    this.#clients.set(key, client);
    return () => {
      if (--client.connections === 0) this.#clients.delete(key);
    };
  }

  /** The certificate that expires first for each subject, the earliest first. */
  earliest(): ClientCertificate[] {
    const bySubject = new Map<string, ClientCertificate>();
    for (const { certificate } of this.#clients.values()) {
      const known = bySubject.get(certificate.subject);
      if (known === undefined || certificate.expiresAt < known.expiresAt)
        bySubject.set(certificate.subject, certificate);
    }
    return [...bySubject.values()].sort((a, b) => a.expiresAt - b.expiresAt);
  }
}
