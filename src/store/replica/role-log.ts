// Logs changes of this node's role. The messages are documented.

import type { Logger } from '../../observe/logger.js';
import type { RoleChange } from '../raft/types.js';

export function logRole(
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
