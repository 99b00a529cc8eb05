// `npm run tool -- chaos-shards`: slots migrate continuously between two three-node shards while
// members are killed or paused. Writers append numbers to lists. At the end, each list must hold
// the acknowledged numbers once and in order, and each slot must have one owner. Options: --seconds
// N (60), --seed S. Exits with 1 on failure.

import { parseArgs } from 'node:util';
import { Rng } from '../../../../src/store/base/rng.js';
import { Cluster } from '../../../harness/cluster.js';
import { ask, RespClient } from '../../../harness/resp-client.js';
import { eventually, sleep } from '../../../harness/waiting.js';
import { Writer } from './writer.js';

const { values } = parseArgs({
  options: { seconds: { type: 'string', default: '60' }, seed: { type: 'string' } },
});
const seed = Number(values.seed ?? Math.floor(Math.random() * 1e9));
const rng = new Rng(seed);
const WRITERS = 24;
const SETTLE_MS = 60_000;
const SLOTS = 16_384;

console.log(`seed ${seed}`);
const groups = [await Cluster.start(3), await Cluster.start(3)] as const;
const ports = groups.flatMap((group) => group.ports);
const endsAt = performance.now() + Number(values.seconds) * 1000;
const isOver = (): boolean => performance.now() > endsAt;
let moves = 0;
let faults = 0;

/** Sends a command to a running member. Errors are expected, so they are returned. */
async function callShard(group: Cluster, ...words: readonly string[]): Promise<unknown> {
  const running = group.daemons.filter((daemon) => daemon.running);
  const client = await RespClient.connect('127.0.0.1', running[0]!.port, 5000).catch(() => null);
  try {
    return await client?.call(words);
  } catch (error) {
    return error;
  } finally {
    client?.close();
  }
}

async function moveSlots(): Promise<void> {
  while (!isOver()) {
    const from = rng.below(2);
    const first = rng.below(SLOTS);
    const last = Math.min(SLOTS - 1, first + rng.below(SLOTS / 2));
    const owned = await ownedBy(groups[from]!);
    const slots = owned.filter((slot) => slot >= first && slot <= last);
    const text = formatSlots(slots);
    const to = `127.0.0.1:${groups[1 - from]!.ports[0]}`;
    if (
      text !== '' &&
      typeof (await callShard(groups[from]!, 'GROUPS', 'MOVE', text, to)) === 'number'
    ) {
      moves += 1;
    }
    if (rng.below(10) === 0) await callShard(groups[from]!, 'GROUPS', 'CANCEL');
    await sleep(50);
  }
}

async function injectFaults(): Promise<void> {
  while (!isOver()) {
    await sleep(500 + rng.below(2000));
    const daemon = groups[rng.below(2)]!.daemons[rng.below(3)]!;
    faults += 1;
    if (rng.below(3) === 0) {
      daemon.pause();
      await sleep(rng.below(3000));
      daemon.resume();
    } else {
      await daemon.kill();
      await sleep(rng.below(1000));
      await daemon.start();
    }
  }
}

async function ownedBy(group: Cluster): Promise<readonly number[]> {
  const lines = await callShard(group, 'GROUPS', 'LIST');
  if (!Array.isArray(lines)) return [];
  const own = lines.map(String).find((line) => line.includes(' self=yes ')) ?? '';
  const text = / slots=(\S*)/.exec(own)?.[1] ?? '';
  return text === '' ? [] : text.split(',').flatMap(slotsOf);
}

function slotsOf(range: string): number[] {
  const [first = 0, last = first] = range.split('-').map(Number);
  return Array.from({ length: last - first + 1 }, (_, at) => first + at);
}

function formatSlots(slots: readonly number[]): string {
  return slots.length === 0 ? '' : `${slots.join(',')}`;
}

/** True if every slot has one owner and no migration is running. */
async function areSettled(): Promise<boolean> {
  const [a, b] = await Promise.all(groups.map(ownedBy));
  const open = await Promise.all(groups.map((group) => callShard(group, 'GROUPS', 'MOVES')));
  const isQuiet = open.every((lines) => Array.isArray(lines) && lines.length === 0);
  return isQuiet && a!.length + b!.length === SLOTS && new Set([...a!, ...b!]).size === SLOTS;
}

await ask(ports[0]!, `GROUPS ADD 127.0.0.1:${groups[1].ports[0]}`);
const writers = Array.from({ length: WRITERS }, (_, at) => new Writer(`list:${at}`, ports));
await Promise.all([moveSlots(), injectFaults(), ...writers.map((writer) => writer.run(isOver))]);
const problems: string[] = [];
try {
  await eventually('every move ends, and every slot has one owner', areSettled, SETTLE_MS);
  const found = await Promise.all(writers.map((writer) => writer.check()));
  problems.push(...found.filter((problem) => problem !== null));
} catch (error) {
  problems.push((error as Error).message);
}
const sum = (of: (writer: Writer) => number): number => {
  return writers.reduce((total, writer) => total + of(writer), 0);
};
console.log(`${moves} moves, ${faults} faults, ${sum(({ moved }) => moved)} MOVED redirects`);
console.log(
  `${sum(({ acknowledged }) => acknowledged.size)} writes acknowledged, ` +
    `${sum(({ unknown }) => unknown.size)} with an unknown outcome`,
);
const longest = Math.max(...writers.map(({ longestWait }) => longestWait));
console.log(`longest wait of a writer: ${longest.toFixed(0)} ms`);
for (const problem of problems) console.log(`WRONG: ${problem}`);
console.log(problems.length === 0 ? 'nothing is wrong' : `repeat with --seed ${seed}`);
// Killed members log errors.
await Promise.all(groups.map((group) => group.stop(/./)));
process.exit(problems.length === 0 ? 0 : 1);
