// A TCP proxy on loopback that delays both directions, like a long-distance link.

import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';

export class DelayProxy {
  readonly #server = createServer({ noDelay: true }, (socket) => this.#accept(socket));
  readonly #sockets = new Set<Socket>();
  readonly #targetPort: number;
  readonly #handshakeMs: number;
  #delayMs: number;
  #isCut = false;

  /** `delayMs` applies to each direction. A new connection first waits for `handshakeMs`. */
  constructor(targetPort: number, delayMs: number, handshakeMs = 0) {
    this.#targetPort = targetPort;
    this.#handshakeMs = handshakeMs;
    this.#delayMs = delayMs;
  }

  /** Resolves with the port. */
  async listen(): Promise<number> {
    await once(this.#server.listen(0, '127.0.0.1'), 'listening');
    return (this.#server.address() as AddressInfo).port;
  }

  /** A shorter delay is ignored, because new bytes would overtake those in flight. */
  slowDownTo(delayMs: number): void {
    this.#delayMs = Math.max(this.#delayMs, delayMs);
  }

  /** Silently drops all traffic, including what is in flight. */
  cut(): void {
    this.#isCut = true;
  }

  /** Resets the connections that have lost data, and forwards new ones. */
  repair(): void {
    this.#isCut = false;
    for (const socket of this.#sockets) socket.destroy();
  }

  close(): void {
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  #accept(client: Socket): void {
    const target = connect({ host: '127.0.0.1', port: this.#targetPort, noDelay: true });
    this.#forward(client, target);
    this.#forward(target, client);
    if (this.#handshakeMs === 0) return;
    client.pause();
    setTimeout(() => client.resume(), this.#handshakeMs);
  }

  #forward(from: Socket, to: Socket): void {
    const later = (deliver: () => void): void => {
      const deliverUnlessCut = (): unknown => this.#isCut || deliver();
      // A timer would take at least 1 ms.
      if (this.#delayMs === 0) deliverUnlessCut();
      else setTimeout(deliverUnlessCut, this.#delayMs);
    };
    this.#sockets.add(from);
    from.on('data', (chunk) => later(() => to.write(chunk)));
    from.on('error', () => {});
    from.on('close', () => {
      this.#sockets.delete(from);
      later(() => to.end());
    });
  }
}
