// Updates waiting jobs.

import {
  checkIdentifier,
  DATA_BYTES_MAX,
  DELAY_MS_MAX,
  integer,
  type NewJob,
  payloadTextOf,
} from './job.js';
import * as lua from './lua/texts.js';
import { queueScript, REFUSE_IF_FULL } from './lua.js';
import type { StoreValue } from './store.js';

/** Omitted fields keep their values. */
export type JobChanges<Payload = unknown> = Partial<
  Pick<NewJob<Payload>, 'payload' | 'priority' | 'delayMs' | 'group' | 'attempts'>
>;

export const change = queueScript('jobs_change', lua.change, { ...REFUSE_IF_FULL, DATA_BYTES_MAX });

export function argsOf({ payload, priority, delayMs, group, attempts }: JobChanges): StoreValue[] {
  return [
    payload === undefined ? '' : payloadTextOf(payload),
    priority === undefined ? '' : 9 - integer('priority', priority, 0, 9),
    delayMs === undefined ? '' : integer('delayMs', delayMs, 0, DELAY_MS_MAX),
    group === undefined ? '' : `=${group === '' ? '' : checkIdentifier('group', group)}`,
    attempts === undefined ? '' : integer('attempts', attempts, 1, 1_000),
  ];
}
