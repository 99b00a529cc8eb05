// The steps of a queue. A step is atomic, and it may be repeated after a lost reply: KEYS are
// those of QueueKeys.all, then the caller's step; ARGV[1] is the number of the step. Its work is
// bounded by its arguments, however many jobs and groups there are. Scripts use the clock of the
// store, and only commands of Redis 6.2. Each .lua file in lua/ begins with its further KEYS and
// ARGV.

import * as lua from './lua/texts.js';
import { NEW_WORK, queueScript } from './lua.js';

export const enqueue = queueScript('jobs_enqueue', lua.enqueue, NEW_WORK);
export const enqueueEvenIfFull = queueScript('jobs_enqueue', lua.enqueue);
export const lease = queueScript('jobs_lease', lua.lease);
export const ack = queueScript('jobs_ack', lua.ack);
export const next = queueScript('jobs_next', lua.next);
export const handOver = queueScript('jobs_hand_over', lua.handOver, NEW_WORK);
export const progress = queueScript('jobs_progress', lua.progress);
export const extend = queueScript('jobs_extend', lua.extend);
export const nack = queueScript('jobs_nack', lua.nack);
export const remove = queueScript('jobs_remove', lua.remove);
export const retry = queueScript('jobs_retry', lua.retry);
export const hold = queueScript('jobs_hold', lua.hold);
export const configure = queueScript('jobs_configure', lua.configure);
export const drop = queueScript('jobs_drop', lua.drop);
export const repair = queueScript('jobs_repair', lua.repair);
