// Asks the store for its feature level.

import { isErrorReply } from '../../base/protocol/error-replies.js';
import { parseInfo } from '../../base/protocol/info-reply.js';
import type { JobStore } from '../../client/jobs/store.js';

/** NaN if the store is not Helios, or refuses INFO. */
export async function featureLevelOf(store: Pick<JobStore, 'command'>): Promise<number> {
  const info = await store
    .command('info', 'raft')
    .catch((error: unknown) => (isErrorReply(error) ? '' : Promise.reject(error)));
  return Number(parseInfo(info).raft_feature_level);
}
