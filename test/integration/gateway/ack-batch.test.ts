// A forged lease_id must not make the node build millions of keys.

import { expect, it } from 'vitest';
import { startGateway } from './test-gateway.js';

it('refuses a batch of acknowledgements with too many payload parts', async () => {
  const gateway = await startGateway();
  const leases = ['a', 'b'].map((id) => ({ job_id: id, lease_id: '1.9999.q' }));
  const answer = await gateway.call('POST', '/v1/ack_batch', { leases });
  await gateway.close();
  expect(answer.status).toBe(400);
  expect(answer.body.error).toBe('leases: the jobs have 19998 parts, at most 10000');
});
