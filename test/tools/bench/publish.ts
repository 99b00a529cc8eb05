// `npm run bench -- --only publish`: fan-out to 1,000 subscribers, from one or 50 publishers. A
// message counts once every subscriber has received it.

import { once } from 'node:events';
import { createConnection, type Socket } from 'node:net';
import { encodeCommand } from '../../../src/store/resp/request.js';
import { eventually } from '../../harness/waiting.js';
import { type Bench, type Figure, median } from './figure.js';
import type { Load } from './load-client.js';
import { cpuSeconds, redis, startHeliosNode, type Target } from './targets.js';

const SUBSCRIBERS = 1000;
const MESSAGE = ['message', 'news', 'x'.repeat(20)];
const MESSAGE_BYTES = encodeCommand(MESSAGE).length;
/**
 * Publisher and message counts. All messages must fit in a subscriber's socket buffer, because
 * subscribers do not read while the publishers run.
 */
const LOADS = [
  { what: 'one publisher', connections: 1, requests: 200 },
  { what: '50 publishers', connections: 50, requests: 1000 },
] as const;

interface Sample {
  /** Messages per second. */
  readonly rate: number;
  /** Server CPU time per message, in microseconds. */
  readonly cost: number;
}

export async function* publish({ load, rounds }: Bench): AsyncGenerator<Figure> {
  const targets = [await startHeliosNode('interval'), await redis()];
  const subscribersByTarget: Subscribers[] = [];
  for (const { port } of targets) subscribersByTarget.push(await Subscribers.at(port));
  for (const { what, ...size } of LOADS) {
    const samples = targets.map((): Sample[] => []);
    // The first round warms the servers up.
    for (let round = 0; round <= rounds; round++) {
      for (const [i, target] of targets.entries()) {
        const sample = await measure(load, target, subscribersByTarget[i]!, size);
        if (round > 0) samples[i]!.push(sample);
      }
    }
    const medianOf = (i: number, key: keyof Sample) => median(samples[i]!.map((s) => s[key]));
    yield { what, unit: '/s', ours: medianOf(0, 'rate'), base: medianOf(1, 'rate') };
    const ours = medianOf(0, 'cost');
    const base = medianOf(1, 'cost');
    yield { what: '  CPU time per message', unit: 'us', ours, base };
  }
  for (const subscribers of subscribersByTarget) subscribers.close();
}

async function measure(
  load: Load,
  target: Target,
  subscribers: Subscribers,
  size: { readonly connections: number; readonly requests: number },
): Promise<Sample> {
  const [, channel, text] = MESSAGE;
  const before = cpuSeconds(target);
  const begun = performance.now();
  subscribers.bytes = 0;
  load(target.port, ['PUBLISH', channel!, text!], { keys: 1, ...size });
  const expected = size.requests * SUBSCRIBERS * MESSAGE_BYTES;
  await eventually('all subscribers have all messages', () => subscribers.bytes === expected);
  const seconds = (performance.now() - begun) / 1000;
  const cost = ((cpuSeconds(target) - before) / size.requests) * 1e6;
  return { rate: size.requests / seconds, cost };
}

/** The subscribers of a server. */
class Subscribers {
  /** Total bytes received by all subscribers. */
  bytes = 0;
  readonly #sockets: Socket[] = [];

  static async at(port: number): Promise<Subscribers> {
    const subscribers = new Subscribers();
    for (let i = 0; i < SUBSCRIBERS; i++) {
      const socket = createConnection({ host: '127.0.0.1', port });
      socket.write(encodeCommand(['SUBSCRIBE', MESSAGE[1]!]));
      await once(socket, 'data');
      socket.on('data', (chunk) => {
        subscribers.bytes += chunk.length;
      });
      subscribers.#sockets.push(socket);
    }
    return subscribers;
  }

  close(): void {
    for (const socket of this.#sockets) socket.destroy();
  }
}
