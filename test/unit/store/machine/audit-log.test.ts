// The audit log while a cluster is upgraded: a key below feature level 3, and a part of the state
// from then on. Members of the version before must be able to load what is written below the level.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeEach, expect, it } from 'vitest';
import { AUDIT_DATABASE, AuditLog, auditCommand } from '../../../../src/store/machine/audit-log.js';
import { LoneMachine } from '../../../harness/lone-machine.js';

/** What a snapshot of the version before has besides the keys. */
const FORMER = ['level', 'settings', 'users', 'origins', 'touches', 'scripts'];

const directory = mkdtempSync(join(tmpdir(), 'helios-audit-'));
afterAll(() => rmSync(directory, { recursive: true }));

let member: LoneMachine;
beforeEach(() => {
  member = new LoneMachine();
});

const add = (action: string): unknown =>
  member.writeOwn(AUDIT_DATABASE, ...auditCommand(['node', 'node-1', 'action', action]));
const isKey = (): boolean => member.machine.keyspace.database(AUDIT_DATABASE).size > 0;
const actions = (): string[] =>
  member.machine.audit.newest(10, null).map(({ items }) => items.at(-1)!);
const fields = (): string[] => Object.keys(member.machine.dumpState().parts);

it('moves from its key into the state when the last member is upgraded', async () => {
  member.raise(2);
  add('first');
  add('second');
  expect([isKey(), actions()]).toEqual([true, ['second', 'first']]);
  expect(fields()).toEqual(FORMER.map((name) => `helios-part-${name}`));
  const former = member.machine.dumpState();

  // Whoever wrote an entry in the future would be the last one for ever.
  member.writeOwn(AUDIT_DATABASE, 'XADD', 'helios:audit', '9999999999999-1', 'action', 'forged');
  const ids = member.machine.audit.newest(10, null).map(({ id }) => id);
  member.raise(3);
  expect([isKey(), actions()]).toEqual([false, ['second', 'first']]);
  expect(member.machine.audit.newest(10, null).map(({ id }) => id)).toEqual(ids.slice(1));

  add('on its way since before');
  member.write('FLUSHALL');
  member.write('XADD', 'helios:audit', '*', 'action', 'of a user');
  expect([isKey(), actions()[0], actions().length]).toEqual([false, 'on its way since before', 3]);
  // Members of the version before pass over this field, and name the level.
  expect(fields()).toEqual([
    ...FORMER.map((name) => `helios-part-${name}`),
    'helios-level-3-functions',
    'helios-level-3-audit',
    'helios-level-3-import',
    'helios-level-3-slots',
  ]);

  const before = JSON.stringify(member.machine.dumpState());
  await member.reload(join(directory, 'snapshot.rdb'));
  expect(JSON.stringify(member.machine.dumpState())).toBe(before);
  expect(actions()).toHaveLength(3);
  member.machine.loadState(former);
  expect(actions()).toEqual([]);
});

it('has a limit in entries and in bytes', () => {
  const { keyspace } = member.machine;
  const log = new AuditLog(keyspace);
  log.setLevel(3, 0);
  for (let i = 0; i < 10_050; i++) log.add(auditCommand(['action', String(i)]), 5);
  const entries = log.newest(20_000, null);
  expect([entries.length, entries.at(-1)!.items[1], entries[0]!.id]).toEqual([
    10_000,
    '50',
    { ms: 5, seq: 10_049 },
  ]);
  for (let i = 0; i < 500; i++) log.add(auditCommand(['action', 'x'.repeat(30_000)]), 5);
  expect(JSON.stringify(log.dump()).length).toBeLessThan(4.5 * 1024 * 1024);
  log.add(auditCommand(['action', 'x'.repeat(40_000)]), 6);
  expect(log.newest(1, null)[0]!.id).toEqual({ ms: 5, seq: 10_549 });
});
