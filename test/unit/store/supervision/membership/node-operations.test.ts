// Administrative operations on the node itself.

import { expect, test } from 'vitest';
import { NodeOperations } from '../../../../../src/store/supervision/membership/node-operations.js';

test('refuses a key rotation while another one writes the key file', async () => {
  let writes = 0;
  const operations = new NodeOperations({
    nodeId: 'a',
    net: { key: 'old' },
    core: { committedMembership: { roster: { members: [{ id: 'a', key: 'old' }] } } },
    replaceKey: async () => `new-${++writes}`,
  } as never);
  const outcomes = await Promise.all([1, 2].map(() => operations.run('rotatekey', 'a')));
  expect(outcomes).toMatchObject([
    { text: 'key=new-1' },
    { text: 'another rotation is in progress' },
  ]);
});
