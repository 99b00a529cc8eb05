// What a node does when it meets a member of another timeline.

import { expect, it } from 'vitest';
import { silentLogger } from '../../../../../src/observe/logger.js';
import { NO_ROSTER } from '../../../../../src/store/raft/roster.js';
import { isTimeline, type Timeline } from '../../../../../src/store/raft/timeline.js';
import {
  type GuardedLog,
  TimelineGuard,
} from '../../../../../src/store/supervision/membership/timeline-guard.js';

const FIRST: Timeline = {
  id: 'first',
  ancestors: [],
  node: 'promoted',
  uuid: 'promoted-uuid',
  fork: { lastIndex: 20, lastTerm: 3, commitIndex: 15, timelineId: '' },
  survivors: ['promoted', 'self'],
  lost: [],
};
const SECOND: Timeline = {
  ...FIRST,
  id: 'second',
  ancestors: ['first'],
  fork: { ...FIRST.fork, timelineId: 'first' },
};
const WITHOUT_SELF: Timeline = { ...FIRST, survivors: ['promoted'] };
const ON_FIRST = { roster: { ...NO_ROSTER, timeline: FIRST } };
const EMPTY = { lastIndex: 0, lastTerm: 0, isAdmitted: false };

function node(log: Partial<GuardedLog>) {
  const actions: string[] = [];
  const guard = new TimelineGuard({
    nodeId: 'self',
    uuid: () => 'own-uuid',
    log: () => ({
      lastIndex: 20,
      lastTerm: 3,
      roster: NO_ROSTER,
      isAdmitted: true,
      leads: false,
      ...log,
    }),
    closeLinks: () => void actions.push('follows'),
    fence: () => void actions.push('is fenced'),
    resync: () => void actions.push('resynchronizes'),
    now: () => 0,
    logger: silentLogger,
  });
  return { guard, actions };
}

it.each<[string, string, Partial<GuardedLog>, Timeline]>([
  ['has the promoted log', 'follows', {}, FIRST],
  ['is far behind', 'follows', { lastIndex: 2, lastTerm: 1 }, FIRST],
  ['survives a second recovery', 'follows', ON_FIRST, SECOND],
  ['was lost and emptied', 'follows', EMPTY, WITHOUT_SELF],
  ['is one entry ahead', 'resynchronizes', { lastIndex: 21 }, FIRST],
  ['has a shorter log of a later term', 'resynchronizes', { lastIndex: 18, lastTerm: 4 }, FIRST],
  ['may have another tail', 'resynchronizes', { lastIndex: 18, lastTerm: 2 }, FIRST],
  ['has missed a whole timeline', 'resynchronizes', {}, SECOND],
  ['has become the old leader', 'resynchronizes', { leads: true }, FIRST],
  ['is unknown to the promoted node', 'is fenced', {}, WITHOUT_SELF],
  ['was lost before its first entry', 'is fenced', EMPTY, { ...WITHOUT_SELF, lost: ['own-uuid'] }],
  ['was recovered separately', 'reports a rival', ON_FIRST, { ...FIRST, id: 'other' }],
  [
    'had removed the promoted node',
    'reports a rival',
    { roster: { ...NO_ROSTER, removed: [FIRST.uuid] } },
    WITHOUT_SELF,
  ],
])('on meeting a recovered peer, a node that %s %s', (_, action, log, timeline) => {
  const { guard, actions } = node(log);
  const refusal = guard.meet({ nodeId: 'promoted', clusterId: 'cluster', timeline });
  if (guard.rivals.length > 0) actions.push('reports a rival');
  expect(actions).toEqual([action]);
  expect(refusal === null).toBe(action === 'follows');
});

it('a node that has met a recovered peer refuses the old leader, even before its log has the recovery', () => {
  const { guard } = node({});
  guard.meet({ nodeId: 'promoted', clusterId: 'cluster', timeline: FIRST });
  expect(guard.meet({ nodeId: 'old', clusterId: 'cluster' })?.code).toBe('superseded');
});

it('an empty node that has met a recovered cluster can still join another one', () => {
  const { guard } = node(EMPTY);
  guard.meet({ nodeId: 'promoted', clusterId: 'cluster', timeline: FIRST });
  expect(guard.meet({ nodeId: 'leader', clusterId: 'another' })).toBeNull();
});

it('a timeline with a missing field is invalid', () => {
  expect(isTimeline(FIRST)).toBe(true);
  for (const name of Object.keys(FIRST)) expect(isTimeline({ ...FIRST, [name]: null })).toBe(false);
});
