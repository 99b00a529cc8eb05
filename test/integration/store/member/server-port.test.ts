// The server subscribes to its group only after it has read files, by which time a read may have
// run.

import { expect, it, vi } from 'vitest';
import { ServerPort } from '../../../../src/store/member/server-port.js';
import { NodeGroup } from '../replica/in-process-nodes.js';

it('whenCurrent runs its callback immediately if the node has already caught up', async () => {
  const group = await NodeGroup.start(1);
  try {
    const { client, components } = group.nodes[0]!;
    await client.get('a');
    const onCurrent = vi.fn();
    new ServerPort(components).services.whenCurrent(onCurrent);
    expect(onCurrent).toHaveBeenCalledOnce();
  } finally {
    await group.stop();
  }
});
