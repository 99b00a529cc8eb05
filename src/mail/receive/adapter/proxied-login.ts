// A node's part in moving a login behind helios-proxy. The node that checks a login names the user,
// and the proxy carries that name to the next node.

import { createInterface } from 'node:readline';
import type { TLSSocket } from 'node:tls';
import type { SMTPConnection } from 'smtp-server/lib/smtp-connection.js';
import { LOGIN_LOST, type NamedLogin, type ProxiedClient } from '../proxied-session.js';
import type { ReceptionOptions } from '../reception-state.js';
import { withLogin } from './proxy-link.js';

/** Adds the user to the connection's 235 replies. */
export function nameLogins(connection: SMTPConnection, current: () => NamedLogin | null): void {
  const send = connection.send.bind(connection);
  connection.send = (code, data, context) => {
    const login = code === 235 ? current() : null;
    send(code, login === null ? data : withLogin(String(data), login), context);
  };
}

/** True if a proxy before 0.11.0 has moved a login. It gives the name that the client typed. */
export function hasTypedName({ user, account }: ProxiedClient): boolean {
  return user !== '' && account === undefined;
}

/** Only for a server without a program's onAuth. Null unless the node has a login of that name. */
export async function resolveTypedName(
  client: ProxiedClient,
  { lists }: ReceptionOptions,
): Promise<ProxiedClient | null> {
  await lists.ensureLoaded();
  if (!lists.logins.has(client.user)) return null;
  const user = lists.logins.resolve(client.user);
  return { ...client, user, account: user };
}

/**
 * Answers the client's next command with 421. The greeting and the replayed commands succeed, or
 * the proxy would offer the session to other nodes.
 */
export function endUnnamedSession(socket: TLSSocket, { repeated }: ProxiedClient): void {
  // The proxy replays EHLO before the envelope.
  let replaysLeft = 1 + repeated;
  socket.write('220 ESMTP\r\n');
  const lines = createInterface({ input: socket, crlfDelay: Number.POSITIVE_INFINITY });
  lines.on('error', () => socket.destroy());
  lines.on('line', () => {
    if (replaysLeft > 0) socket.write('250 2.0.0 Ok\r\n');
    else if (replaysLeft === 0) socket.end(`421 ${LOGIN_LOST}\r\n`);
    replaysLeft -= 1;
  });
}
