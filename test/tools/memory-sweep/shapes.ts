// The data of the memory sweep: for each type, one huge value `k` or many small ones `k0`, `k1`,
// ...

import type { Command } from '../../harness/resp-client.js';

/** Returns the commands of one step. The sweep adds steps until the store is full enough. */
type FillStep = (step: number) => Command[];

/** Small enough for the packed encodings. */
const ELEMENTS_PER_STEP = 100;

export function memberName(number: number): string {
  return `member:${number}`;
}

function numbersOf(step: number): number[] {
  return Array.from({ length: ELEMENTS_PER_STEP }, (_, i) => ELEMENTS_PER_STEP * step + i);
}

function huge(command: string, element: (number: number) => string[]): FillStep {
  return (step) => [[command, 'k', ...numbersOf(step).flatMap(element)]];
}

function many(command: string, element: (number: number) => string[]): FillStep {
  return (step) => [[command, `k${step}`, ...numbersOf(step).flatMap(element)]];
}

function entries(key: string, step: number): Command[] {
  return numbersOf(step).map((n) => [
    'XADD',
    key,
    `${n + 1}-0`,
    'f',
    memberName(n).padEnd(100, 'x'),
  ]);
}

function createGroup(key: string, name: string): Command {
  return ['XGROUP', 'CREATE', key, name, '0', 'MKSTREAM'];
}

export const SHAPES = {
  string: () => [['APPEND', 'k', 'x'.repeat(20_000)]],
  strings: (step) => [['SET', `k${step}`, String(step).padEnd(11_000, 'x')]],
  keys: (step) => [['MSET', ...numbersOf(step).flatMap((n) => [`k${n}`, '1'])]],
  list: huge('RPUSH', (n) => [String(1e9 + ((n * 7919) % 10_000_019))]),
  lists: many('RPUSH', (n) => [memberName(n)]),
  set: huge('SADD', (n) => [memberName(n)]),
  sets: many('SADD', (n) => [memberName(n)]),
  hash: huge('HSET', (n) => [memberName(n), n === 0 ? 'x'.repeat(4000) : String(n)]),
  zset: huge('ZADD', (n) => ['1', memberName(n)]),
  zsets: many('ZADD', (n) => [`${n % 100}.5`, memberName(n)]),
  geo: huge('GEOADD', (n) => [String((n % 1999) / 2000), String(n / 3e6), memberName(n)]),
  // The group `fresh` has read nothing, and all entries are pending in the group `busy`.
  stream: (step) => [
    ...(step === 0 ? [createGroup('k', 'fresh'), createGroup('k', 'busy')] : []),
    ...entries('k', step),
    ['XREADGROUP', 'GROUP', 'busy', 'ann', 'STREAMS', 'k', '>'],
  ],
  streams: (step) => [createGroup(`k${step}`, 'fresh'), ...entries(`k${step}`, step)],
  sketches: (step) => [
    ['PFADD', `k${step}`, memberName(step)],
    ['PFDEBUG', 'TODENSE', `k${step}`],
  ],
} satisfies Record<string, FillStep>;

export type ShapeName = keyof typeof SHAPES;
