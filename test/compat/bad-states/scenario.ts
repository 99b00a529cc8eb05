// Draws what a client sends, a bad state of the server, and the moments at which the state begins
// and ends, and at which the client leaves.

import { Rng } from '../../../src/store/base/rng.js';
import type { Command } from '../../harness/resp-client.js';

/** An import or a lost permission covers the keys with this prefix. The others begin with `b:`. */
export const PREFIX = 'a:';

const STATES = [
  'healthy',
  'writes paused',
  'all paused',
  'full',
  'prefix imported',
  'database imported',
  'writes forbidden',
  'prefix forbidden',
  'user deleted',
] as const;
export type BadState = (typeof STATES)[number];

const DEPARTURES = ['hangs up', 'resets', 'half-closes', 'is killed'] as const;
export type Departure = (typeof DEPARTURES)[number];

export interface Request {
  readonly args: Command;
  /** The keys that it writes. For EXEC, those of the whole transaction. */
  readonly writes: readonly string[];
  /** The commands that a script or EXEC runs. */
  readonly inner?: readonly Request[];
  /** True between MULTI and EXEC. */
  readonly isQueued?: boolean;
}

export type Step =
  /** With `leaves`, the client leaves without waiting for the replies. */
  | { readonly kind: 'send'; readonly requests: readonly Request[]; readonly leaves?: Departure }
  /** Another client writes, which wakes a blocking call or touches a watched key. */
  | { readonly kind: 'other'; readonly request: Request }
  | { readonly kind: 'begin' | 'end' }
  | { readonly kind: 'leave'; readonly how: Departure };

export interface Scenario {
  readonly state: BadState;
  readonly steps: readonly Step[];
}

export function isPause(state: BadState): boolean {
  return state === 'writes paused' || state === 'all paused';
}

export function isImport(state: BadState): boolean {
  return state === 'prefix imported' || state === 'database imported';
}

/** Whether the request writes a key that is imported in this state. */
export function isImported(state: BadState, { writes }: Request): boolean {
  if (state === 'database imported') return writes.length > 0;
  return state === 'prefix imported' && writes.some((key) => key.startsWith(PREFIX));
}

/** The data at the start, and of an import. The lists `empty` have no element. */
export function initialData(prefix: string): Command[] {
  return [
    ['SET', `${prefix}count`, '1'],
    ['RPUSH', `${prefix}list`, 'x', 'y'],
    ['HSET', `${prefix}hash`, 'f', '1'],
    ['ZADD', `${prefix}scores`, '1', 'x'],
    ['XADD', `${prefix}stream`, '1-1', 'f', 'v'],
    ['XGROUP', 'CREATE', `${prefix}stream`, 'g', '0'],
  ];
}

/** A request whose first `keyCount` arguments are the keys that it writes. */
function write(keyCount: number, ...args: string[]): Request {
  return { args, writes: args.slice(1, 1 + keyCount) };
}

function read(...args: string[]): Request {
  return { args, writes: [] };
}

class Dice {
  readonly #rng: Rng;
  #serial = 0;

  constructor(seed: number) {
    this.#rng = new Rng(seed);
  }

  between(min: number, max: number): number {
    return min + this.#rng.below(max - min + 1);
  }

  chance(share: number): boolean {
    return this.#rng.float() < share;
  }

  pick<T>(choices: readonly T[]): T {
    return choices[this.#rng.below(choices.length)]!;
  }

  several<T>(max: number, draw: () => T): T[] {
    return Array.from({ length: this.between(1, max) }, draw);
  }

  key(...names: string[]): string {
    return this.pick([PREFIX, 'b:']) + this.pick(names);
  }

  /** Each value is new, so that the data shows a lost or repeated write. */
  value(): string {
    return String(++this.#serial);
  }
}

function drawPush(dice: Dice): Request {
  return write(1, 'RPUSH', dice.key('list', 'empty'), dice.value());
}

function drawCommand(dice: Dice): Request {
  const list = (): string => dice.key('list', 'empty');
  return dice.pick([
    () => write(1, 'INCRBY', dice.key('count'), '10'),
    () => drawPush(dice),
    () => write(1, 'SET', dice.key('count', 'new'), dice.value(), ...dice.pick([[], ['NX']])),
    () => write(1, 'HINCRBY', dice.key('hash'), 'f', '1'),
    () => write(1, 'ZADD', dice.key('scores'), '2', dice.value()),
    () => write(1, 'XADD', dice.key('stream'), '1-*', 'f', dice.value()),
    () => write(2, 'DEL', dice.key('count', 'list'), dice.key('hash', 'new')),
    () => write(1, 'LPOP', list()),
    () => write(2, 'LMOVE', list(), list(), 'LEFT', 'RIGHT'),
    () => write(1, 'SET', dice.key('count'), '1', 'EX', '3600'),
    () => read('GET', dice.key('count')),
    () => read('LRANGE', list(), '0', '-1'),
  ])();
}

function drawBlockingCall(dice: Dice): Request {
  const list = (): string => dice.key('list', 'empty', 'empty');
  const stream = dice.key('stream');
  const group = ['XREADGROUP', 'GROUP', 'g', 'c', 'BLOCK', '0', 'STREAMS', stream, '>'];
  return dice.pick([
    () => write(1, 'BLPOP', list(), '0'),
    () => write(2, 'BLMOVE', list(), list(), 'LEFT', 'RIGHT', '0'),
    () => write(1, 'BZPOPMIN', dice.key('scores'), '0'),
    () => ({ args: group, writes: [stream] }),
    () => read('XREAD', 'BLOCK', '0', 'STREAMS', stream, '1-1'),
  ])();
}

function drawScript(dice: Dice): Request {
  const inner = dice.several(3, () => drawCommand(dice));
  const writes = inner.flatMap((each) => each.writes);
  const call = dice.pick(['call', 'call', 'call', 'pcall']);
  const calls = inner.map(({ args }) => `redis.${call}('${args.join("','")}')`);
  const flags = writes.length === 0 ? 'flags=no-writes' : dice.pick(['', 'flags=allow-oom']);
  const shebang = dice.chance(0.25) ? `#!lua ${flags}\n` : '';
  return { args: ['EVAL', `${shebang}return {${calls.join(', ')}}`, '0'], writes, inner };
}

function drawTransaction(dice: Dice): Request[] {
  const draws = [drawCommand, drawCommand, drawCommand, drawScript, drawBlockingCall];
  const inner = dice.several(3, () => ({ ...dice.pick(draws)(dice), isQueued: true }));
  const watch = dice.chance(0.25) ? [read('WATCH', dice.key('list', 'count'))] : [];
  const exec = { args: ['EXEC'], writes: inner.flatMap(({ writes }) => writes), inner };
  return [...watch, read('MULTI'), ...inner, dice.chance(0.95) ? exec : read('DISCARD')];
}

function drawRequests(dice: Dice): Request[] {
  return dice.pick([
    () => [drawCommand(dice)],
    () => [drawCommand(dice)],
    () => [drawScript(dice)],
    () => [drawBlockingCall(dice)],
    () => drawTransaction(dice),
    () => drawTransaction(dice),
    () => [dice.pick([read('PING'), read('CLIENT', 'GETNAME'), read('SELECT', '0')])],
  ])();
}

/** Inserts `step` at a random place from `first` on, and returns that place. */
function insert(dice: Dice, steps: Step[], step: Step, first = 0): number {
  const at = dice.between(first, steps.length);
  steps.splice(at, 0, step);
  return at;
}

export function drawScenario(seed: number): Scenario {
  const dice = new Dice(seed);
  const state = dice.pick([...STATES, ...STATES.filter((each) => isPause(each) || isImport(each))]);
  const requests = dice.several(5, () => drawRequests(dice)).flat();
  // Valkey's stand-in for an import changes its role between two commands.
  const pipelineMax = isImport(state) ? 1 : dice.pick([1, 3, 20]);
  const steps: Step[] = [];
  while (requests.length > 0) {
    steps.push({ kind: 'send', requests: requests.splice(0, dice.between(1, pipelineMax)) });
  }
  for (const request of dice.several(3, () => drawPush(dice))) {
    insert(dice, steps, { kind: 'other', request });
  }
  const begin = dice.between(0, steps.length >> 1);
  steps.splice(begin, 0, { kind: 'begin' });
  if (dice.chance(isPause(state) ? 0.8 : 0.4)) drawDeparture(dice, steps, begin);
  insert(dice, steps, { kind: 'end' }, dice.chance(0.6) ? steps.length : begin + 1);
  return { state, steps };
}

function drawDeparture(dice: Dice, steps: Step[], begin: number): void {
  const how = dice.pick(DEPARTURES);
  const at = dice.between(begin + 1, steps.length);
  const before = steps[at - 1]!;
  // A reset or a kill would race with the commands.
  const mayLeaveAtOnce = before.kind === 'send' && (how === 'hangs up' || how === 'half-closes');
  if (mayLeaveAtOnce && dice.chance(0.7)) steps[at - 1] = { ...before, leaves: how };
  else steps.splice(at, 0, { kind: 'leave', how });
}

export function describeStep(step: Step): string {
  const show = ({ args }: Request): string => args.join(' ').replace('\n', ' ');
  switch (step.kind) {
    case 'send':
      return step.requests.map(show).join('; ') + (step.leaves ? `, and ${step.leaves}` : '');
    case 'other':
      return `another client: ${show(step.request)}`;
    case 'leave':
      return `the client ${step.how}`;
    default:
      return `the state ${step.kind}s`;
  }
}
