// RAFT.RECOVER waits for members that have just been told to stop, and refuses while others answer.

import { expect, it } from 'vitest';
import type { Clock } from '../../../../../src/platform/clock.js';
import { membershipOf } from '../../../../../src/store/raft/membership.js';
import {
  Administration,
  type AdministrationParts,
} from '../../../../../src/store/replica/membership/administration.js';

/** Node a with b, which can be reached for some polls. */
function nodeA(polls: number, stopping: readonly string[]) {
  let now = 0;
  const recovered: string[] = [];
  const clock = {
    monotonic: () => now,
    after: (ms: number, run: () => void) => {
      now += ms;
      polls -= 1;
      run();
    },
  } as unknown as Clock;
  const core = {
    membership: membershipOf(['a', 'b'], []),
    membershipSettled: true,
    recover: (lost: readonly string[]) => recovered.push(...lost) > 0,
  };
  const parts = {
    nodeId: 'a',
    clock,
    core,
    members: { stopping: new Set(stopping) },
    links: { isUp: () => polls > 0 },
    logger: { warn: () => {} },
    schedule: () => {},
  } as unknown as AdministrationParts;
  return { recovered, recover: () => new Administration(parts).run(['recover', 'a']) };
}

it('waits until a member that stops is gone', async () => {
  const { recovered, recover } = nodeA(3, ['b']);
  expect((await recover()).outcome).toBe('done');
  expect(recovered).toEqual(['b']);
});

it('refuses at once while another member can be reached', async () => {
  const { recovered, recover } = nodeA(3, []);
  expect(await recover()).toMatchObject({
    outcome: 'refused',
    text: expect.stringContaining('b can be reached'),
  });
  expect(recovered).toEqual([]);
});
