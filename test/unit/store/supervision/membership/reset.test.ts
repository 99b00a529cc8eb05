// RAFT.RESET deletes data only on a node that has no fellow members, even if the membership changes
// between the reply and the reset.

import { expect, it } from 'vitest';
import { FLOOR_LEVEL } from '../../../../../src/base/feature-levels.js';
import type { Clock } from '../../../../../src/platform/time/clock.js';
import { membershipOf } from '../../../../../src/store/raft/membership.js';
import type { Membership } from '../../../../../src/store/raft/types.js';
import {
  Administration,
  type AdministrationDeps,
} from '../../../../../src/store/supervision/membership/administration.js';

const rosterMember = (id: string) => {
  return { id, uuid: `${id}-1`, key: `${id}-key`, address: `${id}:1`, promote: true };
};
const WITHOUT_ROSTER = membershipOf(['a', 'b'], []);
const WITH_ROSTER = membershipOf(['a', 'b'], [], {
  clusterId: 'C',
  members: [rosterMember('a'), rosterMember('b')],
  removed: [],
  level: FLOOR_LEVEL,
  removedKeys: [],
  vouchers: [],
});

function nodeA() {
  const state = {
    membership: WITHOUT_ROSTER as Membership,
    admission: 'new',
    resets: 0,
    removed: false,
  };
  const later: (() => void)[] = [];
  const clock = {
    after: (_ms: number, run: () => void) => {
      later.push(run);
      return { cancel: () => {} };
    },
  } as unknown as Clock;
  const deps = {
    nodeId: 'a',
    config: {},
    clock,
    core: {
      get membership() {
        return state.membership;
      },
      get admission() {
        return state.admission;
      },
    },
    members: {
      get removed() {
        return state.removed;
      },
    },
    logger: { warn: () => {} },
    reset: () => {
      state.resets++;
    },
  } as unknown as AdministrationDeps;
  const administration = new Administration(deps);
  return { state, later, reset: () => administration.run(['reset', 'a']) };
}

it('resets a node whose log shows that it is not a member', async () => {
  const { state, later, reset } = nodeA();
  expect((await reset()).outcome).toBe('done');
  for (const run of later) run();
  expect(state.resets).toBe(1);
});

it('refuses to reset a member, even if its membership is not committed yet', async () => {
  const { state, later, reset } = nodeA();
  state.membership = WITH_ROSTER;
  expect(await reset()).toMatchObject({
    outcome: 'refused',
    text: expect.stringContaining('member of a cluster with b'),
  });
  expect(later).toEqual([]);
  state.removed = true;
  expect((await reset()).outcome).toBe('done');
});

it('an accepted reset is skipped if the node becomes a member before the reset runs', async () => {
  const { state, later, reset } = nodeA();
  expect((await reset()).outcome).toBe('done');
  state.membership = WITH_ROSTER;
  for (const run of later) run();
  expect(state.resets).toBe(0);
});
