// `npm run bench -- --only streams`: adds entries to one stream, and reads each of them in a group,
// from 50 connections without pipelining.

import { ask } from '../../harness/resp-client.js';
import { type Bench, type Figure, median } from './figure.js';
import { cpuSeconds, redis, startHeliosNode, type Target } from './targets.js';

const ENTRIES = 50_000;
const COMMANDS = {
  XADD: ['XADD', 's', '*', 'job', 'j:#', 'data', 'v:#ab'],
  'XREADGROUP of an entry': ['XREADGROUP', 'GROUP', 'g', 'c:#', 'COUNT', '1', 'STREAMS', 's', '>'],
} as const;

interface Sample {
  /** Requests per second. */
  readonly rate: number;
  /** Server CPU time per request, in microseconds. */
  readonly cost: number;
}

export async function* streams({ load, rounds }: Bench): AsyncGenerator<Figure> {
  const targets: readonly Target[] = [
    await startHeliosNode('interval'),
    await redis('--appendonly', 'yes'),
  ];
  const samples = new Map<string, Sample[]>();
  const figures = Object.entries(COMMANDS);
  // The first round warms the servers up.
  for (let round = 0; round <= rounds; round++) {
    for (const target of targets) {
      await ask(target.port, 'DEL s');
      await ask(target.port, 'XGROUP CREATE s g 0 MKSTREAM');
      for (const [what, command] of figures) {
        const before = cpuSeconds(target);
        const options = { keys: 10, requests: ENTRIES };
        const { requests, seconds } = load(target.port, command, options);
        const cost = ((cpuSeconds(target) - before) / requests) * 1e6;
        const key = what + target.name;
        if (round > 0) {
          samples.set(key, [...(samples.get(key) ?? []), { rate: requests / seconds, cost }]);
        }
      }
    }
  }
  for (const [what] of figures) {
    const [ours, base] = targets.map(({ name }) => {
      const found = samples.get(what + name)!;
      return { rate: median(found.map((s) => s.rate)), cost: median(found.map((s) => s.cost)) };
    });
    yield { what, unit: '/s', ours: ours!.rate, base: base!.rate };
    yield { what: '  CPU time per request', unit: 'us', ours: ours!.cost, base: base!.cost };
  }
}
