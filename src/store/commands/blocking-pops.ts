// The pops that wait for an element: BLPOP BRPOP BLMPOP BLMOVE BRPOPLPUSH BZPOPMIN BZPOPMAX BZMPOP.

import { NULL_ARRAY, type Reply } from '../resp/reply.js';
import { seconds } from './arguments.js';
import { parsePop } from './collection-arguments.js';
import { asCommand, asPop, asPopFrom, LIST_POPS, SCORE_POPS } from './effects.js';
import { WRONG_TYPE } from './errors.js';
import { admitsMove } from './full-store.js';
import { countedKeys, key, keysFrom } from './key-specifications.js';
import type { KeyWait, KeyWaitFactory } from './key-wait.js';
import {
  LIST_ENDS,
  type ListEnd,
  lmove,
  parseMoveEnds,
  popFirstList,
  popMany,
  rpoplpush,
} from './lists/moves.js';
import { popFirstSortedSet, popMembers, SCORE_ENDS, type ScoreEnd } from './sorted-sets/pops.js';
import { type Args, type Command, type CommandContext, type Run, rowsOf } from './spec.js';
import { editList, editSortedSet } from './typed-lookup.js';
import { elementCount } from './working-memory.js';

// Wait conditions. All commands that block on the same value type share a wait queue.

type WaitSource = Pick<KeyWait, 'queue' | 'supply' | 'isReturnable'>;

function waitSource(queue: string, type: 'list' | 'zset'): WaitSource {
  return {
    isReturnable: true,
    queue,
    supply(name, db, now) {
      const value = db.peek(name, now);
      if (value === undefined) return 0;
      return typeof value === 'object' && value.type === type ? elementCount(value) : WRONG_TYPE;
    },
  };
}

const LIST_SOURCE = waitSource('list', 'list');
const SORTED_SET_SOURCE = waitSource('sorted set', 'zset');

/** `key [key ...] timeout` */
function waitsForAnyKey(supplier: WaitSource): KeyWaitFactory {
  return (args) => {
    const name = args[0]!;
    const timeout = args.at(-1)!;
    return {
      ...supplier,
      keys: args.slice(1, -1),
      timeout: seconds(timeout),
      retry: (ready) => [name, ...ready, timeout],
    };
  };
}

/** `timeout numkeys key [key ...] end [COUNT count]` */
function waitsForMultiPop<End extends string>(
  supplier: WaitSource,
  ends: readonly End[],
): KeyWaitFactory {
  return (args) => {
    const { keys } = parsePop(args, 2, ends);
    const rest = args.slice(3 + keys.length);
    return {
      ...supplier,
      keys,
      timeout: seconds(args[1]!),
      retry: (ready) => [args[0]!, args[1]!, String(ready.length), ...ready, ...rest],
    };
  };
}

/** `source destination [end end] timeout` */
const waitsForSource: KeyWaitFactory = (args) => {
  if (args.length > 4) parseMoveEnds(args);
  return {
    ...LIST_SOURCE,
    keys: [args[1]!],
    timeout: seconds(args.at(-1)!),
    retry: () => args,
  };
};

// Each function below makes one non-blocking attempt.

function popList(end: ListEnd): Run {
  return (context, args) => {
    seconds(args.at(-1)!);
    for (const name of args.slice(1, -1)) {
      const list = editList(context, name);
      if (list !== undefined) return [name, ...popMany(context, name, list, { end, count: 1 })];
    }
    return NULL_ARRAY;
  };
}

function popSortedSet(end: ScoreEnd): Run {
  return (context, args) => {
    seconds(args.at(-1)!);
    for (const name of args.slice(1, -1)) {
      const found = editSortedSet(context, name);
      if (found !== undefined)
        return [name, ...popMembers(context, name, found, { end, count: 1 })];
    }
    return NULL_ARRAY;
  };
}

function blmpop(context: CommandContext, args: Args): Reply {
  const request = parsePop(args, 2, LIST_ENDS);
  seconds(args[1]!);
  return popFirstList(context, request);
}

function bzmpop(context: CommandContext, args: Args): Reply {
  const request = parsePop(args, 2, SCORE_ENDS);
  seconds(args[1]!);
  return popFirstSortedSet(context, request);
}

function blmove(context: CommandContext, args: Args): Reply {
  parseMoveEnds(args);
  seconds(args[5]!);
  return lmove(context, args);
}

function brpoplpush(context: CommandContext, args: Args): Reply {
  seconds(args[3]!);
  return rpoplpush(context, args);
}

const listRow = rowsOf('list');
const sortedSetRow = rowsOf('sorted-set');

const POP_KEY_SPECS = [keysFrom(1, 'RW access delete', { lastKey: -2 })];
const MULTI_POP_KEY_SPECS = [countedKeys(2, 'RW access delete')];
const MOVE_KEY_SPECS = [key(1, 'RW access delete'), key(2, 'RW insert')];

export const blockingPopCommands: readonly Command[] = [
  listRow('blpop', -3, ['write', 'blocking'], popList('left'), {
    keys: POP_KEY_SPECS,
    waits: waitsForAnyKey(LIST_SOURCE),
    effects: asPop('LPOP'),
    docs: ['2.0.0', 'O(N) for N keys', 'Pops from the head of a list, or waits for an element.'],
  }),
  listRow('brpop', -3, ['write', 'blocking'], popList('right'), {
    keys: POP_KEY_SPECS,
    waits: waitsForAnyKey(LIST_SOURCE),
    effects: asPop('RPOP'),
    docs: ['2.0.0', 'O(N) for N keys', 'Pops from the tail of a list, or waits for an element.'],
  }),
  listRow('blmpop', -5, ['write', 'blocking'], blmpop, {
    keys: MULTI_POP_KEY_SPECS,
    waits: waitsForMultiPop(LIST_SOURCE, LIST_ENDS),
    effects: asPopFrom(2, LIST_POPS),
    docs: ['7.0.0', 'O(N+M) for N keys and M elements', 'LMPOP, or waits for an element.'],
  }),
  listRow('blmove', 6, ['write', 'denyoom', 'blocking'], blmove, {
    keys: MOVE_KEY_SPECS,
    consumes: admitsMove,
    waits: waitsForSource,
    effects: asCommand('LMOVE', 1, -1),
    docs: ['6.2.0', 'O(1)', 'LMOVE, or waits for an element.'],
  }),
  listRow('brpoplpush', 4, ['write', 'denyoom', 'blocking'], brpoplpush, {
    keys: MOVE_KEY_SPECS,
    consumes: admitsMove,
    waits: waitsForSource,
    effects: asCommand('RPOPLPUSH', 1, -1),
    docs: ['2.2.0', 'O(1)', 'RPOPLPUSH, or waits for an element.'],
  }),
  sortedSetRow('bzpopmin', -3, ['write', 'fast', 'blocking'], popSortedSet('min'), {
    keys: POP_KEY_SPECS,
    waits: waitsForAnyKey(SORTED_SET_SOURCE),
    effects: asPop('ZPOPMIN'),
    docs: ['5.0.0', 'O(log(N))', 'Pops the member with the lowest score, or waits for one.'],
  }),
  sortedSetRow('bzpopmax', -3, ['write', 'fast', 'blocking'], popSortedSet('max'), {
    keys: POP_KEY_SPECS,
    waits: waitsForAnyKey(SORTED_SET_SOURCE),
    effects: asPop('ZPOPMAX'),
    docs: ['5.0.0', 'O(log(N))', 'Pops the member with the highest score, or waits for one.'],
  }),
  sortedSetRow('bzmpop', -5, ['write', 'blocking'], bzmpop, {
    keys: MULTI_POP_KEY_SPECS,
    waits: waitsForMultiPop(SORTED_SET_SOURCE, SCORE_ENDS),
    effects: asPopFrom(2, SCORE_POPS),
    docs: ['7.0.0', 'O(K)+O(M*log(N)) for K keys and M members', 'ZMPOP, or waits for a member.'],
  }),
];
