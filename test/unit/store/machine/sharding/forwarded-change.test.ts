// Changes of users, settings and functions, as the owner of slot 0 applies them.

import { beforeEach, expect, it } from 'vitest';
import { FORWARDING_LEVEL } from '../../../../../src/base/feature-levels.js';
import {
  encodeChange,
  FORWARDED_COMMAND,
  type ForwardedChange,
  replyOf,
} from '../../../../../src/store/machine/sharding/forwarded-change.js';
import { ErrorReply, OK } from '../../../../../src/store/resp/reply.js';
import type { LoneMachine } from '../../../../harness/lone-machine.js';
import { twoShards } from '../../server/sharding/two-shards.js';

let owner: LoneMachine;
let other: LoneMachine;
let lastId = 0;

beforeEach(() => {
  [owner, other] = twoShards(FORWARDING_LEVEL);
});

function forward(command: string | string[], fields: Partial<ForwardedChange> = {}, shard = owner) {
  const words = encodeChange({
    id: String(++lastId),
    epoch: 1,
    expiresAt: shard.time + 1000,
    user: { number: 0, name: 'default' },
    db: 0,
    commands: [typeof command === 'string' ? command.split(' ') : command],
    ...fields,
  });
  const answer = shard.writeOwn(0, FORWARDED_COMMAND, ...words);
  const reply = typeof answer === 'string' ? replyOf(JSON.parse(answer)) : answer;
  return reply instanceof ErrorReply ? reply.text : reply;
}

const library = (result: number): string =>
  `#!lua name=lib\nredis.register_function('f', function() return ${result} end)`;

it('a retried forwarded change is not applied again after a snapshot, a slot handover or request expiry', () => {
  const sameRequest = { id: 'first', expiresAt: owner.time + 1000 };
  expect(forward('ACL SETUSER ann on', sameRequest)).toBe(OK);
  expect(forward('ACL DELUSER ann')).toBe(1);
  const { slots, users } = owner.machine;
  const snapshot = JSON.stringify(slots.dump());
  slots.load(null);
  slots.load(JSON.parse(snapshot));
  expect(forward('ACL SETUSER ann on', sameRequest)).toBe(OK);
  slots.map!.set(0, 'B', 2);
  expect(forward('ACL SETUSER ann on', sameRequest)).toBe(OK);
  owner.time += 1000;
  expect(forward('ACL SETUSER ann on', sameRequest)).toMatch(/too late/);
  expect(users.find('ann')).toBeUndefined();
});

it('a forwarded FUNCTION command succeeds when repeated, but a conflicting FUNCTION LOAD fails', () => {
  const twice = (...args: string[]) => [0, 1].map(() => forward(['FUNCTION', ...args]));
  expect(twice('LOAD', library(1))).toEqual(['lib', 'lib']);
  expect(forward(['FUNCTION', 'LOAD', library(2)])).toMatch(/already exists/);
  const dump = owner.read('FUNCTION', 'DUMP') as string;
  expect(twice('DELETE', 'lib')).toEqual([OK, OK]);
  expect(twice('RESTORE', dump)).toEqual([OK, OK]);
  expect(owner.write('FCALL', 'f', '0')).toBe(1);
  expect(twice('DELETE', 'lib')).toEqual([OK, OK]);
  expect(owner.read('FUNCTION', 'LIST')).toEqual([]);
  expect(forward('FUNCTION DELETE unknown')).toMatch(/not found/);
  owner.time += 1000;
  expect(forward('FUNCTION DELETE lib')).toMatch(/not found/);
  expect(owner.machine.slots.common.receipts.dump()).toHaveLength(1);
});

it('a repeated forwarded ACL change is skipped unless the user was modified in between', () => {
  const hash = 'a'.repeat(64);
  for (const rule of ['(+get)', `#${hash}`, `!${hash}`, 'on', 'off', 'on']) {
    for (let node = 0; node < 3; node++) expect(forward(`ACL SETUSER ann ${rule}`)).toBe(OK);
  }
  const { enabled, selectors, passwords } = owner.machine.users.find('ann')!.rules;
  expect([enabled, selectors.length, passwords]).toEqual([true, 2, []]);
  expect([forward('ACL DELUSER ann'), forward('ACL DELUSER ann')]).toEqual([1, 1]);
});

it('a forwarded change is checked against the current permissions of its user, even when repeated', () => {
  forward('ACL SETUSER ann on +function');
  const user = owner.machine.users.find('ann')!;
  const load = ['FUNCTION', 'LOAD', library(1)];
  expect(forward(load, { user })).toBe('lib');
  forward('ACL SETUSER ann -function');
  expect(forward(load, { user })).toMatch(/^NOPERM/);
  forward('ACL DELUSER ann');
  forward('ACL SETUSER ann on +@all');
  expect(forward(load, { user })).toMatch(/no longer exists/);
});

it('a shard refuses a forwarded change unless it owns slot 0, unfrozen and in the expected epoch', () => {
  expect(forward('FUNCTION FLUSH', {}, other)).toMatch(/^GONE/);
  expect(forward('FUNCTION FLUSH', { epoch: 0 })).toMatch(/^GONE/);
  owner.writeOwn(0, 'SLOTS', 'move', 'B', '0');
  owner.writeOwn(0, 'SLOTS', 'freeze', '1');
  expect(forward('FUNCTION FLUSH', { id: 'frozen' })).toMatch(/^TRYAGAIN/);
  owner.writeOwn(0, 'SLOTS', 'cancel', '1');
  expect(forward('FUNCTION FLUSH', { id: 'frozen' })).toBe(OK);
});

it('refuses a library, but not a deletion, when memory is full', () => {
  owner.outOfMemory = true;
  expect(forward(['FUNCTION', 'LOAD', library(1)])).toMatch(/^OOM/);
  expect(forward('FUNCTION FLUSH')).toBe(OK);
});

it('forwarding rejects unsupported commands, and is unavailable below its feature level', () => {
  for (const command of ['SET a 1', 'MULTI', 'ACL', 'ACL SETUSER', []]) {
    expect(forward(command)).toMatch(/malformed/);
  }
  const [older] = twoShards(FORWARDING_LEVEL - 1);
  expect(forward('FUNCTION FLUSH', {}, older)).toMatch(/unknown command/);
});
