// One job queue: its jobs, workers and schedules, and the details of a job.

import { useRef } from 'preact/hooks';
import type {
  ApiJob,
  ApiJobBrief,
  ApiJobState,
  Queue,
  Schedule,
  Worker,
} from '../../gateway/api-types.js';
import { Card, Empty, Loaded } from '../components/card.js';
import { Button } from '../components/controls.js';
import { useLimit } from '../components/show-more.js';
import type { TableColumn } from '../components/table.js';
import { Badge, type FactRows, Facts, TextBlock } from '../components/values.js';
import { WorkDrawer, WorkList } from '../components/work-list.js';
import { api } from '../connection.js';
import { age, count, relativeTime, shortList } from '../format.js';
import { extractPayload } from '../payload.js';
import { linkWith, useUrl } from '../shell/navigation.js';
import { useApi, usePoll } from '../shell/polling.js';
import { useSession } from '../shell/session.js';
import { linkTo, withQuery } from '../shell/url.js';
import { jobActions, STATE_TABS } from './job-actions.js';
import {
  addJob,
  countJobs,
  deleteQueue,
  type JobDetails,
  queuePath,
  togglePause,
} from './queue-actions.js';

const WORKERS_SHOWN = 5;
const SCHEDULES_SHOWN = 5;

interface QueueProps {
  readonly queue: Queue;
  readonly workers: readonly Worker[];
}

function jobCounts({ dlq, ready, inflight, delayed, held }: Queue): Record<ApiJobState, number> {
  return { dead: dlq, ready, leased: inflight, delayed, held };
}

function shownAs({ id, place, at }: ApiJob) {
  return { id, state: place, failedAt: place === 'dead' ? (at ?? 0) : undefined };
}

function stateBadge({ id, place, at }: ApiJob, workers: readonly Worker[]) {
  if (place === 'dead') return <Badge tone="bad">dead for {age(at ?? 0)}</Badge>;
  if (place === 'delayed') return <Badge>delayed, due {relativeTime(at ?? 0)}</Badge>;
  if (place !== 'leased') return <Badge>{place}</Badge>;
  const worker = workers.find(({ jobs }) => jobs.includes(id));
  return <Badge tone="good">leased{worker && ` by ${worker.name}`}</Badge>;
}

function summaryText({ queue, workers }: QueueProps, schedules: readonly Schedule[]): string {
  const names = workers.map(({ name }) => name);
  return [
    ...(queue.paused ? ['Paused: workers get no jobs.'] : []),
    ...(queue.oldest_at === null ? [] : [`The oldest job has waited ${age(queue.oldest_at)}.`]),
    names.length === 0 ? 'No active workers.' : `Workers: ${shortList(names, WORKERS_SHOWN)}.`,
    `${count(queue.totals.acked ?? 0)} completed in total.`,
    ...schedules
      .slice(0, SCHEDULES_SHOWN)
      .map(
        ({ name, next_at: at }) => `${name} is due ${at === null ? 'never' : relativeTime(at)}.`,
      ),
  ].join(' ');
}

export function QueueJobs({ name }: { name: string }) {
  const { mayWrite } = useSession();
  const { job } = useUrl().params;
  const path = queuePath(name);
  const stats = usePoll(path, async () => ({ ...(await api.get<Queue>(`${path}/stats`)), name }));
  const workers = useApi<{ workers: Worker[] }>(`${path}/workers`).data?.workers ?? [];
  const schedules = useApi<{ schedules: Schedule[] }>(`${path}/schedules`).data?.schedules ?? [];
  return (
    <>
      <a class="back" href={linkTo('jobs')}>
        All queues
      </a>
      <Card title={name} tools={mayWrite && stats.data && <QueueButtons queue={stats.data} />}>
        <Loaded from={stats}>
          {(queue) => (
            <>
              <p class="quiet">{summaryText({ queue, workers }, schedules)}</p>
              <JobList queue={queue} workers={workers} />
              {job && <JobDrawer key={job} id={job} queue={queue} workers={workers} />}
            </>
          )}
        </Loaded>
      </Card>
    </>
  );
}

function QueueButtons({ queue }: { queue: Queue }) {
  const remove = async (): Promise<void> => {
    if (await deleteQueue(queue)) location.hash = linkTo('jobs');
  };
  return (
    <>
      <Button onClick={() => addJob(queue.name)}>Add a job</Button>
      <Button onClick={() => togglePause(queue)}>{queue.paused ? 'Resume' : 'Pause'}</Button>
      <Button onClick={remove}>Delete queue</Button>
    </>
  );
}

function JobList({ queue, workers }: QueueProps) {
  const { params } = useUrl();
  const counts = jobCounts(queue);
  const states = STATE_TABS.map(([name]) => name);
  const initial = useRef(states.find((name) => counts[name] > 0) ?? 'ready');
  const state = states.find((name) => name === params.state) ?? initial.current;
  const query = { place: state, brief: 'true', newest: String(state === 'dead') };
  const scope = withQuery(`${queuePath(queue.name)}/jobs`, query);
  const list = useApi<{ jobs: readonly ApiJobBrief[] }>(`${scope}&limit=${useLimit()}`, { scope });
  const columns: readonly TableColumn<ApiJobBrief>[] = [
    { name: 'Payload', kind: 'code', cell: (job) => job.payload_start || '–' },
    { name: 'Added', kind: 'short', cell: (job) => relativeTime(job.enqueued_at) },
    { name: 'State', kind: 'short', cell: (job) => stateBadge(job, workers) },
    { name: 'Tries', kind: 'short', cell: (job) => `${job.tries} of ${job.max_retries}` },
    { name: 'Last error', cell: ({ reason }) => reason || '–' },
  ];
  return (
    <WorkList
      id="jobs"
      noun="job"
      tabs={STATE_TABS}
      state={state}
      counts={counts}
      columns={columns}
      items={{ ...list, data: list.data?.jobs }}
      actions={jobActions(queue.name)}
      shownAs={shownAs}
      countAll={() => countJobs(queue.name, state)}
      link={({ id }) => linkWith({ job: id })}
      empty={<Empty icon="jobs" title={`No job is ${state}.`} />}
    />
  );
}

function JobDrawer({ id, queue: { name }, workers }: QueueProps & { id: string }) {
  const { mayWrite } = useSession();
  const path = `${queuePath(name)}/jobs/${encodeURIComponent(id)}`;
  const details = usePoll(path, async (): Promise<JobDetails> => {
    const text = await api.text(path);
    return { ...JSON.parse(text), payload: extractPayload(text) };
  });
  return (
    <WorkDrawer
      noun="job"
      title={`Job ${id}`}
      details={details}
      shownAs={shownAs}
      actionsOf={() => jobActions(name)}
      buttons={(job) => mayWrite && <Button onClick={() => addJob(name, job)}>Add a copy</Button>}
      gone={
        <Empty icon="jobs" title="This job is not in the queue.">
          A job leaves its queue when it is completed, moved or deleted.
        </Empty>
      }
    >
      {(job) => (
        <>
          <Facts rows={factsOf(job, workers)} />
          <TextBlock title="Stack trace" text={job.stack ?? ''} />
          <TextBlock title="Payload" text={job.payload} />
        </>
      )}
    </WorkDrawer>
  );
}

function factsOf(job: JobDetails, workers: readonly Worker[]): FactRows {
  return [
    ['State', stateBadge(job, workers)],
    ['Tries', `${job.tries} of ${job.max_retries}`],
    ['Last error', job.reason],
    ['Added', relativeTime(job.enqueued_at)],
    ['Priority', job.priority],
    ['Group', job.group],
    ...Object.entries(job.headers).map(([name, value]) => [`Header ${name}`, value] as const),
  ];
}
