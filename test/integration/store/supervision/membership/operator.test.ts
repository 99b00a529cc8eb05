// An operator takes a member through every role, by way of a follower. The simulator checks that
// such changes are safe, but also accepts their refusal.

import { afterEach, expect, it } from 'vitest';
import { eventually } from '../../../../harness/waiting.js';
import { NodeGroup, type TestNode } from '../../replica/in-process-nodes.js';

let group: NodeGroup;
afterEach(() => group.stop());

it('a member is demoted, promoted, removed, reset and added again', async () => {
  group = await NodeGroup.start(3, ['-raft-election-timeout=2s']);
  await eventually('all serve', () =>
    Promise.all(group.nodes.map(({ client }) => client.set('key', 'before'))),
  );
  const followers = group.nodes.filter(({ components }) => components.core.role !== 'leader');
  const [via, member] = followers as [TestNode, TestNode];
  const { core } = via.components;
  const { address } = core.membership.roster.members.find(({ id }) => id === member.id)!;
  const change = async (command: string, args: string[], voters: number, learners: number) => {
    await eventually(command, () => via.client.call(command, member.id, ...args));
    await eventually(`the result of ${command}`, async () => {
      const now = core.membership;
      return now.voters.length === voters && now.learners.length === learners;
    });
  };

  await change('RAFT.DEMOTE', [], 2, 1);
  expect(await member.client.get('key')).toBe('before');
  await change('RAFT.PROMOTE', [], 3, 0);
  await change('RAFT.REMOVEPEER', [], 2, 0);
  await eventually('the removed member says so', async () =>
    /removed/.test(await member.client.set('key', 'before').catch(String)),
  );
  await via.client.set('key', 'after');

  await expect(via.client.call('RAFT.ADDPEER', member.id, 'no-port')).rejects.toThrow('host:port');
  await change('RAFT.ADDPEER', [address, 'RESET'], 3, 0);
  expect(await eventually('the member serves', () => member.client.get('key'))).toBe('after');
});
