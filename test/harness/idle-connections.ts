// Leaks connections, as a buggy client would.

import { createConnection, type Socket } from 'node:net';
import { connect, type SecureContextOptions } from 'node:tls';

export class IdleConnections {
  /** What each connection had received when the server closed it. */
  readonly refusals: string[] = [];
  readonly #sockets: Socket[] = [];

  /** With `tls`, each connection completes a TLS handshake first. */
  async open(host: string, port: number, count: number, tls?: SecureContextOptions): Promise<void> {
    const opened = tls ? 'secureConnect' : 'connect';
    for (let i = 0; i < count; i++) {
      const socket = tls
        ? connect({ ...tls, host, port, rejectUnauthorized: false })
        : createConnection({ host, port });
      let received = '';
      socket.on('error', () => {});
      socket.on('data', (chunk) => {
        received += chunk;
      });
      socket.on('close', () => this.refusals.push(received));
      this.#sockets.push(socket);
      await new Promise((resolve) => socket.once(opened, resolve).once('close', resolve));
    }
  }

  close(): void {
    for (const socket of this.#sockets.splice(0)) socket.destroy();
  }
}
