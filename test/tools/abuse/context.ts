// A three-node cluster for one abuse case, with helpers that generate load.

import { createConnection, type Socket } from 'node:net';
import type { Cluster } from '../../harness/cluster.js';
import type { Daemon } from '../../harness/daemon.js';
import { encodeCommand } from '../../harness/resp-client.js';
import { sleep } from '../../harness/waiting.js';

export class AbuseContext {
  /** Printed after the case's result. */
  readonly notes: string[] = [];
  readonly leader: Daemon;
  readonly followers: readonly Daemon[];
  /** The follower that a case acts on. */
  readonly follower: Daemon;
  readonly #scale: number;
  readonly #sockets: Socket[] = [];
  readonly #timers: NodeJS.Timeout[] = [];

  /** `scale`: 1, or less for a short run; all sizes and times are multiplied by it. */
  constructor(cluster: Cluster, leader: Daemon, scale: number) {
    this.leader = leader;
    this.followers = cluster.others(leader);
    this.follower = this.followers[0]!;
    this.#scale = scale;
  }

  scaled(count: number): number {
    return Math.max(1, Math.round(count * this.#scale));
  }

  sleepSeconds(count: number): Promise<void> {
    return sleep(1000 * count * this.#scale);
  }

  /** Opens connections that send these bytes and never read. They stay open until the case ends. */
  connect({ port }: Daemon, count: number, bytes: string | Buffer): void {
    for (let i = 0; i < count; i++) {
      const socket = createConnection({ port, host: '127.0.0.1' });
      socket.on('error', () => {});
      socket.pause();
      if (bytes.length > 0) socket.write(bytes);
      this.#sockets.push(socket);
    }
  }

  /** Writes `megabytes` per second to a node until the case ends. */
  write({ port }: Daemon, megabytes: number): void {
    const value = 'v'.repeat(100_000);
    const perSecond = megabytes * 10;
    const socket = createConnection({ port, host: '127.0.0.1' });
    socket.on('error', () => {});
    socket.resume();
    this.#sockets.push(socket);
    const start = performance.now();
    let sent = 0;
    const send = (): void => {
      for (const due = ((performance.now() - start) / 1000) * perSecond; sent < due; sent++) {
        socket.write(encodeCommand(['SET', `written:${sent % 1000}`, value]));
      }
    };
    this.#timers.push(setInterval(send, 20));
  }

  end(): void {
    for (const timer of this.#timers) clearInterval(timer);
    for (const socket of this.#sockets) socket.destroy();
  }
}
