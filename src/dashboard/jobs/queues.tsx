// The searchable list of job queues, with failing queues first.

import { useRef } from 'preact/hooks';
import type { Queue, QueueList } from '../../gateway/api-types.js';
import { asShown } from '../as-shown.js';
import { Command } from '../components/advice.js';
import { Card, Empty, Loaded } from '../components/card.js';
import { Button, SearchForm, SearchInput } from '../components/controls.js';
import { ShowMore, useLimit } from '../components/show-more.js';
import { Table, type TableColumn } from '../components/table.js';
import { age, count, rate } from '../format.js';
import { useUrl } from '../shell/navigation.js';
import { type Polled, useApi } from '../shell/polling.js';
import { useSession } from '../shell/session.js';
import { linkTo, withQuery } from '../shell/url.js';
import {
  deleteUnusableQueue,
  LIST_TIMEOUT_MS,
  retryDeadJobs,
  runTestJob,
  togglePause,
} from './queue-actions.js';

interface QueueRow extends Queue {
  /** Completed jobs per second. Null until there are two samples. */
  readonly throughput: number | null;
}

/** Number of samples over which throughput is averaged. */
const RATE_SAMPLES = 6;
/** A node reads the statistics of each listed queue, so a long list is polled less often. */
const QUEUES_PER_SECOND = 100;

const columns: readonly TableColumn<QueueRow>[] = [
  { name: 'Queue', cell: ({ name }) => name },
  { name: 'Dead', kind: 'number', cell: ({ dlq }) => count(dlq), odd: ({ dlq }) => dlq > 0 },
  {
    name: 'Ready',
    kind: 'number',
    cell: ({ ready, paused, problem }) => problem ?? `${count(ready)}${paused ? ', paused' : ''}`,
    odd: ({ paused, problem }) => paused || problem !== undefined,
  },
  { name: 'Leased', kind: 'number', cell: ({ inflight }) => count(inflight) },
  { name: 'Delayed', kind: 'number', cell: ({ delayed }) => count(delayed) },
  { name: 'Held', kind: 'number', cell: ({ held }) => count(held) },
  {
    name: 'Oldest',
    kind: 'number',
    cell: ({ ready, oldest_at: at }) => (ready > 0 && at !== null ? age(at) : '–'),
  },
  {
    name: 'Done per second',
    kind: 'number',
    cell: ({ throughput }) => (throughput === null ? '–' : rate(throughput)),
  },
];

function useThroughput(list: QueueList | undefined): QueueRow[] {
  const samples = useRef<readonly QueueList[]>([]);
  if (list === undefined) return [];
  // Skip cached lists, and older lists from another node behind a load balancer.
  if (list.time > (samples.current.at(-1)?.time ?? 0)) {
    samples.current = [...samples.current, list].slice(-RATE_SAMPLES);
  }
  return list.queues.map((queue) => {
    const [first, ...later] = samples.current.flatMap(({ time, queues }) =>
      queues
        .filter(({ name }) => name === queue.name)
        .map(({ totals }) => ({ time, done: totals.acked ?? 0 })),
    );
    const last = later.at(-1);
    if (first === undefined || last === undefined) return { ...queue, throughput: null };
    const seconds = (last.time - first.time) / 1000;
    return { ...queue, throughput: Math.max(0, last.done - first.done) / seconds };
  });
}

function queueButtons(queue: Queue, list: Polled<QueueList>) {
  const { name, problem, dlq, paused } = queue;
  const isUnusable = asShown(
    list,
    ({ queues }) => queues.find((each) => each.name === name)?.problem,
  );
  // Valid queues are deleted from their own page instead.
  if (problem !== undefined)
    return (
      <Button about={name} onClick={() => deleteUnusableQueue(name, isUnusable)}>
        Delete
      </Button>
    );
  return (
    <>
      {dlq > 0 && (
        <Button about={name} onClick={() => retryDeadJobs(name)}>
          Retry dead
        </Button>
      )}
      <Button about={name} onClick={() => togglePause(queue)}>
        {paused ? 'Resume' : 'Pause'}
      </Button>
    </>
  );
}

export function Queues() {
  const { mayWrite } = useSession();
  const { find } = useUrl().params;
  const limit = useLimit();
  const scope = withQuery('v1/queues/', { stats: 'true', find });
  const list = useApi<QueueList>(`${scope}&limit=${limit}`, {
    scope,
    everyMs: Math.ceil(limit / QUEUES_PER_SECOND) * 1000,
    timeoutMs: LIST_TIMEOUT_MS,
  });
  const rows = useThroughput(list.data);
  const { failed, total = 0, found = 0 } = list.data ?? {};
  const tools = (
    <>
      <SearchForm resets={['limit']}>
        <SearchInput name="find" label="Find a queue" />
      </SearchForm>
      {mayWrite && failed && failed.queues > 1 && (
        <Button onClick={() => retryDeadJobs()}>Retry all dead jobs</Button>
      )}
      {mayWrite && <Button onClick={runTestJob}>Send a test job</Button>}
    </>
  );
  return (
    <Card title="Job queues" tools={tools}>
      <Loaded from={list}>
        {(data) => (
          <Table
            id="queues"
            columns={columns}
            items={rows}
            keyOf={({ name }) => name}
            link={({ name }) => linkTo('jobs', { queue: name })}
            buttons={mayWrite && ((queue) => queueButtons(queue, list))}
            empty={<NoQueues list={data} />}
          />
        )}
      </Loaded>
      {rows.length < total && (
        <p class="quiet">
          {rows.length} of {count(total)} queues, sorted by dead and ready jobs.
        </p>
      )}
      <ShowMore total={found} />
    </Card>
  );
}

function NoQueues({ list }: { list: QueueList }) {
  if (list.total > 0) return <Empty title="No queue matches." />;
  if (list.is_restricted)
    return (
      <Empty icon="lock" title="No job queue that you may read">
        Your user's key patterns do not cover all queues. The keys of a queue start with{' '}
        <code>{'helios:jobs:{NAME}'}</code>.
      </Empty>
    );
  return (
    <Empty icon="jobs" title="No job queues yet">
      The first job creates its queue. Add one with <Command text="helios-cli jobs add" />, the HTTP
      API or the <code>helios-atlas/jobs</code> library.
    </Empty>
  );
}
