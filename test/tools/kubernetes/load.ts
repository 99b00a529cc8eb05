// Writes keys and sends mail through the Services, and checks that nothing acknowledged is lost.

import assert from 'node:assert/strict';
import { NodeClient, type NodeCredentials } from '../../../src/cli/frame/node-client.js';
import { sendOne } from '../../e2e/smtp/client.js';
import type { Sink } from '../../e2e/smtp/next-hop.js';
import { eventually, sleep } from '../../harness/waiting.js';
import { BRIDGE_ADDRESS } from './emulator.js';
import type { Site } from './site.js';

/** Chart values for mail nodes that deliver to the drill's sink. */
export const MAIL_VALUES = {
  enabled: true,
  config: { smtp: { relay_domains: ['example.org'] }, next_hop: { host: BRIDGE_ADDRESS } },
};

const REPLY_MS_MAX = 10_000;

export class Load {
  credentials: NodeCredentials;
  readonly #site: Site;
  readonly #sink: Sink;
  readonly #acknowledged: string[] = [];
  readonly #accepted: string[] = [];
  readonly #loops: Promise<unknown>;
  #connections = 0;
  #longestPauseMs = 0;
  #isOver = false;

  constructor(site: Site, sink: Sink, credentials: NodeCredentials) {
    this.#site = site;
    this.#sink = sink;
    this.credentials = credentials;
    this.#loops = Promise.all([this.#write(), this.#send()]);
  }

  /** Waits for further writes and mail, checks all writes so far, and reports the step. */
  async check(step: string): Promise<void> {
    const writes = this.#acknowledged.length;
    const messages = this.#accepted.length;
    await eventually('writes succeed', () => this.#acknowledged.length > writes);
    await eventually('mail is accepted', () => this.#accepted.length > messages);
    await this.checkWrites();
    console.log(`ok  ${step} (longest write pause: ${Math.round(this.#longestPauseMs)} ms)`);
    this.#longestPauseMs = 0;
  }

  async checkWrites(): Promise<void> {
    const expected = [...this.#acknowledged];
    const client = await this.#connect();
    const list = (await client.ask(['LRANGE', 'numbers', 0, -1])) as string[];
    client.close();
    const kept = new Set(list);
    assert.equal(kept.size, list.length, 'a write was applied twice');
    assert.deepEqual(
      expected.filter((number) => !kept.has(number)),
      [],
    );
  }

  async finish(): Promise<void> {
    this.#isOver = true;
    await this.#loops;
    await this.checkWrites();
    const hasArrived = (): boolean => {
      const arrived = new Set(this.#sink.received.flatMap(({ to }) => to));
      return this.#accepted.every((to) => arrived.has(to));
    };
    await eventually('all mail has arrived', hasArrived, 180_000);
    const counts = `${this.#acknowledged.length} writes and ${this.#accepted.length} messages`;
    console.log(`ok  none of ${counts} is missing`);
  }

  async #connect(): Promise<NodeClient> {
    const host = this.#route('helios-redis', this.#connections++);
    const client = new NodeClient({ host, port: 6379 }, this.credentials, REPLY_MS_MAX);
    await client.connect();
    return client;
  }

  #route(service: string, turn: number): string {
    const pods = this.#site.endpoints(service);
    assert.notEqual(pods.length, 0, `${service} has no ready pod`);
    return pods[turn % pods.length]!.plan.address;
  }

  async #write(): Promise<void> {
    let client: NodeClient | null = null;
    let lastAt = performance.now();
    for (let next = 0; !this.#isOver; next++) {
      try {
        client ??= await this.#connect();
        await client.ask(['RPUSH', 'numbers', next], REPLY_MS_MAX);
        this.#acknowledged.push(String(next));
        this.#longestPauseMs = Math.max(this.#longestPauseMs, performance.now() - lastAt);
        lastAt = performance.now();
      } catch {
        client?.close();
        client = null;
      }
      await sleep(50);
    }
    client?.close();
  }

  /** Stays below the default limit of 100 connections per minute. */
  async #send(): Promise<void> {
    for (let next = 0; !this.#isOver; next++) {
      const to = `${this.#site.namespace}${next}@example.org`;
      const send = async () => sendOne(2525, { host: this.#route('helios-smtp', next), to: [to] });
      if ((await send().catch(String)).startsWith('250')) this.#accepted.push(to);
      await sleep(700);
    }
  }
}
