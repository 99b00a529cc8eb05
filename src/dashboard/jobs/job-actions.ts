// Actions on jobs, the same as in `helios-cli jobs`.

import type { ApiJobState } from '../../gateway/api-types.js';
import { ACTIONS, type ActionRoute } from '../actions.js';
import type { Field } from '../components/dialog.js';
import type { Action } from '../components/work-list.js';
import { changeJobs, listQueues, RETRY_TEXT, RETRY_WORDS } from './queue-actions.js';

const SUGGESTED_QUEUES = 20;

export const STATE_TABS: readonly (readonly [ApiJobState, string])[] = [
  ['dead', 'Dead'],
  ['ready', 'Ready'],
  ['leased', 'Leased'],
  ['delayed', 'Delayed'],
  ['held', 'Held'],
];

function change(queue: string, route: ActionRoute): Action['run'] {
  return (ids, { states, failedUntil }, values) =>
    changeJobs(route, {
      queue,
      job_ids: ids,
      place: states[0],
      failed_until: failedUntil,
      ...values,
    });
}

async function moveFields(): Promise<Field[]> {
  const queues = await listQueues(SUGGESTED_QUEUES).catch(() => []);
  const known = queues.filter(({ problem }) => problem === undefined).map(({ name }) => name);
  return [{ name: 'to', label: 'Queue', isRequired: true, known }];
}

export function jobActions(queue: string): readonly Action[] {
  return [
    {
      verb: 'Retry',
      states: ['dead'],
      ...RETRY_WORDS,
      run: change(queue, ACTIONS.runJobs),
      text: RETRY_TEXT,
    },
    {
      verb: 'Run now',
      states: ['delayed'],
      done: 'run now',
      skips: 'no longer delayed',
      run: change(queue, ACTIONS.runJobs),
      text: 'They skip their delay and run as soon as a worker is free.',
    },
    {
      verb: 'Release',
      states: ['held'],
      done: 'released',
      skips: 'no longer held, or waiting for child jobs',
      run: change(queue, ACTIONS.releaseJobs),
      text: 'Workers get them again, once they are due.',
    },
    {
      verb: 'Hold',
      states: ['ready', 'delayed'],
      done: 'held',
      skips: 'leased, dead or gone by now',
      // Waiting jobs move between ready and delayed by themselves, and a hold can be undone.
      run: (ids) => changeJobs(ACTIONS.holdJobs, { queue, job_ids: ids }),
      text: 'Workers do not get them until somebody releases them. They keep their due time.',
    },
    {
      verb: 'Move',
      states: ['dead', 'ready', 'delayed', 'held'],
      run: change(queue, ACTIONS.moveJobs),
      text: 'They start over in another queue.',
      done: 'moved',
      skips:
        'gone, failed again or in another state by now, damaged, awaited, part of a flow, or the ID is taken in that queue',
      fields: moveFields,
    },
    {
      verb: 'Delete',
      states: STATE_TABS.map(([state]) => state),
      run: change(queue, ACTIONS.deleteJobs),
      text: 'They are deleted permanently, with the child jobs that only they need. Running jobs are not interrupted.',
      done: 'deleted',
      skips: 'gone, failed again, or in another state by now',
    },
  ];
}
