// A TCP proxy between members that can stop forwarding. Open connections then stay open for both
// ends and carry nothing, as after a long network cut or behind a firewall that lost its state. New
// connections work.

import { createConnection, createServer, type Server, type Socket } from 'node:net';

export class SwallowingProxy {
  readonly port: number;
  readonly #server: Server;
  readonly #open = new Set<Socket>();

  private constructor(server: Server, port: number) {
    this.#server = server;
    this.port = port;
  }

  /** Forwards connections to `to`. */
  static start(to: number): Promise<SwallowingProxy> {
    return new Promise((resolve) => {
      const server = createServer((near) => proxy.#join(near, to));
      let proxy: SwallowingProxy;
      server.listen(0, '127.0.0.1', () => {
        proxy = new SwallowingProxy(server, (server.address() as { port: number }).port);
        resolve(proxy);
      });
    });
  }

  /** Stops forwarding on all open connections. Returns their number. */
  swallow(): number {
    const count = this.#open.size / 2;
    for (const socket of this.#open) {
      socket.removeAllListeners('data');
      socket.removeAllListeners('close');
      socket.on('data', () => {});
    }
    return count;
  }

  async close(): Promise<void> {
    for (const socket of this.#open) socket.destroy();
    await new Promise((resolve) => this.#server.close(resolve));
  }

  #join(near: Socket, to: number): void {
    const far = createConnection({ port: to, host: '127.0.0.1' });
    for (const [from, into] of [
      [near, far],
      [far, near],
    ] as const) {
      this.#open.add(from);
      from.on('error', () => {});
      from.on('data', (chunk) => into.write(chunk));
      from.on('close', () => into.destroy());
    }
  }
}
