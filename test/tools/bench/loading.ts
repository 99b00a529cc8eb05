// `npm run bench -- --only loading`: the time from startup until a server serves its snapshot, and
// the share of that time spent loading data.

import type { Daemon } from '../../harness/daemon.js';
import { ask, raftInfo } from '../../harness/resp-client.js';
import { eventually } from '../../harness/waiting.js';
import { DATA_SETS, fill } from './data-sets.js';
import { atMost, type Bench, type Figure, median } from './figure.js';
import { cpuSeconds, redis, startHeliosNode, type Target } from './targets.js';

const LOADING_MS_MAX = 120_000;

export async function* loading({ load, rounds }: Bench): AsyncGenerator<Figure> {
  const bare = [await startHeliosNode('interval'), await redis()];
  for (const { daemons } of bare) await daemons[0]!.kill();
  const empty = await measureStartups(bare, 0, rounds);
  yield { what: 'start without data', ...figures(empty, 'seconds') };
  for (const data of DATA_SETS) {
    const targets = [await startHeliosNode('interval'), await redis()];
    for (const { port, daemons } of targets) {
      await fill(load, port, data);
      await daemons[0]!.endWithSnapshot();
    }
    const full = await measureStartups(targets, data.keys, rounds);
    const whole = figures(full, 'seconds');
    const base = figures(empty, 'seconds');
    yield { what: `start with ${data.keys} ${data.name}`, ...whole };
    yield { what: '  CPU time', ...figures(full, 'processor') };
    const extra = { ours: whole.ours - base.ours, base: whole.base - base.base };
    yield { what: '  time added by loading the data', unit: 's', ...extra, goal: atMost(1.5) };
  }
}

/** Times each target's startup, alternating between them, and leaves them stopped. */
async function measureStartups(
  targets: readonly Target[],
  keys: number,
  rounds: number,
): Promise<readonly StartupTime[][]> {
  const found = targets.map((): StartupTime[] => []);
  for (let round = 0; round < rounds; round++) {
    for (const [i, target] of targets.entries()) found[i]!.push(await measureStartup(target, keys));
  }
  for (const target of targets) await target.stop();
  return found;
}

function figures(
  found: readonly StartupTime[][],
  key: keyof StartupTime,
): { unit: string; ours: number; base: number } {
  const [ours, base] = found.map((each) => median(each.map((one) => one[key])));
  return { unit: 's', ours: ours!, base: base! };
}

interface StartupTime {
  /** Time until the server reports its keys. */
  readonly seconds: number;
  readonly processor: number;
}

async function measureStartup(target: Target, keys: number): Promise<StartupTime> {
  const { port } = target;
  const [server] = target.daemons as [Daemon];
  const begun = performance.now();
  server.launch();
  const isLoaded = async (): Promise<boolean> => (await ask(port, 'DBSIZE')) === String(keys);
  await eventually(`${keys} keys`, isLoaded, LOADING_MS_MAX);
  const seconds = (performance.now() - begun) / 1000;
  const processor = cpuSeconds(target);
  const { raft_first_log_index: first, raft_last_log_index: last } = await raftInfo(port);
  if (Number(last) - Number(first) > 100) throw new Error('the log was read, not the snapshot');
  await server.kill();
  return { seconds, processor };
}
