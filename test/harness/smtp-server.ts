// A listening server of the smtp-server package, which accepts and discards mail by default.

import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { SMTPServer, type SMTPServerOptions } from 'smtp-server';

export interface ListeningServer {
  readonly port: number;
  /** Also closes the open connections. */
  close(): Promise<void>;
}

export const WITHOUT_TLS_OR_LOGIN: SMTPServerOptions = { disabledCommands: ['AUTH', 'STARTTLS'] };

/** Greets at once. smtp-server would wait 100 ms for early talkers on each connection. */
class PromptServer extends SMTPServer {
  override connect(...args: Parameters<SMTPServer['connect']>): void {
    super.connect(...args);
    const connection = [...this.connections].at(-1)!;
    connection.connectionReady();
    connection.connectionReady = () => {};
  }
}

/** The default reply to a message says whether it arrived over TLS: `encrypted` or `readable`. */
export async function serveSmtp(
  options: SMTPServerOptions = {},
  at = { host: '127.0.0.1', port: 0 },
): Promise<ListeningServer> {
  const server = new PromptServer({
    authOptional: true,
    disableReverseLookup: true,
    onData(stream, { secure }, done) {
      stream.resume().on('end', () => done(null, secure ? 'encrypted' : 'readable'));
    },
    ...options,
  });
  server.on('error', () => {});
  await once(server.listen(at.port, at.host), 'listening');
  return {
    port: (server.server.address() as AddressInfo).port,
    close() {
      for (const connection of server.connections) connection.close();
      return new Promise((resolve) => server.close(() => resolve()));
    },
  };
}
