// A connection to a server under comparison. By default it starts a real redis-server.

import { rmSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { HAS_REDIS_7_2, RedisServer } from '../harness/redis-server.js';
import { temporaryDirectory } from '../harness/temporary-directory.js';
import { recordComparedCommands } from './compared.js';
import { type Protocol, parseTree, type ReplyTree } from './resp-tree.js';

interface Waiter {
  readonly count: number;
  readonly resolve: (trees: ReplyTree[]) => void;
}

export class Oracle {
  readonly server: RedisServer | null;
  readonly #socket: Socket;
  readonly #waiters: Waiter[] = [];
  #received = '';
  #trees: ReplyTree[] = [];

  constructor(port: number, server: RedisServer | null = null) {
    this.server = server;
    this.#socket = connect(port, '127.0.0.1');
    this.#socket.on('data', (chunk: Buffer) => this.#receive(chunk.latin1Slice(0, chunk.length)));
  }

  static async start(): Promise<Oracle> {
    const server = await RedisServer.start(temporaryDirectory());
    return new Oracle(server.port, server);
  }

  /** False for Redis 7.0, which Debian has: it differs from 7.2 in a few known places. */
  get isCurrent(): boolean {
    return HAS_REDIS_7_2;
  }

  /** Sends the commands in one write and returns their replies in order. */
  send(commands: readonly (readonly string[])[]): Promise<ReplyTree[]> {
    if (commands.length === 0) return Promise.resolve([]);
    let text = '';
    for (const args of commands) {
      text += `*${args.length}\r\n`;
      for (const arg of args) text += `$${arg.length}\r\n${arg}\r\n`;
    }
    return new Promise((resolve) => {
      this.#waiters.push({ count: commands.length, resolve });
      this.#socket.write(text, 'latin1');
    });
  }

  async speak(protocol: Protocol): Promise<void> {
    await this.send([['hello', String(protocol)]]);
  }

  /** Closes the connection, and stops the server if this object started it. */
  async stop(): Promise<void> {
    this.#socket.destroy();
    if (this.server === null) return;
    await recordComparedCommands(this.server.port);
    await this.server.kill();
    rmSync(this.server.dataDir, { recursive: true });
  }

  #receive(text: string): void {
    this.#received += text;
    let at = 0;
    for (let next = parseTree(this.#received, at); next !== null;) {
      this.#trees.push(next.tree);
      at = next.end;
      next = parseTree(this.#received, at);
    }
    this.#received = this.#received.slice(at);
    while (this.#waiters.length > 0 && this.#trees.length >= this.#waiters[0]!.count) {
      const waiter = this.#waiters.shift()!;
      waiter.resolve(this.#trees.splice(0, waiter.count));
    }
  }
}
