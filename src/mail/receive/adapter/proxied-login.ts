// A node's part in moving a login behind helios-proxy. The node that checks a login names the user,
// and the proxy carries that name to the next node.
//
// If a node names nobody, the proxy repeats the login on the next node.

import type { SMTPConnection } from 'smtp-server/lib/smtp-connection.js';
import type { NamedLogin } from '../proxied-session.js';
import { withLogin } from './proxy-link.js';

/** Adds the user to the connection's 235 replies. */
export function nameLogins(connection: SMTPConnection, current: () => NamedLogin | null): void {
  const send = connection.send.bind(connection);
  connection.send = (code, data, context) => {
    const login = code === 235 ? current() : null;
    send(code, login === null ? data : withLogin(String(data), login), context);
  };
}
