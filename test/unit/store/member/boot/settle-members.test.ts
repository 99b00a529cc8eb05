// A node whose peer list contains only itself starts at once, but can still join another cluster.

import { expect, it } from 'vitest';
import type { Logger } from '../../../../../src/observe/logger.js';
import type { OpenedMember } from '../../../../../src/store/member/boot/open-member.js';
import { settleMembers } from '../../../../../src/store/member/boot/settle-members.js';
import type { Config } from '../../../../../src/store/settings/load.js';

const SELF = { id: 'a', host: 'a', port: 1 };
const OTHER = { id: 'b', host: 'b', port: 1 };

async function membersOf(hasLeft: boolean, wasMember = false): Promise<string> {
  const stable = { saveMembership: async () => {} };
  const emptyMember = { members: [], entries: [], snapshot: null, admission: 'new', stable };
  const config = {
    raftNodeId: 'a',
    raftEnabled: true,
    raftAdvertiseAddr: SELF,
    raftMembers: [{ id: 'a', address: SELF }],
  };
  const settled = await settleMembers(
    { ...emptyMember, hasLeft } as unknown as OpenedMember,
    config as unknown as Config,
    {} as Logger,
    { wasMember, awaitContact: async () => ({ members: [SELF, OTHER], clusterId: '' }) },
  );
  return settled!.members.map(({ id }) => id).join();
}

it('a lone node includes a peer in its initial members only if that peer asked it to leave its own cluster', async () => {
  expect(await membersOf(false)).toBe('a');
  expect(await membersOf(true)).toBe('a,b');
});

it('an emptied member that lists only itself waits for its cluster', async () => {
  expect(await membersOf(false, true)).toBe('a,b');
});
