// Slot migration between two shards at the log level: what each phase allows, and how late,
// duplicate or reordered messages are handled.

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, describe, expect, it } from 'vitest';
import { keySlot } from '../../../../../src/base/key-slot.js';
import { keyPositions } from '../../../../../src/store/commands/key-specifications.js';
import { SLOTS_COMMAND } from '../../../../../src/store/machine/sharding/slots.js';
import { ErrorReply, OK } from '../../../../../src/store/resp/reply.js';
import { allCommands } from '../../../../../src/store/server/commands/registry.js';
import { migrationParts } from '../../../../../src/store/storage/rdb/migrated-value.js';
import { LoneMachine } from '../../../../harness/lone-machine.js';
import { temporaryDirectory } from '../../../../harness/temporary-directory.js';

const SLOT = String(keySlot('k'));
const place = (id: string, port: number): object => {
  return { id, members: [{ id: 'node-1', host: '10.0.0.1', port, tlsPort: 0, peerPort: 7000 }] };
};

let source: LoneMachine;
let target: LoneMachine;

const tell = (group: LoneMachine, change: string, ...args: string[]): unknown =>
  group.writeOwn(0, SLOTS_COMMAND, change, ...args);
const textOf = (reply: unknown): string => (reply instanceof ErrorReply ? reply.text : 'no error');

/** A source key's value, serialized for a migration chunk. */
function serializedValue(key: string): string {
  const value = source.machine.keyspace.database(0).peek(key, source.time)!;
  return migrationParts(value, 0).next().value!;
}

/** Copies the key, freezes the slot, and has the target confirm that the copy is complete. */
function copyAndFreeze(number: string, key = 'k'): void {
  expect(tell(target, 'begin', number, 'A', SLOT)).toBe(OK);
  expect(tell(target, 'piece', number, 'A', '0', '0', key, '0', serializedValue(key))).toBe(OK);
  expect(tell(source, 'freeze', number)).toBe(OK);
  expect(tell(target, 'complete', number, 'A', '1')).toBe(OK);
}

beforeEach(() => {
  source = new LoneMachine();
  target = new LoneMachine();
  for (const group of [source, target]) group.raise(3);
  source.write('SET', 'k', 'v');
  tell(source, 'found', 'A', 'secret');
  tell(source, 'group', JSON.stringify(place('B', 2)));
  const { map } = source.machine.slots;
  const facts = { self: 'B', secret: 'secret', groups: [place('A', 1)], owned: map!.dump() };
  expect(tell(target, 'join', JSON.stringify(facts))).toBe(OK);
  expect(tell(source, 'move', 'B', SLOT)).toBe(1);
});

it('migrates a slot with its keys, and never has two owners', () => {
  const moved = `MOVED ${SLOT} 10.0.0.1:`;
  expect(source.write('APPEND', 'k', '2')).toBe(2);
  expect(textOf(target.read('GET', 'k'))).toBe(`${moved}1`);
  copyAndFreeze('1');
  expect(source.read('GET', 'k')).toBe('v2');
  expect(textOf(source.write('SET', 'k', 'lost'))).toMatch(/^TRYAGAIN /);
  expect(textOf(source.write('FLUSHALL'))).toMatch(/^TRYAGAIN /);
  expect(textOf(target.write('FLUSHALL'))).toMatch(/^TRYAGAIN /);
  expect([target.read('KEYS', '*'), textOf(target.write('SET', 'k', 'x'))]).toMatchObject([
    expect.anything(),
    `${moved}1`,
  ]);

  expect(tell(source, 'give', '1')).toBe(OK);
  expect([source.read('GET', 'k'), source.write('SET', 'k', 'x')].map(textOf)).toEqual([
    `${moved}2`,
    `${moved}2`,
  ]);
  // The target has not learned of the handover yet.
  expect(textOf(target.read('GET', 'k'))).toBe(`${moved}1`);
  expect(tell(target, 'take', '1', 'A', '2', SLOT)).toBe(OK);
  expect(tell(target, 'take', '1', 'A', '2', SLOT)).toBe(OK);
  expect(target.read('GET', 'k')).toBe('v2');
  expect(target.write('SET', 'k', 'new')).toBe(OK);
  expect(source.machine.keyspace.size).toBe(1);
  expect(source.read('RANDOMKEY')).toBe(null);
});

describe('a script', () => {
  const SET = "return redis.call('set', ARGV[1], 'new')";
  const set = (key: string, ...declared: string[]): string =>
    textOf(source.write('EVAL', SET, String(declared.length), ...declared, key));

  it("may use only this shard's keys, declared or not, regardless of earlier scripts", () => {
    expect(set('{k}b', '{k}a', '{k}c')).toBe('no error');
    copyAndFreeze('1');
    expect(set('{k}b')).toMatch(/^TRYAGAIN /);
    expect(set('{j}a', '{k}a', '{k}c')).toMatch(/^TRYAGAIN /);
    expect(source.read('EVAL_RO', "return redis.call('get', '{k}b')", '1', '{k}b')).toBe('new');
    tell(source, 'give', '1');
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
    expect(textOf(source.write('EVAL', script, '1', 'count'))).toMatch(/^ERR .*migrating slot/);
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
    expect(tell(source, 'cancel', '1')).toBe(OK);
    expect(source.write('SET', 'k', 'mine')).toBe(OK);
    expect(textOf(tell(source, 'give', '1'))).toMatch(/^GONE /);
    expect(source.read('GET', 'k')).toBe('mine');
  });

  it('can be abandoned by the target until the copy is complete', () => {
    tell(target, 'begin', '1', 'A', SLOT);
    expect(tell(target, 'abandon', '1', 'A')).toBe(OK);
    tell(target, 'deleted', SLOT);
    tell(source, 'renew', '1');
    copyAndFreeze('2');
    expect(textOf(tell(target, 'abandon', '2', 'A'))).toMatch(/only the other group knows/);
  });

  it('keeps no data from the previous attempt when restarted', () => {
    copyAndFreeze('1');
    expect(tell(source, 'renew', '1')).toBe(2);
    expect(source.write('DEL', 'k')).toBe(1);
    expect(textOf(tell(source, 'give', '1'))).toMatch(/^GONE /);
    // The target stays busy until the stale key is deleted.
    expect(textOf(tell(target, 'begin', '2', 'A', SLOT))).toMatch(/^BUSY /);
    tell(target, 'delete', '0', 'k');
    tell(target, 'deleted', SLOT);
    expect(tell(target, 'begin', '2', 'A', SLOT)).toBe(OK);
    expect(textOf(tell(target, 'begin', '1', 'A', SLOT))).toMatch(/^GONE /);
    expect(textOf(tell(target, 'complete', '1', 'A', '1'))).toMatch(/^GONE /);
    tell(target, 'complete', '2', 'A', '0');
    tell(source, 'freeze', '2');
    tell(source, 'give', '2');
    tell(target, 'take', '2', 'A', '2', SLOT);
    expect(target.read('GET', 'k')).toBe(null);
  });

  it('accepts chunks only in sequence', () => {
    const [one, two] = ['1', '2'].map((value) => {
      source.write('SET', 'k', value);
      return ['0', 'k', '0', serializedValue('k')];
    });
    tell(target, 'begin', '1', 'A', SLOT);
    expect(textOf(tell(target, 'piece', '1', 'A', '1', ...two!))).toMatch(/^GONE /);
    expect(tell(target, 'piece', '1', 'A', '0', ...one!)).toBe(OK);
    expect(tell(target, 'piece', '1', 'A', '1', ...two!)).toBe(OK);
    // A retransmission after a lost reply.
    expect(tell(target, 'piece', '1', 'A', '1', ...one!)).toBe(OK);
    expect(textOf(tell(target, 'piece', '1', 'A', '0', ...one!))).toMatch(/^GONE /);
    expect(textOf(tell(target, 'complete', '1', 'A', '1'))).toMatch(/^GONE /);
    tell(target, 'complete', '1', 'A', '2');
    tell(target, 'take', '1', 'A', '2', SLOT);
    expect(target.read('GET', 'k')).toBe('2');
  });

  it('survives a snapshot on both sides', async () => {
    copyAndFreeze('1');
    const directory = temporaryDirectory();
    for (const group of [source, target]) await group.reload(join(directory, 'dump.rdb'));
    rmSync(directory, { recursive: true });
    expect(textOf(source.write('SET', 'k', 'lost'))).toMatch(/^TRYAGAIN /);
    expect(tell(source, 'give', '1')).toBe(OK);
    expect(source.machine.slots.fateOf(1)).toBe('given 2');
    expect(tell(target, 'take', '1', 'A', '2', SLOT)).toBe(OK);
    expect(target.read('GET', 'k')).toBe('v');
  });
});

it('handing over a slot invalidates WATCH and client-side caches', () => {
  const before = source.machine.appliedIndex;
  const told: number[] = [];
  const databaseChanged = (db: number): void => void told.push(db);
  source.machine.keyspace.addListener({ keyChanged: () => {}, databaseChanged });
  copyAndFreeze('1');
  tell(source, 'give', '1');
  expect(source.machine.keyspace.touches.touchedSince(0, 'k', before, before + 4)).toBe(true);
  expect(told).toHaveLength(16);
});

it('a shard gives up slots claimed by a shard restored from its backup', () => {
  const news = [[Number(SLOT), Number(SLOT), 'A2', 9]];
  expect(tell(source, 'learn', JSON.stringify(news))).toBe(OK);
  expect(textOf(source.read('GET', 'k'))).toMatch(/^(MOVED|CLUSTERDOWN) /);
  expect([source.machine.slots.leaving, source.machine.slots.old.size]).toEqual([null, 1]);
});

it('a shard restored from a backup owns no slots until an operator claims them', () => {
  source.machine.slots.disown();
  expect(textOf(source.read('GET', 'k'))).toMatch(/^CLUSTERDOWN /);
  expect(tell(source, 'claim', 'A2', '9', SLOT)).toBe(OK);
  expect([source.read('GET', 'k'), source.machine.slots.map!.epochOf(Number(SLOT))]).toEqual([
    'v',
    9,
  ]);
  // Other shards accept the claim, even if they know of an owner newer than the backup.
  const news = [[Number(SLOT), Number(SLOT), 'A2', 9]];
  tell(target, 'learn', JSON.stringify(news));
  expect(target.machine.slots.map!.ownerOf(Number(SLOT))).toBe('A2');
  expect(textOf(tell(source, 'claim', 'A2', '9', SLOT))).toMatch(/has an owner/);
});

it('a restored shard deletes the keys of slots that have migrated since its backup', () => {
  source.machine.slots.disown();
  tell(source, 'learn', JSON.stringify([[Number(SLOT), Number(SLOT), 'B', 2]]));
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
  expect(tell(target, 'claim', 'B', '9', SLOT)).toBe(OK);
  expect([target.read('GET', 'k'), target.machine.slots.arriving]).toEqual(['v', null]);
});

it('a handover record is dropped once its slots have changed owner again', () => {
  copyAndFreeze('1');
  tell(source, 'give', '1');
  tell(source, 'learn', JSON.stringify([[Number(SLOT), Number(SLOT), 'B2', 9]]));
  expect(source.machine.slots.given).toEqual([]);
});

describe('a target that has fully imported a slot', () => {
  beforeEach(() => copyAndFreeze('1'));

  it("keeps the slot's keys if the next migration begins before it learns of the handover", () => {
    target.raise(4);
    expect(textOf(tell(target, 'begin', '2', 'A', '5'))).toMatch(/^BUSY /);
    expect(tell(target, 'take', '1', 'A', '2', SLOT)).toBe(OK);
    expect(tell(target, 'begin', '2', 'A', '5')).toBe(OK);
    expect(target.read('GET', 'k')).toBe('v');
  });

  it('refuses to propose another migration at level 3, but replays one as 0.3.0 does', () => {
    const { slots } = target.machine;
    expect(textOf(slots.refusalToPropose('begin', ['2', 'A', '5']))).toMatch(/^BUSY /);
    expect(slots.refusalToPropose('begin', ['2', 'A', SLOT])).toBe(null);
    expect(tell(target, 'begin', '2', 'A', '5')).toBe(OK);
  });
});

it('accepts the first migration of a shard that was removed and added again', () => {
  source.raise(4);
  tell(source, 'learn', JSON.stringify([[5, 6, 'B', 2]]));
  tell(source, 'deleted', '5-6', source.machine.slots.arrivalStamp(new Set([5, 6])));
  tell(source, 'group', JSON.stringify(place('C', 3)));
  expect(tell(source, 'begin', '7', 'C', '5')).toBe(OK);
  tell(source, 'drop', '7', 'C');
  expect(tell(source, 'forget', 'C')).toBe(OK);
  tell(source, 'group', JSON.stringify(place('C', 3)));
  expect(tell(source, 'begin', '1', 'C', '6')).toBe(OK);
});

it('a shard keeps its secrets when it rejoins, unless the cluster shares none of them', () => {
  target.raise(4);
  const { map, secrets } = target.machine.slots;
  const shared = 'a'.repeat(64);
  const newer = 'b'.repeat(64);
  tell(target, 'secret', 'retire-founding');
  tell(target, 'secret', 'add', '1', shared);
  const facts = { self: 'B', secret: 'secret', groups: [place('A', 1)], owned: map!.dump() };
  expect(tell(target, 'join', JSON.stringify(facts), shared, newer)).toBe(OK);
  expect(secrets).toMatchObject({ acceptsFounding: false, valid: [{ id: shared }] });
  expect(tell(target, 'join', JSON.stringify(facts), newer)).toBe(OK);
  expect(secrets.valid).toEqual([]);
});

it("ignores a deposed leader's late report that old keys are deleted", () => {
  target.raise(4);
  const { slots } = target.machine;
  tell(target, 'begin', '1', 'A', SLOT);
  tell(target, 'drop', '1', 'A');
  const stamp = slots.arrivalStamp(slots.old);
  expect(tell(target, 'deleted', SLOT, stamp)).toBe(OK);
  tell(source, 'renew', '1');
  copyAndFreeze('2');
  tell(target, 'drop', '2', 'A');
  tell(target, 'deleted', SLOT, stamp);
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
  expect(textOf(tell(target, change, ...args))).toMatch(/malformed/);
  expect(textOf(target.machine.slots.refusalToPropose(change, args))).toMatch(/malformed/);
  expect(target.machine.slots.dump()).toEqual(before);
});
