// What the data path does when this node's role, term or leader changes.

import type { Logger } from '../../observe/logger.js';
import { allMembers } from '../raft/membership.js';
import type { RoleChange } from '../raft/types.js';
import type { GroupContext } from './group-context.js';
import { announceHistory } from './history-check.js';
import type { LeaderWatch } from './leader-watch.js';
import type { ReplicaTimers } from './replica-timers.js';
import type { VoterClocks } from './voter-clocks.js';
import type { WritePath } from './writes/write-path.js';

export interface RoleChangeDeps
  extends Pick<GroupContext, 'nodeId' | 'core' | 'machine' | 'links' | 'logger' | 'schedule'> {
  readonly timers: ReplicaTimers;
  readonly leaderWatch: LeaderWatch;
  readonly clocks: VoterClocks;
  readonly writes: WritePath;
}

export function handleRoleChange(deps: RoleChangeDeps, change: RoleChange): void {
  const { nodeId, core, links, logger, timers, leaderWatch, clocks, writes, schedule } = deps;
  logRole(logger, change, nodeId, core.votesGranted);
  timers.stayAwake();
  leaderWatch.roleChanged(change);
  // Update the liveness thread now, because a long command may block the next tick.
  links.tick(change.term, change.leader);
  announceHistory(deps, allMembers(core.membership));
  clocks.poll();
  writes.roleChanged();
  schedule();
}

/** These messages are documented, so their wording must not change. */
function logRole(
  logger: Logger,
  { role, term, leader }: RoleChange,
  nodeId: string,
  votes: number,
): void {
  if (role === 'candidate') {
    logger.info('Starting election', { term });
  } else if (role === 'leader') {
    logger.info('Won election', { votes, term });
    logger.info('Entering leader state', { term });
  } else if (leader !== '' && leader !== nodeId) {
    logger.info('Following leader', { leader, term });
  }
}
