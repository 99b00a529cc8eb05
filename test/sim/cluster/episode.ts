// The building blocks of scripted runs: a connection, waiting, partitions and expectations.

import { encodeCommand } from '../../../src/store/resp/request.js';
import type { Actor, Events, SimEvent } from './events.js';
import type { SimHost } from './host.js';
import type { SimNet } from './net.js';
import { PASSWORDS, RESP_PORT } from './node-config.js';
import { ReplyReader } from './reply-reader.js';

export const SETTLE_MS = 60_000;
export const OK = '+OK\r\n';

export interface Setting {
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

export function cut(net: SimNet, some: readonly SimHost[], others: readonly SimHost[]): void {
  for (const { address: a } of some) {
    for (const { address: b } of others) {
      net.cut(a, b);
      net.cut(b, a);
    }
  }
}

export function expect(holds: boolean, otherwise: string): void {
  if (!holds) throw new ExpectationError(otherwise);
}

export async function until(scene: Setting, otherwise: string, done: () => boolean): Promise<void> {
  await scene.runFor(SETTLE_MS, done);
  expect(done(), otherwise);
}

/** One connection to a node. */
export class Caller implements Actor {
  readonly number = 250;
  readonly alive = true;
  readonly paused = false;
  readonly backlog: SimEvent[] = [];
  /** Replies and messages since the last command. */
  heard: string[] = [];
  readonly #scene: Setting;
  readonly #write: (bytes: Buffer) => void;
  #isKnown = false;
  #isClosed = false;

  constructor(scene: Setting, { address: host }: SimHost) {
    this.#scene = scene;
    const reader = new ReplyReader();
    const connection = scene.net
      .of(`10.1.0.${this.number}`, this)
      .connect({ host, port: RESP_PORT }, () =>
        this.#write(encodeCommand(['AUTH', PASSWORDS[0]!])),
      );
    this.#write = (bytes) => connection.write(bytes);
    connection.onClose(() => {
      this.#isClosed = true;
    });
    connection.onData((chunk) => {
      for (const reply of reader.push(chunk)) {
        if (this.#isKnown) this.heard.push(reply);
        this.#isKnown = true;
      }
    });
  }

  hasHeard(text: string): boolean {
    return this.heard.some((reply) => reply.includes(text));
  }

  async send(line: string): Promise<void> {
    if (!this.#isKnown)
      await until(this.#scene, 'no reply to AUTH', () => this.#isKnown || this.#isClosed);
    this.heard = [];
    this.#write(encodeCommand(line.split(' ')));
  }

  async ask(line: string): Promise<string> {
    await this.send(line);
    await until(this.#scene, `no reply to ${line}`, () => this.heard.length > 0 || this.#isClosed);
    return this.heard[0] ?? '-CLOSED the node has closed the connection';
  }

  /** Retries "try again" errors, which a slow network can cause. Any other error fails the run. */
  async call(line: string, tries = 5): Promise<string> {
    const reply = await this.ask(line);
    if (tries > 1 && reply.includes('these slots: try again')) return this.call(line, tries - 1);
    expect(!reply.startsWith('-'), `${line}: ${reply}`);
    return reply;
  }
}
