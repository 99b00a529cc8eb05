// The audit log during a rolling upgrade: a key below feature level 3, and a state part from then
// on. Older members must be able to load snapshots written below level 3.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeEach, expect, it } from 'vitest';
import { AUDIT_DATABASE, AuditLog, auditCommand } from '../../../../src/store/machine/audit-log.js';
import { LoneMachine } from '../../../harness/lone-machine.js';

/** The state parts in a level 2 snapshot. */
const LEGACY_PARTS = ['level', 'settings', 'users', 'origins', 'touches', 'scripts'];

const directory = mkdtempSync(join(tmpdir(), 'helios-audit-'));
afterAll(() => rmSync(directory, { recursive: true }));

let member: LoneMachine;
beforeEach(() => {
  member = new LoneMachine();
});

const add = (action: string): unknown =>
  member.writeOwn(AUDIT_DATABASE, ...auditCommand(['node', 'node-1', 'action', action]));
const isStoredAsKey = (): boolean => member.machine.keyspace.database(AUDIT_DATABASE).size > 0;
const actions = (): string[] =>
  member.machine.audit.newest(10, null).map(({ items }) => items.at(-1)!);
const statePartNames = (): string[] => Object.keys(member.machine.dumpState().parts);

it('the audit log moves from a key into the replicated state at feature level 3', async () => {
  member.raise(2);
  add('first');
  add('second');
  expect([isStoredAsKey(), actions()]).toEqual([true, ['second', 'first']]);
  expect(statePartNames()).toEqual(LEGACY_PARTS.map((name) => `helios-part-${name}`));
  const legacyState = member.machine.dumpState();

  // An entry with a future id would otherwise stay the newest forever.
  member.writeOwn(AUDIT_DATABASE, 'XADD', 'helios:audit', '9999999999999-1', 'action', 'forged');
  const ids = member.machine.audit.newest(10, null).map(({ id }) => id);
  member.raise(3);
  expect([isStoredAsKey(), actions()]).toEqual([false, ['second', 'first']]);
  expect(member.machine.audit.newest(10, null).map(({ id }) => id)).toEqual(ids.slice(1));

  add('on its way since before');
  member.write('FLUSHALL');
  member.write('XADD', 'helios:audit', '*', 'action', 'of a user');
  expect([isStoredAsKey(), actions()[0], actions().length]).toEqual([
    false,
    'on its way since before',
    3,
  ]);
  // Older members skip this field and report the unsupported level.
  expect(statePartNames()).toEqual([
    ...LEGACY_PARTS.map((name) => `helios-part-${name}`),
    'helios-level-3-functions',
    'helios-level-3-audit',
    'helios-level-3-import',
    'helios-level-3-slots',
  ]);

  const before = JSON.stringify(member.machine.dumpState());
  await member.reload(join(directory, 'snapshot.rdb'));
  expect(JSON.stringify(member.machine.dumpState())).toBe(before);
  expect(actions()).toHaveLength(3);
  member.machine.loadState(legacyState);
  expect(actions()).toEqual([]);
});

it('the audit log is bounded by entry count and by bytes', () => {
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
