// A follower stops, with its log unchanged, when the leader lacks its committed entries.

import { expect, it } from 'vitest';
import { Rng } from '../../../../src/store/base/rng.js';
import { RaftCore } from '../../../../src/store/raft/core.js';
import type { Message } from '../../../../src/store/raft/messages.js';
import { CONFIG, entry, voters } from './group.js';

const membership = voters('a', 'b', 'c');
const FROM_LEADER = { from: 'a', to: 'b', term: 3 };

/** The snapshot ends at 5 and the log at 8. The entries up to 7 are committed. */
function restartedFollower(): RaftCore<string> {
  return new RaftCore<string>(
    { ...CONFIG, id: 'b', uuid: '' },
    {
      hardState: { term: 2, vote: '' },
      snapshot: { index: 5, term: 2, membership },
      entries: [entry(6, 2), entry(7, 2), entry(8, 2)],
      admission: 'admitted',
      firstRoster: ({ roster }) => roster,
      storedCommitIndex: 7,
      isSameBody: (a, b) => a === b,
    },
    new Rng(1),
    () => '',
  );
}

function append(prevTerm: number, ...fields: Parameters<typeof entry>): Message<string> {
  const next = entry(...fields);
  return {
    ...FROM_LEADER,
    type: 'append',
    prevIndex: next.index - 1,
    prevTerm,
    commitIndex: 0,
    entries: [next],
  };
}

it.each<[string, Message<string>]>([
  ['replaces a committed entry', append(2, 7, 3)],
  ['has another term at a committed index', append(3, 8, 3)],
  ['has a later term within the snapshot', append(1, 3, 3)],
  ['has another entry with the same term', append(2, 7, 2, 'other')],
  [
    'sends a conflicting snapshot',
    { ...FROM_LEADER, type: 'snapshot', meta: { index: 7, term: 3, membership } },
  ],
])('a follower stops if the leader %s', (_name, message) => {
  const core = restartedFollower();
  core.step(message);
  expect([core.hasDiverged, core.lastIndex, core.lastTerm]).toEqual([true, 8, 2]);
  expect(core.takeReady()).toMatchObject({ messages: [], afterDurable: [], entries: [] });
});

it.each([
  ['replaces an uncommitted entry', append(2, 8, 3)],
  ['repeats a committed entry', append(2, 7, 2)],
  ['repeats a compacted entry', append(1, 3, 1)],
])('a follower continues if the leader %s', (_name, message) => {
  const core = restartedFollower();
  core.step(message);
  expect([core.fault, core.leader]).toEqual(['', 'a']);
});

it('a follower refuses a read index below its stored commit index', () => {
  const core = restartedFollower();
  core.step({ ...FROM_LEADER, type: 'heartbeat', commitIndex: 0, readRound: 0 });
  core.readIndex(1);
  const { id } = core.takeReady()!.messages.find((message) => message.type === 'readIndex')!;
  core.step({ ...FROM_LEADER, type: 'readIndexResponse', id, index: 4 });
  expect(core.takeReady()!.reads).toEqual([{ id: 1, index: -1 }]);
  expect(core.hasDiverged).toBe(true);
});

const start = (index: number, term: number, seed = term) => ({ index, term, seed });

it.each([
  ['a later term at a committed index', [start(3, 2), start(7, 3)], true],
  ['an earlier term at a committed index', [start(1, 1), start(20, 3)], true],
  ['another leader of the same term', [start(3, 2, 99), start(20, 3)], true],
  ['a later term at an uncommitted index', [start(3, 2), start(8, 3)], false],
  ['only terms after the committed entries', [start(20, 3)], false],
  ['an outdated term', [start(1, 1)], false],
])('a follower checks a leader whose history has %s', (_name, history, hasDiverged) => {
  const core = restartedFollower();
  core.compareHistory('a', history, [start(1, 1), start(3, 2)]);
  expect(core.hasDiverged).toBe(hasDiverged);
});
