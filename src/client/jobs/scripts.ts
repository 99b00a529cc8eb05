// The queue's scripts. A step is one script call: atomic, safe to retry after a lost reply, and
// with work bounded by its arguments. KEYS are QueueKeys.all and the caller's step key, and ARGV[1]
// is the step number. Each file in lua/ documents its other KEYS and ARGV. Scripts use the store's
// clock, and only commands that Redis 6.2 supports.

import { withRole } from '../../base/protocol/script-role.js';
import * as lua from './lua/texts.js';
import { queueScript, REFUSE_IF_FULL } from './lua.js';

export const enqueue = queueScript('jobs_enqueue', lua.enqueue, REFUSE_IF_FULL);
export const enqueueEvenIfFull = queueScript('jobs_enqueue', withRole(lua.enqueue, 'drains'));
export const lease = queueScript('jobs_lease', lua.lease);
export const ack = queueScript('jobs_ack', lua.ack);
export const next = queueScript('jobs_next', lua.next);
export const handOver = queueScript('jobs_hand_over', lua.handOver, REFUSE_IF_FULL);
export const progress = queueScript('jobs_progress', lua.progress);
export const extend = queueScript('jobs_extend', lua.extend);
export const nack = queueScript('jobs_nack', lua.nack);
export const remove = queueScript('jobs_remove', lua.remove);
export const retry = queueScript('jobs_retry', lua.retry);
export const hold = queueScript('jobs_hold', lua.hold);
export const configure = queueScript('jobs_configure', lua.configure);
export const drop = queueScript('jobs_drop', lua.drop);
export const repair = queueScript('jobs_repair', lua.repair);
