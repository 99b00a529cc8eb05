// Slot migration between two shards at the log level: what each phase allows, and how late,
// duplicate or reordered messages are handled.

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, describe, expect, it } from 'vitest';
import { keySlot } from '../../../../../src/base/protocol/key-slot.js';
import { keyPositions } from '../../../../../src/store/commands/key-specifications.js';
import { SLOTS_COMMAND } from '../../../../../src/store/machine/sharding/slots.js';
import { ErrorReply, OK } from '../../../../../src/store/resp/reply.js';
import { allCommands } from '../../../../../src/store/server/commands/registry.js';
import { migrationParts } from '../../../../../src/store/storage/rdb/migrated-value.js';
import { LoneMachine } from '../../../../harness/lone-machine.js';
import { temporaryDirectory } from '../../../../harness/temporary-directory.js';

const SLOT = String(keySlot('k'));
const shardInfo = (id: string, port: number): object => {
  return { id, members: [{ id: 'node-1', host: '10.0.0.1', port, tlsPort: 0, peerPort: 7000 }] };
};

let source: LoneMachine;
let target: LoneMachine;

const applyStep = (group: LoneMachine, change: string, ...args: string[]): unknown =>
  group.writeOwn(0, SLOTS_COMMAND, change, ...args);
const errorTextOf = (reply: unknown): string =>
  reply instanceof ErrorReply ? reply.text : 'no error';

/** A source key's value, serialized for a migration chunk. */
function serializedValue(key: string): string {
  const value = source.machine.keyspace.database(0).peek(key, source.time)!;
  return migrationParts(value, 0).next().value!;
}

/** Copies the key, freezes the slot, and has the target confirm that the copy is complete. */
function copyAndFreeze(number: string, key = 'k'): void {
  expect(applyStep(target, 'begin', number, 'A', SLOT)).toBe(OK);
  expect(applyStep(target, 'piece', number, 'A', '0', '0', key, '0', serializedValue(key))).toBe(
    OK,
  );
  expect(applyStep(source, 'freeze', number)).toBe(OK);
  expect(applyStep(target, 'complete', number, 'A', '1')).toBe(OK);
}

beforeEach(() => {
  source = new LoneMachine();
  target = new LoneMachine();
  for (const group of [source, target]) group.raise(3);
  source.write('SET', 'k', 'v');
  applyStep(source, 'found', 'A', 'secret');
  applyStep(source, 'group', JSON.stringify(shardInfo('B', 2)));
  const { map } = source.machine.slots;
  const invitation = {
    self: 'B',
    secret: 'secret',
    groups: [shardInfo('A', 1)],
    owned: map!.dump(),
  };
  expect(applyStep(target, 'join', JSON.stringify(invitation))).toBe(OK);
  expect(applyStep(source, 'move', 'B', SLOT)).toBe(1);
});

it('migrates a slot with its keys, and never has two owners', () => {
  const moved = `MOVED ${SLOT} 10.0.0.1:`;
  expect(source.write('APPEND', 'k', '2')).toBe(2);
  expect(errorTextOf(target.read('GET', 'k'))).toBe(`${moved}1`);
  copyAndFreeze('1');
  expect(source.read('GET', 'k')).toBe('v2');
  expect(errorTextOf(source.write('SET', 'k', 'lost'))).toMatch(/^TRYAGAIN /);
  expect(errorTextOf(source.write('FLUSHALL'))).toMatch(/^TRYAGAIN /);
  expect(errorTextOf(target.write('FLUSHALL'))).toMatch(/^TRYAGAIN /);
  expect([target.read('KEYS', '*'), errorTextOf(target.write('SET', 'k', 'x'))]).toMatchObject([
    expect.anything(),
    `${moved}1`,
  ]);

  expect(applyStep(source, 'give', '1')).toBe(OK);
  expect([source.read('GET', 'k'), source.write('SET', 'k', 'x')].map(errorTextOf)).toEqual([
    `${moved}2`,
    `${moved}2`,
  ]);
  // The target has not learned of the handover yet.
  expect(errorTextOf(target.read('GET', 'k'))).toBe(`${moved}1`);
  expect(applyStep(target, 'take', '1', 'A', '2', SLOT)).toBe(OK);
  expect(applyStep(target, 'take', '1', 'A', '2', SLOT)).toBe(OK);
  expect(target.read('GET', 'k')).toBe('v2');
  expect(target.write('SET', 'k', 'new')).toBe(OK);
  expect(source.machine.keyspace.size).toBe(1);
  expect(source.read('RANDOMKEY')).toBe(null);
});

describe('a script', () => {
  const SET = "return redis.call('set', ARGV[1], 'new')";
  const set = (key: string, ...declared: string[]): string =>
    errorTextOf(source.write('EVAL', SET, String(declared.length), ...declared, key));

  it("may use only this shard's keys, declared or not, regardless of earlier scripts", () => {
    expect(set('{k}b', '{k}a', '{k}c')).toBe('no error');
    copyAndFreeze('1');
    expect(set('{k}b')).toMatch(/^TRYAGAIN /);
    expect(set('{j}a', '{k}a', '{k}c')).toMatch(/^TRYAGAIN /);
    expect(source.read('EVAL_RO', "return redis.call('get', '{k}b')", '1', '{k}b')).toBe('new');
    applyStep(source, 'give', '1');
    expect(set('{k}b')).toMatch(/non local key/);
    expect(set('{k}b', '{j}a', '{l}a')).toMatch(/non local key/);
    expect(set('{j}a', '{j}a', '{k}a', '{l}a')).toMatch(/^MOVED /);
    expect(source.read('EXISTS', '{j}a')).toBe(0);
    expect(set('{l}a', '{j}a', '{j}c')).toBe('no error');
  });

  it.each([
    "redis.call('incr', KEYS[1]) redis.call('set', 'k', 'x')",
    "local failure = redis.pcall('set', 'k', 'x') redis.call('incr', KEYS[1]) return failure",
  ])('gets a non-retryable error once it has written: %s', (script) => {
    copyAndFreeze('1');
    expect(errorTextOf(source.write('EVAL', script, '1', 'count'))).toMatch(
      /^ERR .*migrating slot/,
    );
    expect([source.read('GET', 'count'), source.read('GET', 'k')]).toEqual(['1', 'v']);
  });

  it('finds the key of a single-key command where COMMAND GETKEYS does', () => {
    const single = allCommands.firstWords
      .flatMap((command) => [command, ...allCommands.childrenOf(command)])
      .filter(({ onlyKeyAt }) => onlyKeyAt > 0);
    expect(single.length).toBeGreaterThan(100);
    for (const { name, keys, onlyKeyAt, changesCommon } of single) {
      const found = keyPositions(keys, new Array<string>(9).fill('1'));
      expect([found, changesCommon], name).toEqual([[onlyKeyAt], false]);
    }
  });
});

describe('a slot migration', () => {
  it('can be cancelled by the source alone before the handover', () => {
    copyAndFreeze('1');
    expect(applyStep(source, 'cancel', '1')).toBe(OK);
    expect(source.write('SET', 'k', 'mine')).toBe(OK);
    expect(errorTextOf(applyStep(source, 'give', '1'))).toMatch(/^GONE /);
    expect(source.read('GET', 'k')).toBe('mine');
  });

  it('can be abandoned by the target until the copy is complete', () => {
    applyStep(target, 'begin', '1', 'A', SLOT);
    expect(applyStep(target, 'abandon', '1', 'A')).toBe(OK);
    applyStep(target, 'deleted', SLOT);
    applyStep(source, 'renew', '1');
    copyAndFreeze('2');
    expect(errorTextOf(applyStep(target, 'abandon', '2', 'A'))).toMatch(
      /only the other group knows/,
    );
  });

  it('keeps no data from the previous attempt when restarted', () => {
    copyAndFreeze('1');
    expect(applyStep(source, 'renew', '1')).toBe(2);
    expect(source.write('DEL', 'k')).toBe(1);
    expect(errorTextOf(applyStep(source, 'give', '1'))).toMatch(/^GONE /);
    // The target stays busy until the stale key is deleted.
    expect(errorTextOf(applyStep(target, 'begin', '2', 'A', SLOT))).toMatch(/^BUSY /);
    applyStep(target, 'delete', '0', 'k');
    applyStep(target, 'deleted', SLOT);
    expect(applyStep(target, 'begin', '2', 'A', SLOT)).toBe(OK);
    expect(errorTextOf(applyStep(target, 'begin', '1', 'A', SLOT))).toMatch(/^GONE /);
    expect(errorTextOf(applyStep(target, 'complete', '1', 'A', '1'))).toMatch(/^GONE /);
    applyStep(target, 'complete', '2', 'A', '0');
    applyStep(source, 'freeze', '2');
    applyStep(source, 'give', '2');
    applyStep(target, 'take', '2', 'A', '2', SLOT);
    expect(target.read('GET', 'k')).toBe(null);
  });

  it('accepts chunks only in sequence', () => {
    const [one, two] = ['1', '2'].map((value) => {
      source.write('SET', 'k', value);
      return ['0', 'k', '0', serializedValue('k')];
    });
    applyStep(target, 'begin', '1', 'A', SLOT);
    expect(errorTextOf(applyStep(target, 'piece', '1', 'A', '1', ...two!))).toMatch(/^GONE /);
    expect(applyStep(target, 'piece', '1', 'A', '0', ...one!)).toBe(OK);
    expect(applyStep(target, 'piece', '1', 'A', '1', ...two!)).toBe(OK);
    // A retransmission after a lost reply.
    expect(applyStep(target, 'piece', '1', 'A', '1', ...one!)).toBe(OK);
    expect(errorTextOf(applyStep(target, 'piece', '1', 'A', '0', ...one!))).toMatch(/^GONE /);
    expect(errorTextOf(applyStep(target, 'complete', '1', 'A', '1'))).toMatch(/^GONE /);
    applyStep(target, 'complete', '1', 'A', '2');
    applyStep(target, 'take', '1', 'A', '2', SLOT);
    expect(target.read('GET', 'k')).toBe('2');
  });

  it('survives a snapshot on both sides', async () => {
    copyAndFreeze('1');
    const directory = temporaryDirectory();
    for (const group of [source, target]) await group.reload(join(directory, 'dump.rdb'));
    rmSync(directory, { recursive: true });
    expect(errorTextOf(source.write('SET', 'k', 'lost'))).toMatch(/^TRYAGAIN /);
    expect(applyStep(source, 'give', '1')).toBe(OK);
    expect(source.machine.slots.fateOf(1)).toBe('given 2');
    expect(applyStep(target, 'take', '1', 'A', '2', SLOT)).toBe(OK);
    expect(target.read('GET', 'k')).toBe('v');
  });
});

it('handing over a slot invalidates WATCH and client-side caches', () => {
  const before = source.machine.appliedIndex;
  const invalidatedDatabases: number[] = [];
  const databaseChanged = (db: number): void => void invalidatedDatabases.push(db);
  source.machine.keyspace.addListener({ keyChanged: () => {}, databaseChanged });
  copyAndFreeze('1');
  applyStep(source, 'give', '1');
  expect(source.machine.keyspace.touches.admit(0, ['k'], before, before + 4)).toBe(false);
  expect(invalidatedDatabases).toHaveLength(16);
});

it('a shard gives up slots claimed by a shard restored from its backup', () => {
  const ownership = [[Number(SLOT), Number(SLOT), 'A2', 9]];
  expect(applyStep(source, 'learn', JSON.stringify(ownership))).toBe(OK);
  expect(errorTextOf(source.read('GET', 'k'))).toMatch(/^(MOVED|CLUSTERDOWN) /);
  expect([source.machine.slots.leaving, source.machine.slots.old.size]).toEqual([null, 1]);
});

it('a shard restored from a backup owns no slots until an operator claims them', () => {
  source.machine.slots.disown();
  expect(errorTextOf(source.read('GET', 'k'))).toMatch(/^CLUSTERDOWN /);
  expect(applyStep(source, 'claim', 'A2', '9', SLOT)).toBe(OK);
  expect([source.read('GET', 'k'), source.machine.slots.map!.epochOf(Number(SLOT))]).toEqual([
    'v',
    9,
  ]);
  // Other shards accept the claim, even if they know of an owner newer than the backup.
  const ownership = [[Number(SLOT), Number(SLOT), 'A2', 9]];
  applyStep(target, 'learn', JSON.stringify(ownership));
  expect(target.machine.slots.map!.ownerOf(Number(SLOT))).toBe('A2');
  expect(errorTextOf(applyStep(source, 'claim', 'A2', '9', SLOT))).toMatch(/has an owner/);
});

it('a restored shard deletes the keys of slots that have migrated since its backup', () => {
  source.machine.slots.disown();
  applyStep(source, 'learn', JSON.stringify([[Number(SLOT), Number(SLOT), 'B', 2]]));
  expect([source.machine.slots.old.has(Number(SLOT)), source.read('RANDOMKEY')]).toEqual([
    true,
    null,
  ]);
});

it('a restored shard deletes the keys of slots that it was importing', () => {
  copyAndFreeze('1');
  target.machine.slots.disown();
  expect(target.machine.slots.old.has(Number(SLOT))).toBe(true);
  target.machine.slots.standAlone();
  expect([target.machine.slots.map, target.machine.keyspace.size]).toEqual([null, 0]);
});

it('slots imported from a lost shard can be claimed with their keys', () => {
  copyAndFreeze('1');
  expect(applyStep(target, 'claim', 'B', '9', SLOT)).toBe(OK);
  expect([target.read('GET', 'k'), target.machine.slots.arriving]).toEqual(['v', null]);
});

it('a handover record is dropped once its slots have changed owner again', () => {
  copyAndFreeze('1');
  applyStep(source, 'give', '1');
  applyStep(source, 'learn', JSON.stringify([[Number(SLOT), Number(SLOT), 'B2', 9]]));
  expect(source.machine.slots.given).toEqual([]);
});

describe('a target that has fully imported a slot', () => {
  beforeEach(() => copyAndFreeze('1'));

  it("keeps the slot's keys if the next migration begins before it learns of the handover", () => {
    target.raise(4);
    expect(errorTextOf(applyStep(target, 'begin', '2', 'A', '5'))).toMatch(/^BUSY /);
    expect(applyStep(target, 'take', '1', 'A', '2', SLOT)).toBe(OK);
    expect(applyStep(target, 'begin', '2', 'A', '5')).toBe(OK);
    expect(target.read('GET', 'k')).toBe('v');
  });

  it('at feature level 3 refuses to propose a second migration, but applies a logged one as 0.3.0 does', () => {
    const { slots } = target.machine;
    expect(errorTextOf(slots.refusalToPropose('begin', ['2', 'A', '5']))).toMatch(/^BUSY /);
    expect(slots.refusalToPropose('begin', ['2', 'A', SLOT])).toBe(null);
    expect(applyStep(target, 'begin', '2', 'A', '5')).toBe(OK);
  });
});

it('accepts the first migration of a shard that was removed and added again', () => {
  source.raise(4);
  applyStep(source, 'learn', JSON.stringify([[5, 6, 'B', 2]]));
  applyStep(source, 'deleted', '5-6', source.machine.slots.arrivalStamp(new Set([5, 6])));
  applyStep(source, 'group', JSON.stringify(shardInfo('C', 3)));
  expect(applyStep(source, 'begin', '7', 'C', '5')).toBe(OK);
  applyStep(source, 'drop', '7', 'C');
  expect(applyStep(source, 'forget', 'C')).toBe(OK);
  applyStep(source, 'group', JSON.stringify(shardInfo('C', 3)));
  expect(applyStep(source, 'begin', '1', 'C', '6')).toBe(OK);
});

it('a rejoining shard keeps its secrets if one matches a cluster secret, and otherwise discards them', () => {
  target.raise(4);
  const { map, secrets } = target.machine.slots;
  const shared = 'a'.repeat(64);
  const newer = 'b'.repeat(64);
  applyStep(target, 'secret', 'retire-founding');
  applyStep(target, 'secret', 'add', '1', shared);
  const invitation = {
    self: 'B',
    secret: 'secret',
    groups: [shardInfo('A', 1)],
    owned: map!.dump(),
  };
  expect(applyStep(target, 'join', JSON.stringify(invitation), shared, newer)).toBe(OK);
  expect(secrets).toMatchObject({ acceptsFounding: false, valid: [{ id: shared }] });
  expect(applyStep(target, 'join', JSON.stringify(invitation), newer)).toBe(OK);
  expect(secrets.valid).toEqual([]);
});

it("ignores a deposed leader's late report that old keys are deleted", () => {
  target.raise(4);
  const { slots } = target.machine;
  applyStep(target, 'begin', '1', 'A', SLOT);
  applyStep(target, 'drop', '1', 'A');
  const stamp = slots.arrivalStamp(slots.old);
  expect(applyStep(target, 'deleted', SLOT, stamp)).toBe(OK);
  applyStep(source, 'renew', '1');
  copyAndFreeze('2');
  applyStep(target, 'drop', '2', 'A');
  applyStep(target, 'deleted', SLOT, stamp);
  expect([...slots.old]).toEqual([Number(SLOT)]);
});

it.each([
  'join {}',
  'join {',
  'constructor',
  'group {"id":"C"}',
  'learn [[0,1e12,"C",9]]',
  'delete 16 k',
  'piece 1 A 0 0 k',
])('refuses the malformed change %s', (line) => {
  const [change = '', ...args] = line.split(' ');
  const before = target.machine.slots.dump();
  expect(errorTextOf(applyStep(target, change, ...args))).toMatch(/malformed/);
  expect(errorTextOf(target.machine.slots.refusalToPropose(change, args))).toMatch(/malformed/);
  expect(target.machine.slots.dump()).toEqual(before);
});
