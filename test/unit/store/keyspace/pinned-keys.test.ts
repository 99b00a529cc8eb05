// Pins are replicated state: they are gated, bounded, and part of snapshots.

import { expect, it } from 'vitest';
import { PINNED_WATCHES_LEVEL } from '../../../../src/base/feature-levels.js';
import { PIN_ENTRIES, PinnedKeys } from '../../../../src/store/keyspace/pinned-keys.js';
import { RecentTouches } from '../../../../src/store/keyspace/recent-touches.js';
import { LoneMachine } from '../../../harness/lone-machine.js';

/** Entry 1000 has aborted a transaction that watched `a` and `b` since entry 1. */
function keyspaceAfterAbort(level = PINNED_WATCHES_LEVEL) {
  const member = new LoneMachine();
  member.raise(level);
  const { keyspace } = member.machine;
  expect(keyspace.touches.admit(0, ['a', 'b'], 1, 1000)).toBe(false);
  return keyspace;
}

it('a member that loads a snapshot decides like the others', () => {
  const { touches } = keyspaceAfterAbort();
  touches.record(0, 'b', 1001);
  touches.recordAll(1002, 1);
  const loaded = new RecentTouches();
  loaded.load(JSON.parse(JSON.stringify(touches.dump(1002))));
  expect(loaded.dump(1002)).toEqual(touches.dump(1002));
  for (const member of [touches, loaded]) {
    expect(member.admit(0, ['a'], 1000, 2000)).toBe(true);
    expect(member.admit(0, ['a'], 999, 2000)).toBe(false);
    expect(member.admit(0, ['a', 'b'], 1000, 2000)).toBe(false);
    member.recordAll(2001);
    expect(member.admit(0, ['a'], 1000, 2002)).toBe(false);
  }
});

it('pins nothing while a member of 0.5.0 may apply the log', () => {
  expect(keyspaceAfterAbort(5).touches.dump(1000)).not.toHaveProperty('pins');
});

it('pins expire', () => {
  const keyspace = keyspaceAfterAbort();
  keyspace.beginEntry(1001 + PIN_ENTRIES);
  expect(keyspace.touches.dump(1001 + PIN_ENTRIES)).not.toHaveProperty('pins');
});

it('new pins replace the old ones at the size limit', () => {
  const pins = new PinnedKeys();
  for (const letter of 'abc') pins.pin(0, [letter.repeat(2 ** 20)], 1);
  pins.pin(0, ['d'.repeat(2 ** 22)], 1);
  expect(pins.dump().keys.map(([, key]) => key[0])).toEqual(['c']);
});
