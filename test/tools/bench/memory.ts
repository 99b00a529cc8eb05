// `npm run bench -- --only memory`: how much the resident memory of a server grows with data.

import { ask } from '../../harness/resp-client.js';
import { eventually, sleep } from '../../harness/waiting.js';
import { DATA_SETS, type DataSet, fill } from './data-sets.js';
import { atMost, type Bench, type Figure } from './figure.js';
import type { Load } from './load-client.js';
import { redis, residentMegabytes, startHeliosNode, type Target } from './targets.js';

/** Helios collects garbage after a few seconds with no requests and no snapshot. */
const IDLE_MS = 20_000;
const SAVE_MS_MAX = 60_000;

export async function* memory({ load }: Bench): AsyncGenerator<Figure> {
  for (const data of DATA_SETS) {
    const ours = await growth(load, await startHeliosNode('interval'), data);
    const base = await growth(load, await redis(), data);
    const what = `${data.keys} ${data.name}`;
    yield { what, unit: 'MB', ours, base, goal: atMost(data.memoryMax) };
  }
}

async function growth(load: Load, target: Target, data: DataSet): Promise<number> {
  const server = target.daemons[0]!;
  const empty = residentMegabytes(server);
  await fill(load, target.port, data);
  await eventually(
    'a snapshot',
    async () => (await ask(target.port, 'SAVE')) === 'OK',
    SAVE_MS_MAX,
  );
  await sleep(IDLE_MS);
  const filled = residentMegabytes(server);
  await target.stop();
  return filled - empty;
}
