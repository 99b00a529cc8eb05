// The protocol between helios-proxy and a node. Both authenticate with TLS-PSK, using the key of
// proxy/proxy-key.ts. The proxy sends a ProxiedClient as one line of JSON, followed by ordinary
// SMTP.
// The node names the user at the end of its 235 reply. The proxy removes that name, and carries it
// to the next node. If a node names nobody, the proxy repeats the login on the next node.
// An extension in the reply to EHLO marks a client that the node trusts. The proxy removes it too.

import type { ConnectionOptions } from 'node:tls';
import type { SMTPConnection } from 'smtp-server/lib/smtp-connection.js';
import type { NamedLogin } from '../proxied-session.js';

/** The prefix of the problem that a node reports about its port. `doctor` matches this text. */
export const PROXY_PORT_PROBLEM = 'proxy.port is closed';
export const HELLO_BYTES_MAX = 4_096;
/** Stands in the store in place of the key while all proxies derive theirs. */
export const PROXY_MARKER = 'derived';

/** `secretId` names the lists.secret from which the key is derived. Omit it for the stored key. */
export function proxyIdentity(secretId?: string): string {
  return secretId === undefined ? 'helios-proxy' : `helios-proxy ${secretId}`;
}

/**
 * This PSK cipher needs TLS 1.2 and has forward secrecy. X25519 is several times faster than the
 * curve that is negotiated by default.
 */
export const PROXY_TLS = {
  ciphers: 'ECDHE-PSK-CHACHA20-POLY1305',
  ecdhCurve: 'X25519',
  minVersion: 'TLSv1.2',
  maxVersion: 'TLSv1.2',
} as const satisfies ConnectionOptions;

const LOGIN_SUFFIX = / login=([\w-]+)$/;

export const TRUSTED_EXTENSION = 'XTRUSTED';

/** The reply to EHLO is the only 250 reply with several lines. */
export function announceTrust(connection: SMTPConnection): void {
  const send = connection.send.bind(connection);
  connection.send = (code, data, ...rest) => {
    send(code, code === 250 && Array.isArray(data) ? [...data, TRUSTED_EXTENSION] : data, ...rest);
  };
}

/** Adds the user to the connection's 235 replies. */
export function nameLogins(connection: SMTPConnection, current: () => NamedLogin | null): void {
  const send = connection.send.bind(connection);
  connection.send = (code, data, ...rest) => {
    const login = code === 235 ? current() : null;
    send(code, login === null ? data : withLogin(String(data), login), ...rest);
  };
}

/** Appends the login to the text of a 235 reply, unless it would not fit into a handshake. */
function withLogin(text: string, { user, account }: NamedLogin): string {
  const json = Buffer.from(JSON.stringify({ user, account }));
  return json.length > HELLO_BYTES_MAX / 2 ? text : `${text} login=${json.toString('base64url')}`;
}

/** Splits the text of a 235 reply. `login` is null if the node has not named the user. */
export function splitLogin(line: string): { text: string; login: NamedLogin | null } {
  const match = LOGIN_SUFFIX.exec(line);
  if (match === null) return { text: line, login: null };
  const login = JSON.parse(Buffer.from(match[1]!, 'base64url').toString()) as NamedLogin;
  return { text: line.slice(0, match.index), login };
}
