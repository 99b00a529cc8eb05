// Pub/Sub during a failover. Every surviving subscriber receives each acknowledged message exactly
// once, and in the same order.

import { connect } from 'node:net';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Cluster } from '../../harness/cluster.js';
import { ask, RespClient } from '../../harness/resp-client.js';
import { SCALE } from '../../harness/scale.js';
import { until } from '../../harness/waiting.js';

const SUBSCRIBERS = 100 * SCALE;
/** Acknowledged messages before the leader is killed, and after it. */
const MESSAGES = 200;
const LAST = 'last';

let cluster: Cluster;
beforeAll(async () => {
  cluster = await Cluster.start(3);
});
afterAll(() => cluster?.stop());

/** The sequence that every subscriber must receive, up to the fastest subscriber's position. */
class Stream {
  text = '';

  /** The numbers of the messages, in order. */
  get messages(): string[] {
    return [...this.text.matchAll(/message\r\n\$4\r\nnews\r\n\$\d+\r\n([^\r]*)/g)].map(
      ([, message]) => message!,
    );
  }
}

class Subscriber {
  closed = false;
  differs = false;
  #at = 0;
  readonly #stream: Stream;

  constructor(port: number, stream: Stream) {
    this.#stream = stream;
    const socket = connect({ port, host: '127.0.0.1' });
    socket.on('data', (chunk: Buffer) => this.#received(chunk.latin1Slice()));
    socket.on('error', () => {});
    socket.on('close', () => {
      this.closed = true;
    });
    socket.write('SUBSCRIBE news\r\n');
  }

  get hasAll(): boolean {
    return this.#at > 0 && this.#at === this.#stream.text.length;
  }

  #received(text: string): void {
    const { text: known } = this.#stream;
    const end = this.#at + text.length;
    if (!text.startsWith(known.slice(this.#at, end))) this.differs = true;
    if (end > known.length) this.#stream.text = known + text.slice(known.length - this.#at);
    this.#at = end;
  }
}

/** Publishes one message after the other until the connection breaks or `isOver`. */
async function publish(port: number, acknowledged: string[], isOver: () => boolean): Promise<void> {
  const client = await RespClient.connect('127.0.0.1', port, 10_000);
  for (let i = 0; client.usable && !isOver(); i++) {
    const message = `${port}-${i}`;
    const receivers = await client.call(['PUBLISH', 'news', message]).catch(() => null);
    if (receivers !== null) acknowledged.push(message);
  }
  client.close();
}

test('messages are neither lost nor duplicated when the leader is killed', async () => {
  const leader = await cluster.leader();
  const stream = new Stream();
  const { ports } = cluster;
  const subscribers = Array.from({ length: SUBSCRIBERS }, (_, i) => {
    return new Subscriber(ports[i % ports.length]!, stream);
  });
  await until(() => subscribers.every(({ hasAll }) => hasAll));

  const acknowledged: string[] = [];
  let isOver = false;
  const publishers = ports.map((port) => publish(port, acknowledged, () => isOver));
  await until(() => acknowledged.length >= MESSAGES);
  await leader.kill();
  const before = acknowledged.length;
  await until(() => acknowledged.length >= before + MESSAGES);
  isOver = true;
  await Promise.all(publishers);

  const last = await RespClient.connect('127.0.0.1', cluster.others(leader)[0]!.port, 10_000);
  const left = subscribers.filter(({ closed }) => !closed);
  expect(await last.call(['PUBLISH', 'news', LAST])).toBe(left.length);
  await until(() => stream.text.includes(LAST) && left.every(({ hasAll }) => hasAll));
  last.close();

  expect(subscribers.filter(({ differs }) => differs)).toEqual([]);
  expect(left.length).toBeGreaterThanOrEqual(Math.floor((2 * SUBSCRIBERS) / 3));
  const received = stream.messages;
  expect(new Set(received).size).toBe(received.length);
  expect(acknowledged.filter((message) => !received.includes(message))).toEqual([]);
});

test('a partitioned node disconnects its subscribers', async () => {
  const [one, other] = cluster.daemons.filter(({ running }) => running);
  expect(await ask(one!.port, 'CONFIG SET helios-write-timeout-ms 300')).toBe('OK');
  const subscriber = new Subscriber(one!.port, new Stream());
  await until(() => subscriber.hasAll);
  await other!.kill();
  await until(() => subscriber.closed);
  // A new subscriber gets no confirmation.
  const stream = new Stream();
  const late = new Subscriber(one!.port, stream);
  await until(() => late.closed);
  expect(stream.text).toBe('');
});
