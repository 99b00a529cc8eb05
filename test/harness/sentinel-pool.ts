// A connection pool that behaves like go-redis in Sentinel mode. When it learns of a new master, it
// closes its connections to all other nodes, and resends their commands.

import { Redis } from 'ioredis';
import { type Command, NoAnswer, type Reply, RespClient } from './resp-client.js';
import { sleep } from './waiting.js';

const HOST = '127.0.0.1';

export class SentinelPool {
  /** How many commands were sent again. */
  resent = 0;
  readonly #subscribers: readonly Redis[];
  /** The port of each connection. */
  readonly #ports = new Map<RespClient, number>();
  readonly #idle: RespClient[] = [];
  #master = 0;
  #isClosed = false;

  /** The pool follows the first announcement of any of these nodes. */
  static async connect(sentinels: readonly number[]): Promise<SentinelPool> {
    const pool = new SentinelPool(sentinels);
    const address = await pool.#subscribers[0]!.call(
      'SENTINEL',
      'GET-MASTER-ADDR-BY-NAME',
      'mymaster',
    );
    pool.#master = Number((address as string[])[1]);
    await Promise.all(pool.#subscribers.map((each) => each.subscribe('+switch-master')));
    return pool;
  }

  private constructor(sentinels: readonly number[]) {
    this.#subscribers = sentinels.map((port) =>
      new Redis(port, HOST, { retryStrategy: () => 100, disableClientInfo: true })
        .on('error', () => {})
        .on('message', (_, text) => this.#switchTo(Number(text.split(' ')[4]))),
    );
  }

  #switchTo(master: number): void {
    this.#master = master;
    for (const [connection, port] of this.#ports) {
      if (port === master) continue;
      connection.close();
      this.#ports.delete(connection);
    }
  }

  async call(...command: Command): Promise<Reply> {
    for (;;) {
      const connection = await this.#take();
      try {
        const reply = await connection.call(command);
        this.#idle.push(connection);
        return reply;
      } catch (error) {
        if (!(error instanceof NoAnswer)) throw error;
        this.resent++;
      }
    }
  }

  async #take(): Promise<RespClient> {
    while (!this.#isClosed) {
      const connection = this.#idle.pop() ?? (await this.#dial().catch(() => sleep(10)));
      if (connection?.usable) return connection;
    }
    throw new Error('the pool is closed');
  }

  async #dial(): Promise<RespClient> {
    const port = this.#master;
    const connection = await RespClient.connect(HOST, port, 30_000);
    this.#ports.set(connection, port);
    if (port !== this.#master) connection.close();
    await connection.call(['HELLO', '2']);
    return connection;
  }

  close(): void {
    this.#isClosed = true;
    for (const subscriber of this.#subscribers) subscriber.disconnect();
    for (const connection of this.#ports.keys()) connection.close();
  }
}
