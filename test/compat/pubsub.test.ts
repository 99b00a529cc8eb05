// Pub/sub compared with a real redis-server: several connections subscribe, publish, unsubscribe,
// use transactions and RESET in both protocols, and each of them receives the same.
//
// Messages that a client caused itself come after the reply, as in Redis 7.2; before that version
// they came before it, or inside the reply of EXEC. So messages and replies of a step are compared
// apart. Several patterns that match, and UNSUBSCRIBE without names, have no defined order.

import { rmSync } from 'node:fs';
import * as fc from 'fast-check';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { RawClient } from '../harness/raw-client.js';
import { IS_REDIS_7, RedisServer } from '../harness/redis-server.js';
import { ask } from '../harness/resp-client.js';
import { tries } from '../harness/scale.js';
import { temporaryDirectory } from '../harness/temporary-directory.js';
import { startServer, type TestServer } from '../integration/store/server/test-server.js';
import { recordComparedCommands } from './compared.js';

const CLIENTS = 3;
const MARK = 'end-of-step';
/** The HELLO reply, whose version and connection id differ between servers. */
const HELLO = /[*%]\d+\r\n\$6\r\nserver[\s\S]*?modules\r\n\*0\r\n/;

/** Which client sends which lines. */
type Step = readonly [who: number, lines: string];
type Item = string | readonly Item[];

/** Parses replies and extracts push messages, including those nested in an array. */
class StepReader {
  readonly pushes: Item[] = [];
  readonly #text: string;
  #at = 0;

  constructor(text: string) {
    this.#text = text;
  }

  replies(): Item[] {
    const replies: Item[] = [];
    while (this.#at < this.#text.length) {
      const item = this.#next();
      const first = Array.isArray(item) ? String(item[0]) : '';
      if (/(?:message|subscribe)$/.test(first)) this.pushes.push(item);
      else replies.push(item);
    }
    return replies;
  }

  #next(): Item {
    const end = this.#text.indexOf('\r\n', this.#at);
    const kind = this.#text[this.#at]!;
    const line = this.#text.slice(this.#at + 1, end);
    this.#at = end + 2;
    if (kind === '>') {
      this.pushes.push(this.#items(Number(line)));
      return this.#at < this.#text.length ? this.#next() : '';
    }
    if (kind === '*') return this.#items(Number(line));
    if (kind === '%') return this.#items(2 * Number(line));
    if (kind !== '$' || line === '-1') return kind + line;
    this.#at += Number(line) + 2;
    return this.#text.slice(end + 2, this.#at - 2);
  }

  #items(count: number): Item[] {
    return Array.from({ length: Math.max(0, count) }, () => this.#next());
  }
}

/** Normalizes the order of what a step received, so that both servers can be compared. */
function comparable(text: string): unknown {
  const reader = new StepReader(text.replace(HELLO, ''));
  const replies = reader.replies();
  const pushes: string[][] = [];
  let last = '';
  for (const push of reader.pushes) {
    const [kind, name] = push;
    const isEnd = String(kind).endsWith('unsubscribe');
    // Order is undefined within a group: one message for several patterns, or unsubscribes of one
    // kind.
    const group = JSON.stringify(isEnd ? kind : push.slice(-2));
    if (group !== last) pushes.push([]);
    last = group;
    pushes.at(-1)!.push(JSON.stringify(isEnd ? [kind, name] : push));
  }
  return { replies, pushes: pushes.map((each) => each.sort()) };
}

class ClientSet {
  readonly #clients: readonly RawClient[];

  constructor(port: number) {
    this.#clients = Array.from({ length: CLIENTS }, () => new RawClient(port));
  }

  /** Runs the steps and returns what each client received. */
  async run(steps: readonly Step[]): Promise<unknown[]> {
    const heard: unknown[] = [];
    for (const [who, lines] of steps) heard.push([lines, await this.#send(who, lines)]);
    for (const who of this.#clients.keys()) heard.push(await this.#send(who, 'RESET'));
    return heard;
  }

  async #send(who: number, lines: string): Promise<unknown> {
    const client = this.#clients[who]!;
    client.send(`${lines}\r\nPING ${MARK}\r\n`);
    const seen = await client.answer(new RegExp(`${MARK}\r\n$`));
    if (!seen.endsWith(`${MARK}\r\n`)) throw new Error(`no answer to ${lines}: ${seen}`);
    const text = client.received;
    await client.expect(text);
    return comparable(text);
  }

  end(): void {
    for (const client of this.#clients) client.destroy();
  }
}

const channel = fc.constantFrom('a', 'b', 'ab', 'c');
const pattern = fc.constantFrom('a*', '?', '*', '[ab]', 'a\\b', 'c');
const names = (name: fc.Arbitrary<string>, least: number): fc.Arbitrary<string> =>
  fc.array(name, { minLength: least, maxLength: 3 }).map((list) => list.join(' '));
const commandLine = (name: string, args: fc.Arbitrary<string>): fc.Arbitrary<string> =>
  args.map((text) => `${name} ${text}`.trimEnd());
const message = fc.nat(9999).map((number) => `m${number}`);
const publish = fc.oneof(
  fc.tuple(channel, message).map(([to, text]) => `PUBLISH ${to} ${text}`),
  fc.tuple(channel, message).map(([to, text]) => `SPUBLISH ${to} ${text}`),
);
const lines = fc.oneof(
  { weight: 5, arbitrary: publish },
  commandLine('SUBSCRIBE', names(channel, 1)),
  commandLine('PSUBSCRIBE', names(pattern, 1)),
  commandLine('SSUBSCRIBE', names(channel, 1)),
  commandLine('UNSUBSCRIBE', names(channel, 0)),
  commandLine('PUNSUBSCRIBE', names(pattern, 0)),
  commandLine('SUNSUBSCRIBE', names(channel, 0)),
  fc.array(publish, { maxLength: 3 }).map((list) => ['MULTI', ...list, 'EXEC'].join('\r\n')),
  publish.map((line) => `CLIENT REPLY OFF\r\n${line}\r\nCLIENT REPLY ON`),
  publish.map((line) => `CLIENT REPLY SKIP\r\n${line}`),
  fc.constantFrom('HELLO 2', 'HELLO 3', 'HELLO 3', 'RESET', 'PING', 'PUBSUB NUMPAT'),
  fc.constantFrom('GET k', 'EXISTS k j', 'TTL j', 'SET k v', 'DEL k j', 'MSET k 1 j 2', 'INCR n'),
  fc.constantFrom('SUBSCRIBE __keyevent@0__:del', 'PSUBSCRIBE __key*', 'PSUBSCRIBE *@0__:k'),
  commandLine('PUBSUB NUMSUB', names(channel, 0)),
  commandLine('PUBSUB SHARDNUMSUB', names(channel, 0)),
);
const steps = fc.array(fc.tuple(fc.nat(CLIENTS - 1), lines), { minLength: 3, maxLength: 14 });

describe.skipIf(!IS_REDIS_7)('pub/sub as in redis-server', () => {
  let ours: TestServer;
  let theirs: RedisServer;

  beforeAll(async () => {
    ours = await startServer();
    theirs = await RedisServer.start(temporaryDirectory());
    for (const { port } of [ours, theirs]) {
      expect(await ask(port, 'CONFIG SET notify-keyspace-events AKEmn')).toBe('OK');
    }
  });

  afterAll(async () => {
    await ours.close();
    await recordComparedCommands(theirs.port);
    await theirs.kill();
    rmSync(theirs.dataDir, { recursive: true });
  });

  test('delivers the same replies and messages to each connection', async () => {
    const clientSets = [new ClientSet(theirs.port), new ClientSet(ours.port)] as const;
    const property = fc.property(steps, async (sample) => {
      const [expected, received] = await Promise.all(clientSets.map((talk) => talk.run(sample)));
      expect(received).toEqual(expected);
    });
    // Regression: the keymiss notification arrived after the next reply.
    const late: [number, string][] = [
      [0, 'HELLO 3'],
      [0, 'PSUBSCRIBE *@0__:k'],
      [0, 'EXISTS k'],
    ];
    await fc.assert(property, { numRuns: tries(200), examples: [[late]] });
    for (const talk of clientSets) talk.end();
  });
});
