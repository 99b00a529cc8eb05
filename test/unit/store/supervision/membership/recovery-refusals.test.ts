// RAFT.RECOVER in virtual time: flapping links, silent members, and older data.

import { expect, it } from 'vitest';
import { FLOOR_LEVEL } from '../../../../../src/base/feature-levels.js';
import { silentLogger } from '../../../../../src/observe/logger.js';
import { membershipOf } from '../../../../../src/store/raft/membership.js';
import { NO_ROSTER } from '../../../../../src/store/raft/roster.js';
import type { Roster } from '../../../../../src/store/raft/types.js';
import {
  Recovery,
  type RecoveryDeps,
} from '../../../../../src/store/supervision/membership/recovery.js';
import type { SurvivorReport } from '../../../../../src/store/supervision/membership/recovery-plan.js';

interface Situation {
  readonly level?: number;
  readonly leaderAt?: (ms: number) => string;
  /** Until when the link to the voter stays up. */
  readonly linkedMs?: number;
  readonly isStopping?: boolean;
  readonly report?: SurvivorReport;
}

const IDLE: SurvivorReport = { leader: '', lastIndex: 9, lastTerm: 1, isRecovering: false };

/** Recovers the replica of a cluster with one voter. Its last entry is a day old. */
async function recover(situation: Situation): Promise<{ text: string; rosters: Roster[] }> {
  const { level = FLOOR_LEVEL, leaderAt, linkedMs = 0, isStopping, report } = situation;
  let now = 0;
  const rosters: Roster[] = [];
  const deps = {
    nodeId: 'replica',
    clock: {
      monotonic: () => now,
      after: (ms: number, run: () => void) => {
        now += ms;
        run();
      },
    },
    core: {
      get leader() {
        return leaderAt?.(now) ?? '';
      },
      lastIndex: 9,
      membership: membershipOf(['voter'], ['replica'], { ...NO_ROSTER, level }),
      recover: (_: unknown, roster: Roster) => rosters.push(roster) > 0,
    },
    replica: { appliedIndex: 10, lastEntry: { time: Date.UTC(2026, 0, 1), ageMs: 86_400_000 } },
    members: { stopping: new Set(isStopping ? ['voter'] : []) },
    links: { isUp: () => now < linkedMs, recheck: () => {} },
    capacities: {},
    fence: {},
    timelines: {},
    newUuid: () => 'timeline',
    logger: silentLogger,
    schedule: () => {},
  } as unknown as RecoveryDeps;
  const askMember = async () =>
    report ? { id: 1, outcome: 'done' as const, text: JSON.stringify(report) } : null;
  const { text } = await new Recovery(deps, { askMember }).run(['replica']);
  return { text, rosters };
}

it.each<[string, Situation, string]>([
  [
    'a flapping link brings the leader back',
    { leaderAt: (ms) => (ms > 900 ? 'voter' : '') },
    'leader voter answers',
  ],
  ['a quorum is running', { linkedMs: Infinity, report: IDLE }, 'a quorum can be reached'],
  ['a connected member is silent', { linkedMs: Infinity }, 'does not answer'],
  [
    'another recovery runs',
    { linkedMs: Infinity, report: { ...IDLE, isRecovering: true } },
    'only one node',
  ],
])('RAFT.RECOVER is refused if %s', async (_, situation, reason) => {
  expect(await recover(situation)).toEqual({ text: expect.stringContaining(reason), rosters: [] });
});

it('RAFT.RECOVER waits for a dead link to close, then reports the age of the last log entry', async () => {
  const { text, rosters } = await recover({ linkedMs: 4000 });
  expect(text).toContain('last entry is 9 of 2026-01-01T00:00:00.000Z, 86400.0 s old');
  expect(rosters[0]!.timeline?.id).toBe('timeline');
});

it('RAFT.RECOVER waits for a stopping member, and raises older data to the floor', async () => {
  const { rosters } = await recover({ level: 3, linkedMs: 4000, isStopping: true });
  expect(rosters).toMatchObject([{ level: FLOOR_LEVEL, timeline: { id: 'timeline' } }]);
});
