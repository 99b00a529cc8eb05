// The error for claiming slots while another shard cannot confirm whether it serves them.

import { expect, it } from 'vitest';
import { SlotMap } from '../../../../../src/store/machine/sharding/slot-map.js';
import { claimSlots } from '../../../../../src/store/server/sharding/claim.js';
import type { ShardsHost } from '../../../../../src/store/server/sharding/host.js';
import { RefusedError } from '../../../../../src/store/server/sharding/link.js';

it.each([
  [new Error('no answer for 3 s'), /10\.0\.0\.2:6379 does not answer, .*: start it, or add FORCE/],
  [
    new RefusedError('CLUSTERDOWN No quorum'),
    /runs but answers CLUSTERDOWN, .*: try again, or add/,
  ],
  [new Error('not opened', { cause: new RefusedError('LOADING') }), /runs but answers LOADING/],
])('refuses a slot claim when another shard fails with %s', async (error, expectedError) => {
  const member = { id: 'node-1', host: '10.0.0.2', port: 6379, tlsPort: 0, peerPort: 7000 };
  const map = new SlotMap([], [{ id: 'B', members: [member] }]);
  const host = { slots: { map, former: '' }, exchangeGossip: () => Promise.reject(error) };
  const claim = { slots: null, force: false, with: null };
  await expect(claimSlots(host as unknown as ShardsHost, claim)).rejects.toThrow(expectedError);
});
