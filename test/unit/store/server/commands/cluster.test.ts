// CLUSTER on a node with `cluster-enabled`, compared with what Redis answers.

import { describe, expect, it } from 'vitest';
import { keySlot } from '../../../../../src/base/key-slot.js';
import { sha1Hex } from '../../../../../src/base/sha1.js';
import { plain } from '../../../../harness/plain-reply.js';
import { settingsOf } from '../../../../harness/settings.js';
import { errorOf, FakeServer } from '../fake-server.js';

const server = new FakeServer();
const me = server.connect();
const ours = (...args: string[]): unknown => plain(server.run(me, 'cluster', ...args));

it('is refused where it is off', () => {
  const off = /^ERR This instance has cluster support disabled$/;
  expect(errorOf(server.run(me, 'cluster', 'slots'))).toMatch(off);
  expect(errorOf(server.run(me, 'cluster', 'meet', '127.0.0.1', '1'))).toMatch(off);
  server.settings.values = settingsOf('-cluster-enabled=yes').values;
  expect(errorOf(server.run(me, 'cluster', 'meet', '127.0.0.1', '1'))).toMatch(/^ERR The leader/);
});

it('describes the connections to other members', () => {
  const [up, down] = server.group.current.peers.map(({ id }) => sha1Hex(id)) as [string, string];
  expect(ours('links')).toEqual([['direction', 'to', 'node', up]]);
  expect([up, down].map((id) => ours('count-failure-reports', id))).toEqual([0, 1]);
  expect(errorOf(server.run(me, 'cluster', 'count-failure-reports', 'x'))).toBe(
    'ERR Unknown node x',
  );
});

describe('slots', () => {
  // Asked of redis-server 7.0.15.
  it.each([
    ['', 0],
    ['foo', 12182],
    ['{foo}bar', 12182],
    ['a{foo}{bar}', 12182],
    ['{}foo', 9500],
    ['{foo', 13308],
    ['123456789', 12739],
    ['\xff\x01', 5086],
  ])('of %j', (key, slot) => {
    expect(keySlot(key)).toBe(slot);
  });

  it('are all owned by the leader, and the keys are found by slot', async () => {
    const [[first, last, owner]] = ours('slots') as [[number, number, unknown[]]];
    expect([first, last, ...owner.slice(0, 2)]).toEqual([0, 16383, '127.0.0.1', 6379]);
    server.group.foreign('mset', 'foo', '1', '{foo}b', '2', 'other', '3');
    server.group.step();
    expect(ours('countkeysinslot', '12182')).toBe(2);
    expect(ours('getkeysinslot', '12182', '1')).toHaveLength(1);
    expect(errorOf(server.run(me, 'cluster', 'countkeysinslot', '16384'))).toMatch(
      /ERR Invalid slot/,
    );
  });
});
