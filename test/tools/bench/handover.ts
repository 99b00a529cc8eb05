// `npm run bench -- --only handover`: latency from a push to its delivery to a client blocked in
// BLPOP, while 1,000 other clients block on other lists.

import { RespClient } from '../../harness/resp-client.js';
import { sleep } from '../../harness/waiting.js';
import { type Bench, type Figure, median } from './figure.js';
import { redis, redisReplicated, startHeliosCluster, startHeliosNode } from './targets.js';

const BLOCKED_CLIENTS = 1000;
const ELEMENTS = 500;
const TIMEOUT_MS = 600_000;

interface Side {
  readonly what: string;
  readonly port: number;
}

export async function* handover({ rounds }: Bench): AsyncGenerator<Figure> {
  const everysec = await redis('--appendonly', 'yes');
  const one = await startHeliosNode('interval');
  yield* compare(rounds, everysec, [{ what: 'one node, synced each second', port: one.port }]);
  const three = await startHeliosCluster('every');
  const follower = three.ports.find((port) => port !== three.port)!;
  yield* compare(rounds, await redisReplicated(), [
    { what: 'leader of three (redis: AOF always)', port: three.port },
    { what: 'follower of three', port: follower },
  ]);
}

/** Measures the baseline and each Helios target alternately. */
async function* compare(
  rounds: number,
  base: { readonly port: number },
  ours: readonly Side[],
): AsyncGenerator<Figure> {
  const ports = [base.port, ...ours.map(({ port }) => port)];
  const waiting = await Promise.all(ports.map(startBlockedClients));
  const samples = ports.map((): number[][] => []);
  for (let round = 0; round < rounds; round++) {
    for (const [i, port] of ports.entries()) samples[i]!.push(await measure(port));
  }
  for (const client of waiting.flat()) client.close();
  for (const [name, share] of Object.entries({ median: 0.5, p99: 0.99 })) {
    const of = (i: number) =>
      median(samples[i]!.map((times) => times[Math.floor(share * times.length)]!));
    for (const [i, { what }] of ours.entries()) {
      yield { what: `${what}, ${name}`, unit: 'ms', ours: of(i + 1), base: of(0) };
    }
  }
}

async function startBlockedClients(port: number): Promise<RespClient[]> {
  const clients: RespClient[] = [];
  for (let i = 0; i < BLOCKED_CLIENTS; i++) {
    const client = await RespClient.connect('127.0.0.1', port, TIMEOUT_MS);
    client.call(['BLPOP', `other:${i}`, '0']).catch(() => {});
    clients.push(client);
  }
  return clients;
}

/** Delivery latencies in ms, in ascending order. */
async function measure(port: number): Promise<number[]> {
  const worker = await RespClient.connect('127.0.0.1', port, TIMEOUT_MS);
  const pusher = await RespClient.connect('127.0.0.1', port, TIMEOUT_MS);
  const times: number[] = [];
  for (let i = 0; i < ELEMENTS; i++) {
    const element = worker.call(['BLPOP', 'list', '0']);
    await sleep(2);
    const pushed = performance.now();
    const reply = pusher.call(['RPUSH', 'list', String(i)]);
    await element;
    times.push(performance.now() - pushed);
    await reply;
  }
  worker.close();
  pusher.close();
  return times.sort((a, b) => a - b);
}
