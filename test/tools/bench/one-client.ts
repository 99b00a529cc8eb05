// `npm run bench -- --only one-client`: one client that waits for each reply, as most applications
// do, on three servers. CPU time is measured with the files in memory. Latency and disk writes are
// measured in TMPDIR, which must be on a real disk. `--only one-client/PART` selects one of ROWS.

import { createHash } from 'node:crypto';
import { ask } from '../../harness/resp-client.js';
import { sleep } from '../../harness/waiting.js';
import type { Bench, Figure } from './figure.js';
import type { Load } from './load-client.js';
import {
  cpuMs,
  measureInTurn,
  selectParts,
  startPair,
  startPairOnDisk,
} from './replicated-pair.js';
import { stopTargets, type Target, writtenBytes } from './targets.js';

interface Row {
  readonly what: string;
  readonly words: readonly string[];
  /** Per measurement of CPU time. */
  readonly requests: number;
  /** For its latency, the reference server waits for a replica, as Helios does. */
  readonly isWrite?: boolean;
}

const SCRIPT = 'return redis.call("HGET", KEYS[1], "owner")';
const SCRIPT_SHA = createHash('sha1').update(SCRIPT).digest('hex');
const ROWS: Readonly<Record<string, Row>> = {
  get: { what: 'GET', words: ['GET', 'k:#'], requests: 20_000 },
  set: { what: 'durable SET', words: ['SET', 'k:#', 'value'], requests: 8_000, isWrite: true },
  'empty-pop': { what: 'RPOP of an empty list', words: ['RPOP', 'queue'], requests: 8_000 },
  'read-script': {
    what: 'read-only script',
    words: ['EVALSHA', SCRIPT_SHA, '1', 'h:#'],
    requests: 8_000,
  },
  publish: { what: 'PUBLISH', words: ['PUBLISH', 'channel', 'message'], requests: 8_000 },
};
const CLIENT = { keys: 20_000, connections: 1, random: true, mayMiss: true };
const LATENCY_SECONDS = 1.5;
/** Time for followers and replicas to apply the last writes. */
const SETTLE_MS = 200;

export async function* oneClient(bench: Bench): AsyncGenerator<Figure> {
  const rows = selectParts(ROWS, bench.part);
  yield* cpuTimes(bench, rows);
  await stopTargets();
  yield* latencies(bench, rows);
}

async function* cpuTimes({ load, rounds }: Bench, rows: readonly Row[]): AsyncGenerator<Figure> {
  const pair = await startPair();
  for (const { what, words, requests } of rows) {
    const medianOf = await measureInTurn(pair, rounds, async (target) => {
      await reset(load, target);
      const before = cpuMs(target.daemons);
      load(target.port, words, { ...CLIENT, requests });
      await sleep(SETTLE_MS);
      return { micros: (1_000 * (cpuMs(target.daemons) - before)) / requests };
    });
    yield { what: `${what}, CPU time`, unit: 'us', ...medianOf('micros') };
  }
}

async function* latencies({ load, rounds }: Bench, rows: readonly Row[]): AsyncGenerator<Figure> {
  const pair = await startPairOnDisk();
  for (const { what, words, isWrite = false } of rows) {
    await reset(load, pair.ours);
    await reset(load, pair.base);
    const medianOf = await measureInTurn(pair, rounds, async (target) => {
      const options = {
        ...CLIENT,
        seconds: LATENCY_SECONDS,
        wait: isWrite && target === pair.base,
      };
      const before = writtenBytes(target);
      const { p50, p99, requests } = load(target.port, words, options);
      return { p50, p99, bytes: (writtenBytes(target) - before) / requests };
    });
    yield { what: `${what}, median latency`, unit: 'ms', ...medianOf('p50') };
    yield { what: '  p99 latency', unit: 'ms', ...medianOf('p99') };
    yield { what: '  disk writes per request', unit: 'B', ...medianOf('bytes') };
  }
}

async function reset(load: Load, { port }: Target): Promise<void> {
  await ask(port, 'FLUSHALL');
  load(port, ['SCRIPT', 'LOAD', SCRIPT], { ...CLIENT, requests: 1 });
}
