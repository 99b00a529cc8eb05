// `npm run bench -- --only flush`: memory retained after large values. Writes and reads values of
// up to 3 MB, deletes them, and compares each node before and after.

import { parseInfo } from '../../../src/base/protocol/info-reply.js';
import type { Daemon } from '../../harness/daemon.js';
import { ask, RespClient } from '../../harness/resp-client.js';
import { sleep } from '../../harness/waiting.js';
import { atMost, type Figure } from './figure.js';
import { residentMegabytes, startHeliosCluster, startHeliosNode, type Target } from './targets.js';

const CLIENTS = 20;
const VALUES = 400;
const KEYS = 150;
const BYTES_MAX = 3 * 2 ** 20;
const REPLY_MS_MAX = 60_000;
/** Idle time for V8 and then Helios to collect garbage. */
const IDLE_MS = 10_000;

export async function* flush(): AsyncGenerator<Figure> {
  yield* afterFlush('one node', await startHeliosNode('interval'));
  yield* afterFlush('the largest of three', await startHeliosCluster('interval'));
}

async function* afterFlush(which: string, target: Target): AsyncGenerator<Figure> {
  const { daemons, port } = target;
  const before = { resident: largest(daemons), used: await largestUsed(daemons) };
  await Promise.all(Array.from({ length: CLIENTS }, (_, i) => send(target, i)));
  await ask(port, 'FLUSHALL');
  await sleep(IDLE_MS);
  const used = await largestUsed(daemons);
  const resident = largest(daemons);
  await target.stop();
  const common = { unit: 'MB', goal: atMost(2) };
  yield { ...common, what: `resident memory, ${which}`, ours: resident, base: before.resident };
  yield { ...common, what: `allocator_allocated, ${which}`, ours: used, base: before.used };
}

function largest(daemons: readonly Daemon[]): number {
  return Math.max(...daemons.map(residentMegabytes));
}

async function largestUsed(daemons: readonly Daemon[]): Promise<number> {
  const infos = await Promise.all(daemons.map(({ port }) => ask(port, 'INFO memory')));
  return Math.max(...infos.map((info) => Number(parseInfo(info).allocator_allocated))) / 2 ** 20;
}

/** Writes and reads this client's part of the values, of the same sizes in each run. */
async function send({ ports }: Target, client: number): Promise<void> {
  const port = ports[client % ports.length]!;
  const connection = await RespClient.connect('127.0.0.1', port, REPLY_MS_MAX);
  for (let n = client; n < VALUES; n += CLIENTS) {
    const key = `key:${n % KEYS}`;
    const size = Math.ceil((BYTES_MAX * ((n * 37) % 100)) / 100);
    await connection.call(['SET', key, 'x'.repeat(size)]);
    const value = await connection.call(['GET', key]);
    if (typeof value !== 'string') throw new Error(`${key} is missing`);
  }
  connection.close();
}
