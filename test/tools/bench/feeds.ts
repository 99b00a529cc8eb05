// `npm run tool -- bench-feeds`: the CPU time of a write with 100 change feeds, on one node. All
// cases run in turn in the same process, and each figure is the median over the rounds.

import { execFileSync } from 'node:child_process';
import { ask } from '../../harness/resp-client.js';
import { ShardNodes } from '../../harness/shards.js';
import { cpuMs } from './replicated-pair.js';

const ROUNDS = 11;
const REQUESTS = 100_000;
const FEEDS = Array.from({ length: 100 }, (_, at) => 100 + at);
const VALUE = 'v'.repeat(32);
const WATCHED = 'tenant:150:a:__rand_int__';
/** The worst case: it differs from a feed's prefix only near the end. */
const UNWATCHED = 'tenant:150:b:__rand_int__';
const EVENT = `seq 1000000 event set key ${WATCHED} type string value ${VALUE}`;

const nodes = new ShardNodes();
const node = await nodes.start('node');

/** Microseconds of server CPU time per request. */
function measure(line: string): number {
  const flags = `-h 127.0.0.1 -p ${node.port} -n ${REQUESTS} -r 10000 -c 50 -P 16 -q`;
  const before = cpuMs([node]);
  execFileSync('redis-benchmark', `${flags} ${line}`.split(' '));
  return (1000 * (cpuMs([node]) - before)) / REQUESTS;
}

async function measureRound(): Promise<Record<string, number>> {
  const xadd = measure(`XADD stream MAXLEN ~ 40000 * ${EVENT}`);
  const setEx = measure(`SET ${WATCHED} ${VALUE} EX 1000`);
  const set = measure(`SET ${UNWATCHED} ${VALUE}`);
  for (const id of FEEDS) {
    const line = `FEED CREATE tenant:${id}:feed PREFIX tenant:${id}:a: VALUES 1kb`;
    const reply = await ask(node.port, line);
    if (reply !== 'OK') throw new Error(reply);
  }
  const unmatched = measure(`SET ${UNWATCHED} ${VALUE}`);
  const matched = measure(`SET ${WATCHED} ${VALUE}`);
  const matchedEx = measure(`SET ${WATCHED} ${VALUE} EX 1000`);
  for (const id of FEEDS) await ask(node.port, `FEED DELETE tenant:${id}:feed`);
  return {
    'SET without feeds, µs': set,
    'XADD without feeds, µs': xadd,
    'unmatched SET, µs': unmatched,
    'matched SET, µs': matched,
    'unmatched SET / SET': unmatched / set,
    'matched SET / (SET + XADD)': matched / (set + xadd),
    'matched SET EX (two events) / (SET EX + XADD)': matchedEx / (setEx + xadd),
  };
}

try {
  const names = Object.keys(await measureRound());
  const rounds: Record<string, number>[] = [];
  while (rounds.length < ROUNDS) rounds.push(await measureRound());
  for (const name of names) {
    const sorted = rounds.map((round) => round[name]!).sort((a, b) => a - b);
    const [least, median, most] = [0, ROUNDS >> 1, ROUNDS - 1].map((at) => sorted[at]!.toFixed(2));
    console.log(`${name}: ${median} (${least} to ${most})`);
  }
} finally {
  await nodes.stop();
}
