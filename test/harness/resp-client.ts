// A minimal Redis client that never reconnects or retries. Commands are pipelined if the caller
// does not await them. `ask` sends a single command on a new connection.

import { createConnection, type Socket } from 'node:net';
import RedisParser from 'redis-parser';
import { type InfoReply, parseInfo } from '../../src/base/protocol/info-reply.js';

export type Command = readonly string[];

/** A RESP2 reply; errors are thrown. */
export type Reply = string | number | null | readonly Reply[];

/** The server answered with an error. */
export class ServerError extends Error {
  override readonly name = 'ServerError';
}

/** The connection ended or there was no reply in time. The command may have been executed. */
export class NoAnswer extends Error {
  override readonly name = 'NoAnswer';
}

const CONNECT_MS_MAX = 2000;
const PASSWORD = 'for-other-machines';

/** The password of the test node at `host`. Only nodes in other network namespaces have one. */
export function passwordAt(host: string): string | null {
  return host === 'localhost' || host.startsWith('127.') ? null : PASSWORD;
}

interface Waiter {
  resolve(reply: Reply): void;
  reject(error: Error): void;
}

export class RespClient {
  readonly #socket: Socket;
  readonly #timeoutMs: number;
  readonly #waiting: Waiter[] = [];
  #timer: NodeJS.Timeout | null = null;
  #broken: Error | null = null;

  private constructor(socket: Socket, timeoutMs: number) {
    this.#socket = socket;
    this.#timeoutMs = timeoutMs;
    const parser = new RedisParser({
      returnReply: (reply: Reply) => this.#answer(reply),
      returnError: (error: Error) => this.#answer(new ServerError(error.message)),
      returnFatalError: (error: Error) => this.#break(error),
    });
    socket.on('data', (chunk: Buffer) => parser.execute(chunk));
    socket.on('error', (error) => this.#break(error));
    socket.on('close', () => this.#break(new NoAnswer('connection closed')));
  }

  /**
   * Rejects with NoAnswer if there is no connection in time. `timeoutMs` also limits the wait for
   * each reply.
   */
  static connect(host: string, port: number, timeoutMs: number): Promise<RespClient> {
    return new Promise((resolve, reject) => {
      const socket = createConnection({ host, port, noDelay: true });
      const timer = setTimeout(() => socket.destroy(), Math.min(timeoutMs, CONNECT_MS_MAX));
      socket.once('error', () => {});
      socket.once('close', () => {
        clearTimeout(timer);
        reject(new NoAnswer(`cannot connect to ${host}:${port}`));
      });
      socket.once('connect', () => {
        clearTimeout(timer);
        const client = new RespClient(socket, timeoutMs);
        const password = passwordAt(host);
        if (password !== null) client.call(['AUTH', password]).catch(() => {});
        resolve(client);
      });
    });
  }

  /** False once the connection broke. */
  get usable(): boolean {
    return this.#broken === null;
  }

  /** Rejects with ServerError or NoAnswer. */
  call(command: Command): Promise<Reply> {
    return new Promise((resolve, reject) => {
      if (this.#broken !== null) {
        reject(this.#broken);
        return;
      }
      this.#waiting.push({ resolve, reject });
      this.#timer ??= setTimeout(() => this.#break(new NoAnswer('no reply')), this.#timeoutMs);
      this.#socket.write(encodeCommand(command));
    });
  }

  /** MULTI, the commands, EXEC; null if a watched key had changed. */
  async transaction(commands: readonly Command[]): Promise<readonly Reply[] | null> {
    const answers = [['MULTI'], ...commands, ['EXEC']].map((command) => this.call(command));
    for (const answer of answers) answer.catch(() => {});
    const replies = await answers[answers.length - 1]!;
    if (replies === null) return null;
    const all = replies as readonly (Reply | Error)[];
    const error = all.find((reply) => reply instanceof Error);
    if (error !== undefined) throw new ServerError((error as Error).message);
    return replies as readonly Reply[];
  }

  close(): void {
    this.#break(new NoAnswer('closed'));
  }

  #answer(reply: Reply | ServerError): void {
    const waiter = this.#waiting.shift();
    if (waiter === undefined) {
      this.#break(new Error(`unexpected reply: ${String(reply)}`));
      return;
    }
    this.#timer?.refresh();
    if (this.#waiting.length === 0) {
      clearTimeout(this.#timer!);
      this.#timer = null;
    }
    if (reply instanceof ServerError) waiter.reject(reply);
    else waiter.resolve(reply);
  }

  #break(error: Error): void {
    if (this.#broken !== null) return;
    this.#broken = error;
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#socket.destroy();
    for (const { reject } of this.#waiting.splice(0)) reject(error);
  }
}

/** A command as an array of bulk strings. */
export function encodeCommand(command: Command): string {
  const parts = command.map((part) => `$${Buffer.byteLength(part)}\r\n${part}\r\n`);
  return `*${command.length}\r\n${parts.join('')}`;
}

/** Timeout for a single command, generous enough for a loaded machine. */
const ASK_MS_MAX = 20_000;

/**
 * Sends one command to 127.0.0.1, with words separated by single spaces. Returns an error reply as
 * its text, and null as ''.
 */
export async function ask(port: number, line: string, timeoutMs = ASK_MS_MAX): Promise<string> {
  const client = await RespClient.connect('127.0.0.1', port, timeoutMs);
  try {
    return String((await client.call(line.split(' '))) ?? '');
  } catch (error) {
    if (error instanceof ServerError) return error.message;
    throw error;
  } finally {
    client.close();
  }
}

export async function infoAt(port: number, section = 'default'): Promise<InfoReply> {
  return parseInfo(await ask(port, `INFO ${section}`));
}

export function raftInfo(port: number): Promise<InfoReply> {
  return infoAt(port, 'raft');
}
