// A cluster uses a feature level only when all members support it, and older versions then refuse
// to start. Nodes simulate an upgrade by advertising the next level.

import { afterAll, beforeAll, expect, it } from 'vitest';
import { FEATURE_LEVEL } from '../../../../src/store/commands/spec.js';
import { NodeGroup } from './in-process-nodes.js';

const NEXT = FEATURE_LEVEL + 1;

let group: NodeGroup;
beforeAll(async () => {
  group = await NodeGroup.start(3);
});
afterAll(() => group.stop());

const levels = (): number[] => group.nodes.map(({ components }) => components.machine.level);

it('the feature level rises once the last member is upgraded, and then locks out older versions', async () => {
  for (const { id, client } of group.nodes) await client.set(id, 'new');
  for (const id of ['node-3', 'node-2', 'node-1']) {
    expect(levels()).toEqual([FEATURE_LEVEL, FEATURE_LEVEL, FEATURE_LEVEL]);
    await group.end(id);
    const upgraded = await group.run(id, NEXT);
    await upgraded.client.set(id, 'upgraded');
    // Longer than a leader needs to raise the level if it were allowed to.
    await new Promise((resolve) => setTimeout(resolve, 500));
  }
  while (levels().some((level) => level !== NEXT)) await group.nodes[0]!.client.ping();
  await group.nodes[0]!.client.bgsave();
  while (group.nodes[0]!.components.store.snapshot === null) await group.nodes[0]!.client.ping();
  await group.end('node-1');
  await expect(group.run('node-1')).rejects.toMatchObject({
    code: 'E_FEATURE_LEVEL',
    message: expect.stringContaining(
      `uses feature level ${NEXT}, and this program supports ${FEATURE_LEVEL}: upgrade`,
    ),
  });
});
