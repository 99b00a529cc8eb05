// The searchable list of job queues, with failing queues first.

import type { Queue, QueueList } from '../gateway/api-types.js';
import type { ApiConnection } from './connection.js';
import { confirmAction } from './dialog.js';
import { button, byId, setText } from './element.js';
import { count, duration, rate } from './format.js';
import { ItemTable, type TableColumn } from './item-table.js';
import { askToPause, type JobsPanel, queuePath } from './jobs-panel.js';
import { pluralize } from './work-list.js';

interface QueueRow extends Queue {
  /** Completed jobs per second. Null until there are two samples. */
  readonly pace: number | null;
}

function oldestJobAge({ ready, oldest_at: oldest }: Queue): string {
  if (ready === 0 || oldest === null) return '–';
  return duration(Math.max(0, (Date.now() - oldest) / 1000));
}

const columns: readonly TableColumn<QueueRow>[] = [
  { name: 'Queue', text: ({ name }) => name },
  { name: 'Failed', text: ({ dlq }) => count(dlq), odd: ({ dlq }) => dlq > 0 },
  {
    name: 'Waiting',
    text: ({ ready, paused, problem }) => problem ?? `${count(ready)}${paused ? ', paused' : ''}`,
    odd: ({ paused, problem }) => paused || problem !== undefined,
  },
  { name: 'Oldest', text: oldestJobAge },
  { name: 'Later', text: ({ delayed, held }) => count(delayed + held) },
  { name: 'Running', text: ({ inflight }) => count(inflight) },
  { name: 'Done per second', text: ({ pace }) => (pace === null ? '–' : rate(pace)) },
];

/** Number of samples over which throughput is averaged. */
const RATE_SAMPLES = 6;
const QUEUES_SHOWN = 20;
/** Maximum number of queues that "Retry all failed" covers. */
const RETRY_QUEUES_MAX = 1000;
/** A longer timeout, because the first scan of thousands of queues is slow. */
const TIMEOUT_MS = 10_000;
/** The temporary queue for test jobs. */
const TEST_QUEUE = 'dashboard-test';

export class QueuesPanel {
  readonly #connection: ApiConnection;
  readonly #notify: (text: string) => void;
  readonly #getJobsPanel: () => JobsPanel;
  readonly #table: ItemTable<QueueRow>;
  /** Recent samples of each queue's completed count, oldest first. */
  #samples: readonly { readonly time: number; readonly done: ReadonlyMap<string, number> }[] = [];
  #queues: readonly QueueRow[] = [];
  #failedCounts: QueueList['failed'] = { queues: 0, jobs: 0 };
  #mayChange = false;
  readonly #searchInput = byId('find-queue') as HTMLInputElement;

  constructor(connection: ApiConnection, notify: (text: string) => void, jobs: () => JobsPanel) {
    this.#connection = connection;
    this.#notify = notify;
    this.#getJobsPanel = jobs;
    this.#table = new ItemTable(byId('queues'), {
      columns,
      key: ({ name }) => name,
      buttons: (name) => this.#createButtons(name),
      open: (name) => jobs().open(name),
    });
    this.#searchInput.oninput = () => void this.refresh().catch(() => {});
    byId('test-job').onclick = () => void this.#runTestJob();
    byId('retry-all').onclick = () => void this.#retryAll();
  }

  /** Names of the valid queues currently shown. */
  get names(): readonly string[] {
    return this.#queues.filter(({ problem }) => problem === undefined).map(({ name }) => name);
  }

  allow(mayChange: boolean): void {
    this.#mayChange = mayChange;
    byId('test-job').hidden = !mayChange;
  }

  async refresh(): Promise<void> {
    if (this.#getJobsPanel().isOpen) return;
    const find = this.#searchInput.value.trim();
    const query = new URLSearchParams({ stats: 'true', limit: String(QUEUES_SHOWN), find });
    const list = await this.#connection.get<QueueList>(`v1/queues/?${query}`, TIMEOUT_MS);
    // Discard the response if the search text has changed.
    if (find !== this.#searchInput.value.trim()) return;
    const { total, found, failed } = list;
    this.#queues = this.#withThroughput(list);
    this.#failedCounts = failed;
    this.#table.show(this.#queues);
    byId('no-queues').hidden = total > 0;
    byId('queues').hidden = total === 0;
    this.#searchInput.hidden = total <= QUEUES_SHOWN;
    byId('more-queues').hidden = found <= QUEUES_SHOWN && find === '';
    const shown = `${Math.min(QUEUES_SHOWN, found)} of ${count(total)} queues`;
    setText(byId('more-queues'), `${shown}, sorted by failed and waiting jobs.`);
    byId('retry-all').hidden = !this.#mayChange || failed.queues < 2;
  }

  #withThroughput({ time, queues }: QueueList): QueueRow[] {
    const done = new Map(queues.map(({ name, totals }) => [name, totals.acked ?? 0]));
    // Skip cached lists, and older lists from another node behind a load balancer.
    if (time > (this.#samples.at(-1)?.time ?? 0)) {
      this.#samples = [...this.#samples, { time, done }].slice(-RATE_SAMPLES);
    }
    const last = this.#samples.at(-1)!;
    return queues.map((queue) => {
      const first = this.#samples.find((sample) => sample.done.has(queue.name)) ?? last;
      const [before = 0, now = 0] = [first, last].map((sample) => sample.done.get(queue.name));
      const seconds = (last.time - first.time) / 1000;
      return { ...queue, pace: seconds <= 0 ? null : Math.max(0, now - before) / seconds };
    });
  }

  #createButtons(name: string): { all: HTMLButtonElement[]; update: (queue: QueueRow) => void } {
    const current = (): QueueRow => this.#queues.find((queue) => queue.name === name)!;
    const retry = button('Retry failed', () => this.#retryFailedJobs(current()));
    const pause = button('Pause', () => this.#togglePause(current()));
    const remove = button('Delete', () => this.#deleteQueue(name));
    const update = ({ dlq, paused, problem }: QueueRow): void => {
      retry.hidden = !this.#mayChange || dlq === 0;
      pause.hidden = !this.#mayChange || problem !== undefined;
      // Valid queues are deleted from their detail view instead.
      remove.hidden = !this.#mayChange || problem === undefined;
      setText(pause, paused ? 'Resume' : 'Pause');
    };
    return { all: [retry, pause, remove], update };
  }

  async #retryFailedJobs({ name, dlq }: QueueRow): Promise<void> {
    const why = await this.#lastFailure(name);
    const done = await confirmAction({
      title: `Retry ${dlq === 1 ? '1 failed job' : `${count(dlq)} failed jobs`} of ${name}`,
      text: `${why}Their attempts are reset, and they run as soon as a worker is free. Fix the cause of the failure first.`,
      verb: 'Retry',
      run: () => this.#connection.change('retryJobs', { queue: name }),
    });
    if (done) this.#notify(`Failed jobs of ${name} run again.`);
  }

  async #retryAll(): Promise<void> {
    const { queues, jobs } = this.#failedCounts;
    const names = `${count(queues)} queues`;
    const done = await confirmAction({
      title: `Retry ${pluralize(jobs, 'failed job')} of ${names}`,
      text: 'Their attempts are reset, and they run as soon as a worker is free. Fix the cause of the failure first.',
      verb: 'Retry',
      run: async () => {
        const path = `v1/queues/?stats=true&limit=${RETRY_QUEUES_MAX}`;
        const list = await this.#connection.get<QueueList>(path, TIMEOUT_MS);
        for (const { name } of list.queues.filter(({ dlq }) => dlq > 0)) {
          await this.#connection.change('retryJobs', { queue: name });
        }
      },
    });
    if (done) this.#notify(`Failed jobs of ${names} run again.`);
  }

  /** Describes the queue's latest failure. Empty if it is unknown. */
  async #lastFailure(queue: string): Promise<string> {
    const path = `${queuePath(queue)}/jobs?place=dead&brief=true&newest=true&limit=1`;
    const { jobs } = await this.#connection
      .get<{ jobs: readonly { reason: string }[] }>(path)
      .catch(() => ({ jobs: [] }));
    const reason = jobs[0]?.reason ?? '';
    return reason === '' ? '' : `The last one failed with "${reason}". `;
  }

  async #togglePause({ name, paused }: QueueRow): Promise<void> {
    const done = await askToPause(this.#connection, name, paused);
    if (done) this.#notify(paused ? `${name} was resumed.` : `${name} is paused.`);
  }

  async #deleteQueue(name: string): Promise<void> {
    const done = await confirmAction({
      title: `Delete ${name}`,
      text: 'This is not a usable job queue. Keys written by other programs are kept.',
      verb: 'Delete',
      run: () => this.#connection.change('deleteQueue', { queue: name }),
    });
    if (done) this.#notify(`${name} was deleted.`);
  }

  /** Enqueues, leases and acknowledges a test job. */
  async #runTestJob(): Promise<void> {
    const queue = TEST_QUEUE;
    const started = performance.now();
    try {
      const payload = { sent: new Date().toISOString() };
      await this.#connection.change('addJob', { queue, payload });
      const { jobs } = await this.#connection.change<{
        jobs: readonly { id: string; lease_id: string }[];
      }>('leaseJobs', { queue, max_jobs: 1 });
      for (const { id, lease_id } of jobs) {
        await this.#connection.change('endJob', { job_id: id, lease_id });
      }
      const ms = Math.round(performance.now() - started);
      this.#notify(`The test job was stored, given to a worker and acknowledged in ${ms} ms.`);
      // If a concurrent test has a job in the queue, that test deletes the queue.
      await this.#connection.change('deleteQueue', { queue, only_empty: 'true' }).catch(() => {});
    } catch (error) {
      this.#notify(`The test job failed: ${(error as Error).message}`);
    }
  }
}
