// Updates waiting jobs.

import { anyValue, type OptionKinds, requireOptions } from '../../base/library/options.js';
import {
  checkIdentifier,
  DATA_BYTES_MAX,
  encodeStart,
  hasRunAt,
  integer,
  type NewJob,
  payloadTextOf,
} from './job.js';
import * as lua from './lua/texts.js';
import { queueScript, REFUSE_IF_FULL } from './lua.js';
import type { StoreValue } from './store.js';

/** Omitted fields keep their values. */
export type JobChanges<Payload = unknown> = Partial<
  Pick<NewJob<Payload>, 'payload' | 'priority' | 'delayMs' | 'runAt' | 'group' | 'attempts'>
>;

export const change = queueScript('jobs_change', lua.change, { ...REFUSE_IF_FULL, DATA_BYTES_MAX });

const CHANGE_KINDS: OptionKinds<JobChanges> = {
  payload: anyValue,
  priority: anyValue,
  delayMs: anyValue,
  runAt: anyValue,
  group: anyValue,
  attempts: anyValue,
};

export function argsOf(changes: JobChanges): StoreValue[] {
  requireOptions('E_JOB', 'change(id, changes)', changes, CHANGE_KINDS);
  const { payload, priority, delayMs, runAt, group, attempts } = changes;
  return [
    payload === undefined ? '' : payloadTextOf(payload),
    priority === undefined ? '' : 9 - integer('priority', priority, 0, 9),
    delayMs === undefined && !hasRunAt(runAt) ? '' : encodeStart(changes),
    group === undefined ? '' : `=${group === '' ? '' : checkIdentifier('group', group)}`,
    attempts === undefined ? '' : integer('attempts', attempts, 1, 1_000),
  ];
}
