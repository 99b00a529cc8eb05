// The commands that a node propagates to Redis replicas.

import { expect, it } from 'vitest';
import type { LogRecord } from '../../../../src/store/base/log-entry.js';
import { dataCommands } from '../../../../src/store/commands/registry.js';
import type { Deletion } from '../../../../src/store/commands/spec.js';
import { Machine } from '../../../../src/store/machine/machine.js';
import { encodeCommand } from '../../../../src/store/resp/request.js';

const NOW = 1_000_000;
const SELF = { node: 'a', incarnation: 1 };

/** Applies each command in its own entry, and returns what the last one propagates. */
function propagated(deletion: Deletion, ...commands: (readonly string[])[]): readonly string[][] {
  const machine = new Machine(SELF, null, dataCommands, 3);
  let effects: string[][] = [];
  machine.setEffectsListener({
    deletionFor: () => deletion,
    changed: (changes) => effects.push(...changes.map(({ args }) => [...args])),
    lost: (why) => expect.unreachable(why),
  });
  for (const [at, command] of commands.entries()) {
    effects = [];
    const run = { ...SELF, firstSeq: at + 1, count: 1, watchIndex: 0, user: 0 };
    const head = { index: at + 1, term: 1, kind: 'batch', time: NOW + at, seed: 1 } as const;
    const record: LogRecord = {
      ...head,
      outOfMemory: false,
      runs: [run],
      payload: encodeCommand(command),
    };
    machine.apply(record, { beforeApply: () => {}, applied: () => {} });
  }
  return effects;
}

function dumpOf(value: string): string {
  const machine = new Machine(SELF, null, dataCommands, 3);
  machine.keyspace.database(0).set('k', value, 'set', 0);
  return String(machine.read(dataCommands.get('dump')!, ['dump', 'k'], 0, NOW, 1, null, NOW));
}

it.each(['DEL', 'UNLINK'] as const)(
  'propagates the removal of an emptied or expired key as %s',
  (deletion) => {
    const add = ['SADD', 's', 'a', 'b', 'c'];
    expect(propagated(deletion, add, ['SPOP', 's', '3'])).toEqual([[deletion, 's']]);
    expect(propagated(deletion, add, ['SPOP', 's', '2'])[0]).toHaveLength(4);
    const past = ['RESTORE', 'k', String(NOW - 1), dumpOf('v'), 'REPLACE', 'ABSTTL'];
    expect(propagated(deletion, ['SET', 'k', 'v'], past)).toEqual([[deletion, 'k']]);
    expect(propagated(deletion, ['SET', 'k', 'v', 'PX', '1'], ['PING'])).toEqual([[deletion, 'k']]);
  },
);

it('propagates SET with an absolute expiry time', () => {
  const at = String(NOW + 500);
  expect(propagated('DEL', ['SET', 'k', 'v', 'PX', '500'])).toEqual([
    ['SET', 'k', 'v', 'PXAT', at],
  ]);
  expect(propagated('DEL', ['set', 'k', 'v', 'pxat', at])).toEqual([['set', 'k', 'v', 'pxat', at]]);
  const past = ['SET', 'k', 'v', 'PXAT', String(NOW - 1)];
  expect(propagated('DEL', ['SET', 'k', 'w'], past)).toEqual([['DEL', 'k']]);
});

it('propagates RESTORE with an absolute expiry time', () => {
  const dump = dumpOf('v');
  const at = String(NOW + 500);
  expect(propagated('DEL', ['RESTORE', 'k', '500', dump])).toEqual([
    ['RESTORE', 'k', at, dump, 'ABSTTL'],
  ]);
  const absolute = ['RESTORE', 'k', at, dump, 'replace', 'absttl'];
  expect(propagated('DEL', absolute)).toEqual([absolute]);
});
