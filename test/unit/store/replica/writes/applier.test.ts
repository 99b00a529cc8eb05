// The applier holds back entries while a snapshot's old values fill the memory.

import { expect, it } from 'vitest';
import { Applier, type ApplierDeps } from '../../../../../src/store/replica/writes/applier.js';
import { LoneMachine } from '../../../../harness/lone-machine.js';

const MB = 2 ** 20;
const KEYS = 100;

it('stops when the old values exceed the capacity, and resumes after the snapshot', () => {
  const member = new LoneMachine();
  const { machine } = member;
  const writeNext = () => member.write('SETRANGE', `k${machine.appliedIndex % KEYS}`, `${MB}`, 'x');
  for (let i = 0; i < KEYS; i++) writeNext();
  const core = {
    commitIndex: 2 * KEYS,
    entriesFrom: (first: number) =>
      Array.from({ length: 2 * KEYS + 1 - first }, (_, i) => ({ index: first + i })),
    applied: () => {},
  };
  const applier = new Applier({
    core,
    machine,
    entries: { apply: writeNext },
    thrift: { noteApplyTime: () => {} },
    sink: { beforeApply: () => {}, applied: () => {} },
    clock: { monotonic: () => 0 },
  } as unknown as ApplierDeps);
  applier.capacity = KEYS * MB;
  const finishSnapshot = member.beginSnapshot();
  expect([applier.run(), applier.run()]).toEqual([false, false]);
  expect(Math.floor(machine.keyspace.observer!.savedBytes / MB)).toBe(64);
  finishSnapshot();
  expect([applier.run(), machine.appliedIndex]).toEqual([true, 2 * KEYS]);
});
