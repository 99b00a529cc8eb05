// The failover state of sessions that arrive through helios-proxy.

import type { SMTPServer, SMTPServerSession } from 'smtp-server';
import { isSubmission } from '../settings/ports.js';
import type { ProxiedClient } from './proxy-link.js';

interface ProxiedSession {
  readonly client: ProxiedClient;
  /** The number of replayed commands still expected. */
  repeated: number;
}

export class ProxiedSessions {
  readonly #sessions = new Map<string, ProxiedSession>();

  /** Hands the socket to the server as if the proxy's client had connected directly. */
  connect(server: SMTPServer, socket: Parameters<SMTPServer['connect']>[0], to: ProxiedClient) {
    // An earlier connection of the same session may still be open, so the id includes a counter.
    const id = `${to.session}.${to.connection}`;
    this.#sessions.set(id, { client: to, repeated: to.repeated });
    server.connect(socket, { id, remoteAddress: to.address, remotePort: to.port });
    for (const connection of server.connections) {
      if (connection.id !== id) continue;
      connection.secure = to.tls;
      connection.session.secure = to.tls;
    }
  }

  has(id: string): boolean {
    return this.#sessions.has(id);
  }

  isCheck(id: string): boolean {
    return this.#sessions.get(id)?.client.isCheck === true;
  }

  /** True if another node has counted the connection of this client. */
  isCounted(id: string): boolean {
    return this.#sessions.get(id)?.client.isCounted === true;
  }

  /** True if the client connected to a submission port of the proxy. */
  isSubmission(id: string): boolean {
    return isSubmission(this.#sessions.get(id)?.client.purpose ?? 'relay');
  }

  /** Restores the login after a failover. The proxy passes the user name as it was typed. */
  restore(session: SMTPServerSession, resolve: (name: string) => string): void {
    const user = this.#sessions.get(session.id)?.client.user ?? '';
    if (user !== '') session.user = resolve(user);
  }

  loginTime(id: string): number | undefined {
    return this.#sessions.get(id)?.client.loginAt;
  }

  /** Call once per MAIL and RCPT. True for a replayed command, which is already charged. */
  isRepeated(id: string): boolean {
    const session = this.#sessions.get(id);
    if (session === undefined || session.repeated === 0) return false;
    session.repeated -= 1;
    return true;
  }

  /** True if the current transaction began on another node. */
  isMoved({ id, transaction }: SMTPServerSession): boolean {
    const repeated = this.#sessions.get(id)?.client.repeated ?? 0;
    return repeated > 0 && (transaction ?? 1) === 1;
  }

  /** The current message's idempotency key, which is the same on every node. */
  messageOf({ id, transaction }: SMTPServerSession): string | undefined {
    const client = this.#sessions.get(id)?.client;
    if (client === undefined) return undefined;
    return `${client.session}.${client.messages + (transaction ?? 1)}`;
  }

  delete(id: string): void {
    this.#sessions.delete(id);
  }
}
