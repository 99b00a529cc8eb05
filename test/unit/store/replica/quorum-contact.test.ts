// How heartbeats prove that a quorum still follows the leader.

import { expect, it } from 'vitest';
import { QuorumContact } from '../../../../src/store/replica/quorum-contact.js';

it('quorum contact dates from the start of the last confirmed heartbeat round in this term', () => {
  let round = 0;
  const core = { confirmedRound: 0, openRound: () => ++round };
  const contact = new QuorumContact(core);
  for (const now of [100, 200, 300]) contact.beforeHeartbeat(now);
  expect(contact.confirmedAt).toBe(Number.NEGATIVE_INFINITY);
  core.confirmedRound = 2;
  expect(contact.confirmedAt).toBe(200);
  contact.reset();
  core.confirmedRound = 3;
  expect(contact.confirmedAt).toBe(Number.NEGATIVE_INFINITY);
});
