// ioredis as a client of the workload. It is configured never to repeat a command by itself, so
// that the history shows what was sent.

import { Redis } from 'ioredis';
import {
  type Command,
  NoAnswer,
  passwordAt,
  type Reply,
  ServerError,
} from '../../../harness/resp-client.js';

/** A client of one node for the workload. RespClient also implements it. */
export interface Session {
  /** False once the connection broke. */
  readonly usable: boolean;
  /** Rejects with ServerError or NoAnswer. */
  call(command: Command): Promise<Reply>;
  /** MULTI, the commands, EXEC; null if a watched key had changed. */
  transaction(commands: readonly Command[]): Promise<readonly Reply[] | null>;
  close(): void;
}

function toSessionError(error: unknown): Error {
  const { name, message } = error as Error;
  return name === 'ReplyError' ? new ServerError(message) : new NoAnswer(message);
}

export class IoredisSession implements Session {
  readonly #client: Redis;

  private constructor(client: Redis) {
    this.#client = client;
  }

  /** Rejects with NoAnswer if there is no connection in time. */
  static async connect(host: string, port: number, timeoutMs: number): Promise<IoredisSession> {
    const client = new Redis({
      host,
      port,
      lazyConnect: true,
      connectTimeout: 2000,
      commandTimeout: timeoutMs,
      password: passwordAt(host) ?? undefined,
      retryStrategy: () => null,
      autoResendUnfulfilledCommands: false,
      maxRetriesPerRequest: 0,
      enableReadyCheck: false,
      enableOfflineQueue: false,
    });
    client.on('error', () => {});
    try {
      await client.connect();
    } catch (error) {
      client.disconnect();
      throw new NoAnswer(String(error));
    }
    return new IoredisSession(client);
  }

  get usable(): boolean {
    return this.#client.status === 'ready';
  }

  async call([name, ...args]: Command): Promise<Reply> {
    try {
      return (await this.#client.call(name!, ...args)) as Reply;
    } catch (error) {
      throw toSessionError(error);
    }
  }

  async transaction(commands: readonly Command[]): Promise<readonly Reply[] | null> {
    try {
      const multi = this.#client.multi();
      for (const [name, ...args] of commands) multi.call(name!, ...args);
      const replies = await multi.exec();
      if (replies === null) return null;
      const wrong = replies.find(([error]) => error !== null);
      if (wrong !== undefined) throw wrong[0];
      return replies.map(([, reply]) => reply as Reply);
    } catch (error) {
      throw toSessionError(error);
    }
  }

  close(): void {
    this.#client.disconnect();
  }
}
