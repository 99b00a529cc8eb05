// When the write path appends an entry, resends a batch, and releases an entry's memory.

import { expect, test, vi } from 'vitest';
import { FLOOR_LEVEL } from '../../../../../src/base/feature-levels.js';
import { systemClock } from '../../../../../src/platform/time/clock.js';
import { EntryBuffers } from '../../../../../src/store/peer/entry-buffers.js';
import { encodeNack, NackReason } from '../../../../../src/store/peer/proposal-codec.js';
import type { PendingWrite } from '../../../../../src/store/replica/group.js';
import { Pacing } from '../../../../../src/store/replica/pacing.js';
import { Absence, type AbsenceDeps } from '../../../../../src/store/replica/writes/absence.js';
import { Thrift, type ThriftDeps } from '../../../../../src/store/replica/writes/thrift.js';
import {
  WritePath,
  type WritePathDeps,
} from '../../../../../src/store/replica/writes/write-path.js';

const BYTES = 2 ** 20;
const UNUSED = { firstIndex: 6, appliedIndex: 5, isDrained: true, turns: 2 };

function createWritePath(fakes: object): WritePath {
  const deps = { leaderWatch: { requestTimeoutMs: 5000 }, ...fakes } as WritePathDeps &
    AbsenceDeps &
    ThriftDeps;
  const thrift = new Thrift({ ...deps, hasRemoteListeners: () => false });
  return new WritePath({ ...deps, pacing: new Pacing(deps), thrift, absence: new Absence(deps) });
}

test.each([
  ['nothing uses it', UNUSED, true],
  ['it is in the log', { ...UNUSED, firstIndex: 5 }, false],
  ['it may not be on disk', { ...UNUSED, appliedIndex: 4 }, false],
  ['a link is sending', { ...UNUSED, isDrained: false }, false],
  ['the core may have a message with it', { ...UNUSED, turns: 1 }, false],
])(
  'the buffer of a log entry is reused only when nothing can still read it: %s',
  (_name, { firstIndex, appliedIndex, isDrained, turns }, expected) => {
    const buffers = new EntryBuffers();
    const writes = createWritePath({
      core: { role: 'follower', firstIndex, membership: { voters: [] } },
      machine: { appliedIndex },
      links: { buffers, isDrained },
      clock: systemClock,
      clocks: { awaited: false },
    });
    const entry = buffers.allocate(BYTES);
    buffers.holdUntil(entry, 5);
    for (let turn = 0; turn < turns; turn++) writes.append(turn);
    expect(buffers.allocate(BYTES).buffer === entry.buffer).toBe(expected);
  },
);

test('a sole voter with many writes per entry waits while each turn adds more', () => {
  const entryBytes: number[] = [];
  const writes = createWritePath({
    core: {
      role: 'leader',
      firstIndex: 1,
      commitIndex: 0,
      lastIndex: 0,
      membership: { voters: ['a'], roster: { level: FLOOR_LEVEL } },
      propose: (_kind: string, bytes: number) => ({
        index: entryBytes.push(bytes),
        body: { bytes: Buffer.alloc(0), record: { payload: Buffer.alloc(bytes) } },
      }),
    },
    machine: { appliedIndex: 0 },
    links: { buffers: new EntryBuffers() },
    clock: systemClock,
    clocks: { awaited: false },
    schedule: () => {},
  });
  const chunk = Buffer.from('*1\r\n$4\r\nPING\r\n');
  const write = { chunk, start: 0, end: chunk.length, db: 0, endDb: 0, watchIndex: 0, user: 0 };
  let now = 0;
  const turn = (newWrites: number): void => {
    for (let i = 0; i < newWrites; i++) writes.add(write as PendingWrite);
    writes.forward();
    writes.append((now += 0.1));
  };
  for (const newWrites of [100, 16, 16, 16, 0]) turn(newWrites);
  expect(entryBytes).toEqual([100 * chunk.length, 48 * chunk.length]);
});

test('a leader does not append writes that were still waiting when an earlier term ended', () => {
  const entryBytes: number[] = [];
  let isTransferring = true;
  const core = {
    role: 'leader',
    leader: 'a',
    term: 1,
    firstIndex: 1,
    commitIndex: 0,
    lastIndex: 0,
    membership: { voters: ['a', 'b', 'c'], roster: { level: FLOOR_LEVEL } },
    propose: (_kind: string, bytes: number) =>
      isTransferring
        ? null
        : {
            index: entryBytes.push(bytes),
            body: { bytes: Buffer.alloc(0), record: { payload: Buffer.alloc(bytes) } },
          },
  };
  const writes = createWritePath({
    core,
    machine: { appliedIndex: 0 },
    links: { buffers: new EntryBuffers(), identityOf: () => ({ uuid: 'b' }) },
    time: { forEntry: () => 0 },
    clock: systemClock,
    clocks: { awaited: false },
    schedule: () => {},
  });
  const payload = Buffer.from('*1\r\n$4\r\nPING\r\n');
  const runs = [{ firstSeq: 1, count: 1, watchIndex: 0, user: 0 }];
  writes.onProposal('b', { incarnation: 1, runs, payload, expiry: { term: 1, deadline: 0 } });
  writes.append(0);
  expect(writes.hasQueued).toBe(true);

  Object.assign(core, { role: 'follower', leader: 'c' });
  writes.roleChanged();
  Object.assign(core, { role: 'leader', leader: 'a' });
  isTransferring = false;
  writes.append(60_000);
  expect(entryBytes).toEqual([]);
});

test.each([
  ['expired', (writes: WritePath) => writes.onProposalExpired('a', 0)],
  [
    'out of order',
    (writes: WritePath) => writes.onNack({ reason: NackReason.gap, expectedSeq: 1 }),
  ],
])('batches that were rejected as %s do not multiply on the link', (_, reject) => {
  let sent = 0;
  let isSending = false;
  const writes = createWritePath({
    core: { role: 'follower', leader: 'a', lastIndex: 0, term: 1 },
    machine: { level: FLOOR_LEVEL },
    links: {
      buffers: new EntryBuffers(),
      isUp: () => true,
      isSending: () => isSending,
      sendProposal: () => sent++,
    },
    time: { note: () => {}, forEntry: () => 0 },
    clock: systemClock,
    schedule: () => {},
  });
  vi.spyOn(writes.absence, 'turn').mockReturnValue();
  const sentAfter = (times: number, action: () => void): number => {
    sent = 0;
    for (let i = 0; i < times; i++) {
      action();
      writes.beginTurn(0);
      writes.forward();
    }
    return sent;
  };
  const chunk = Buffer.from('*1\r\n$4\r\nPING\r\n');
  const write = { chunk, start: 0, end: chunk.length, db: 0, endDb: 0, watchIndex: 0, user: 0 };
  expect(sentAfter(20, () => writes.add(write as PendingWrite))).toBe(20);
  expect(sentAfter(20, () => reject(writes))).toBe(20);
  isSending = true;
  expect(sentAfter(3, () => writes.poll(50, -1, false))).toBe(0);
  // One of those rejections may have been about a resent batch.
  isSending = false;
  expect(sentAfter(3, () => writes.poll(100, -1, false))).toBe(20);
});

test.each([
  [100, 1500],
  [32 * BYTES, 3500],
])('an unapplied write of %i bytes is first resent by the poll at %i ms', (bytes, expected) => {
  let now = 0;
  const sentAt: number[] = [];
  const writes = createWritePath({
    core: { role: 'follower', leader: 'a', lastIndex: 0, term: 1 },
    machine: { level: FLOOR_LEVEL },
    links: {
      buffers: new EntryBuffers(),
      isUp: () => true,
      isSending: () => false,
      sendProposal: () => sentAt.push(now),
    },
    time: { forEntry: () => 0 },
    clock: systemClock,
    schedule: () => {},
  });
  vi.spyOn(writes.absence, 'turn').mockReturnValue();
  const chunk = Buffer.alloc(bytes);
  const write = { chunk, start: 0, end: bytes, db: 0, endDb: 0, watchIndex: 0, user: 0 };
  writes.add(write as PendingWrite);
  writes.forward();
  for (; now < 5000; now += 500) {
    writes.poll(now, -1, false);
    writes.beginTurn(now);
  }
  expect(sentAt.slice(0, 2)).toEqual([0, expected]);
});

test('a leader asks at once for a batch that a link has lost', () => {
  const sendFrame = vi.fn();
  const writes = createWritePath({
    core: { role: 'leader', term: 1 },
    time: { forEntry: () => 0 },
    links: { buffers: new EntryBuffers(), identityOf: () => ({ uuid: 'b' }), sendFrame },
    clock: systemClock,
  });
  const payload = Buffer.from('*1\r\n$4\r\nPING\r\n');
  for (const firstSeq of [1, 3, 2, 3]) {
    const runs = [{ firstSeq, count: 1, watchIndex: 0, user: 0 }];
    writes.onProposal('b', { incarnation: 1, runs, payload, expiry: { term: 1, deadline: 0 } });
  }
  expect(sendFrame.mock.calls).toEqual([
    ['b', encodeNack({ reason: NackReason.gap, expectedSeq: 2 })],
  ]);
});
