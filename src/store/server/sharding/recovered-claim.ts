// A recovered shard gives up its slots, because it may have missed a migration. RAFT.RECOVER then
// claims them back, which succeeds if every other shard confirms that it does not own them.

import { within } from '../../../platform/time/deadline.js';
import type { Server } from '../server.js';
import { type ClaimResult, claimSlots, lostSlotsMessage } from './claim.js';
import { sanitizeErrorMessage } from './link.js';
import { awaitCommonState, reconnectShards } from './reconnect.js';
import { Shards } from './shards.js';

/** The reply to RAFT.RECOVER waits this long. A slower claim continues in the background. */
const CLAIM_WAIT_MS = 5000;

/** Resolves with a sentence for the operator; empty if no slots were given up. Never rejects. */
export async function claimAfterRecovery(server: Server): Promise<string> {
  const shards = Shards.of(server);
  if (shards === null || !shards.slots.isJoined || shards.slots.self !== '') return '';
  try {
    const late = (): Error => new Error('another shard has not answered');
    const { lost } = await within(server.clock, reconnectAndClaim(shards), CLAIM_WAIT_MS, late);
    if (lost.length > 0)
      return `This shard has claimed the slots whose keys it has, but ${lostSlotsMessage(lost)}`;
    return `This shard has claimed its slots. Next: helios-cli shards remove ${shards.slots.former}`;
  } catch (error) {
    const reason = sanitizeErrorMessage(error).replace(/^ERR /, '');
    return `This shard serves no slots until helios-cli shards claim succeeds: ${reason}`;
  }
}

async function reconnectAndClaim(shards: Shards): Promise<ClaimResult> {
  await awaitCommonState(shards, await reconnectShards(shards, [], null));
  return claimSlots(shards, { slots: null, force: false, with: null });
}
