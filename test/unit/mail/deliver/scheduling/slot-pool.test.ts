// Which slots a node keeps for its next deliveries.

import { expect, it } from 'vitest';
import { SlotPool } from '../../../../../src/mail/deliver/scheduling/slot-pool.js';
import { SLOT_LEASE_MS, SlotStore } from '../../../../../src/mail/deliver/scheduling/slot-store.js';
import { systemEntropy } from '../../../../../src/platform/crypto/entropy.js';
import { MemoryJobStore, TestClock } from '../../../../../src/testing/exports.js';

function heldSlot() {
  const clock = new TestClock();
  const pool = new SlotPool({
    store: new SlotStore(new MemoryJobStore(clock), 'mail:', clock, {}),
    clock,
    entropy: systemEntropy,
    leaseMs: SLOT_LEASE_MS,
    maxIdle: 5,
    onError: (error) => expect.unreachable(String(error)),
  });
  const slot = pool.create('smarthost');
  pool.hold(slot);
  return { clock, pool, slot };
}

it('keeps a slot through a delivery that outlasts several leases', async () => {
  const { clock, pool, slot } = heldSlot();
  await clock.advance(3 * SLOT_LEASE_MS);
  pool.keepIdle(slot);
  expect(pool.takeIdle('smarthost', () => true)).toBe(slot);
});

it('does not offer a lost slot to the next delivery', async () => {
  const { pool, slot } = heldSlot();
  slot.channel.abort();
  pool.keepIdle(slot);
  expect(pool.takeIdle('smarthost', () => true)).toBeUndefined();
  await pool.close();
});
