// The building blocks of scripted runs: a connection, waiting, partitions and expectations.

import { encodeCommand } from '../../../src/store/resp/request.js';
import type { Actor, Events, SimEvent } from './events.js';
import type { SimHost } from './host.js';
import type { SimNet } from './net.js';
import { PASSWORDS, RESP_PORT } from './node-config.js';
import { ReplyReader } from './reply-reader.js';

export const SETTLE_MS = 60_000;
export const SCRIPTED_CLIENT_ADDRESS = '10.1.0.250';
export const OK = '+OK\r\n';

export interface EpisodeContext {
  readonly events: Events;
  readonly net: SimNet;
  runFor(ms: number, done: () => boolean): Promise<void>;
}

class ExpectationError extends Error {}

/** Resolves with the expectation that failed; empty if none did. */
export async function failureOf(play: () => Promise<void>): Promise<string> {
  try {
    await play();
    return '';
  } catch (error) {
    if (error instanceof ExpectationError) return error.message;
    throw error;
  }
}

export function partitionHosts(
  net: SimNet,
  some: readonly SimHost[],
  others: readonly SimHost[],
): void {
  for (const { address: a } of some) {
    for (const { address: b } of others) {
      net.cut(a, b);
      net.cut(b, a);
    }
  }
}

export function isServing({ active }: SimHost): boolean {
  return active?.ready === true && !active.components!.lag.unsure && !active.components!.lag.behind;
}

export function expect(holds: boolean, failureMessage: string): void {
  if (!holds) throw new ExpectationError(failureMessage);
}

export async function until(
  context: EpisodeContext,
  failureMessage: string,
  done: () => boolean,
): Promise<void> {
  await context.runFor(SETTLE_MS, done);
  expect(done(), failureMessage);
}

/** One connection to a node. */
export class ScriptedClient implements Actor {
  readonly number = 250;
  readonly alive = true;
  readonly paused = false;
  readonly backlog: SimEvent[] = [];
  /** Replies and messages since the last command. */
  received: string[] = [];
  /** Half-closes the connection, so replies still arrive. After `destroy` they cause a reset. */
  readonly close: () => void;
  readonly destroy: () => void;
  readonly #context: EpisodeContext;
  readonly #write: (bytes: Buffer) => void;
  #isAuthenticated = false;
  #isClosed = false;

  constructor(context: EpisodeContext, { address: host }: SimHost) {
    this.#context = context;
    const reader = new ReplyReader();
    const connection = context.net
      .of(SCRIPTED_CLIENT_ADDRESS, this)
      .connect({ host, port: RESP_PORT }, () =>
        this.#write(encodeCommand(['AUTH', PASSWORDS[0]!])),
      );
    this.#write = (bytes) => connection.write(bytes);
    this.close = () => connection.end();
    this.destroy = () => connection.destroy();
    connection.onClose(() => {
      this.#isClosed = true;
    });
    connection.onData((chunk) => {
      for (const reply of reader.push(chunk)) {
        if (this.#isAuthenticated) this.received.push(reply);
        this.#isAuthenticated = true;
      }
    });
  }

  /** True once there is a reply, or the node has closed the connection. */
  get isAnswered(): boolean {
    return this.received.length > 0 || this.#isClosed;
  }

  hasReceived(text: string): boolean {
    return this.received.some((reply) => reply.includes(text));
  }

  async send(line: string): Promise<void> {
    if (!this.#isAuthenticated)
      await until(this.#context, 'no reply to AUTH', () => this.#isAuthenticated || this.#isClosed);
    this.received = [];
    this.#write(encodeCommand(line.split(' ')));
  }

  async ask(line: string): Promise<string> {
    await this.send(line);
    await until(this.#context, `no reply to ${line}`, () => this.isAnswered);
    return this.received[0] ?? '-CLOSED the node has closed the connection';
  }

  /** Retries "try again" errors, which a slow network can cause. Any other error fails the run. */
  async call(line: string, tries = 5): Promise<string> {
    const reply = await this.ask(line);
    if (tries > 1 && reply.includes('these slots: try again')) return this.call(line, tries - 1);
    expect(!reply.startsWith('-'), `${line}: ${reply}`);
    return reply;
  }
}
