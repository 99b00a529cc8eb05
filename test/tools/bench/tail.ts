// `npm run bench -- --only tail`: p99 of replicated writes that come at a fixed rate, beside
// redis-server at equal guarantees: two replicas, a sync of each write on all, WAIT 1 after each.
// Three bare servers (bare-server.ts) show how much of the difference is due to Node.

import { atMost, type Bench, type Figure, medianPair } from './figure.js';
import { redisReplicated, startBareCluster, startHeliosCluster, type Target } from './targets.js';

const KEYS = 100_000;
const SET = ['SET', 'k:#', 'v:#ab'];
const SECONDS_FULL = 2;
const SECONDS = 4;
/** JIT warm-up period, which covers three snapshots and is reported separately. */
const SECONDS_COLD = 35;

interface Sample {
  readonly perSecond: number;
  /** Latency in ms. */
  readonly p99: number;
}

export async function* tail({ load, rounds }: Bench): AsyncGenerator<Figure> {
  const sides: readonly Target[] = [
    await startHeliosCluster('every'),
    await redisReplicated(),
    await startBareCluster(),
  ];
  const send = (side: number, rate = 0, seconds = rate > 0 ? SECONDS : SECONDS_FULL): Sample => {
    const options = { keys: KEYS, seconds, wait: side === 1, ...(rate > 0 && { rate }) };
    const { requests, seconds: took, p99 } = load(sides[side]!.port, SET, options);
    return { perSecond: requests / took, p99 };
  };
  const full: number[][] = [];
  const own: number[][] = [];
  const same: number[][] = [];
  // Warm Helios up last, so that it does not sit idle before the measured rounds.
  const cold = [2, 1, 0].map((side) => send(side, send(side).perSecond / 2, SECONDS_COLD).p99);
  for (let round = 0; round < rounds; round++) {
    const rates = sides.map((_, side) => send(side).perSecond / 2);
    full.push(rates);
    own.push(rates.map((rate, side) => send(side, rate).p99));
    const slower = Math.min(rates[0]!, rates[1]!);
    same.push([0, 1].map((side) => send(side, slower).p99));
  }
  const figure = (what: string, unit: string, rows: readonly number[][], of = 0): Figure => {
    const [ours, base] = [of, 1].map((side) => rows.map((row) => row[side]!));
    return { what, unit, ...medianPair(ours!, base!) };
  };
  yield { what: 'p99 at half load, first half minute', unit: 'ms', ours: cold[2]!, base: cold[1]! };
  yield figure('SET rate at half load', '/s', full);
  yield { ...figure('p99 at half load', 'ms', own), goal: atMost(1.2) };
  yield figure('p99, both at the half load of the slower server', 'ms', same);
  yield figure('bare servers: SET rate at half load', '/s', full, 2);
  yield figure('bare servers: p99 at half load', 'ms', own, 2);
}
