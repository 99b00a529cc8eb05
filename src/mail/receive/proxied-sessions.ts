// What a node knows about the sessions that come through helios-proxy, besides what SMTP tells it.

import type { SMTPServer, SMTPServerSession } from 'smtp-server';
import { isForUsers } from './ports.js';
import type { ProxiedClient } from './proxy-link.js';

interface Proxied {
  readonly client: ProxiedClient;
  /** Commands still to come that another node has accepted before. */
  repeated: number;
}

export class ProxiedSessions {
  readonly #sessions = new Map<string, Proxied>();

  /** Lets the server talk to the client of the proxy, as if it had connected itself. */
  connect(server: SMTPServer, socket: Parameters<SMTPServer['connect']>[0], to: ProxiedClient) {
    // The session may still be open here from before, if the proxy has lost that connection.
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

  /** Whether the client has come to a port for users. */
  isForUsers(id: string): boolean {
    return isForUsers(this.#sessions.get(id)?.client.purpose ?? 'relay');
  }

  /** Gives the session its login from another node. The proxy knows the name as it was typed. */
  restore(session: SMTPServerSession, resolve: (name: string) => string): void {
    const user = this.#sessions.get(session.id)?.client.user ?? '';
    if (user !== '') session.user = resolve(user);
  }

  /**
   * Call it for each MAIL and RCPT. True if another node has accepted, and counted, the command.
   */
  isRepeated(id: string): boolean {
    const session = this.#sessions.get(id);
    if (session === undefined || session.repeated === 0) return false;
    session.repeated -= 1;
    return true;
  }

  /** Whether the present message began at another node. */
  isMoved({ id, transaction }: SMTPServerSession): boolean {
    const repeated = this.#sessions.get(id)?.client.repeated ?? 0;
    return repeated > 0 && (transaction ?? 1) === 1;
  }

  /** The name of the present message, which is the same at all nodes. */
  messageOf({ id, transaction }: SMTPServerSession): string | undefined {
    const client = this.#sessions.get(id)?.client;
    if (client === undefined) return undefined;
    return `${client.session}.${client.messages + (transaction ?? 1)}`;
  }

  delete(id: string): void {
    this.#sessions.delete(id);
  }
}
