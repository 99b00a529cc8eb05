// The job queues, those with failed jobs first. Of many only the first are shown, and those that
// somebody looks for.

import type { Queue, QueueList } from '../gateway/api-types.js';
import type { ApiConnection } from './connection.js';
import { ask } from './dialog.js';
import { button, byId, setText } from './element.js';
import { count, duration, rate } from './format.js';
import { ItemTable, type TableColumn } from './item-table.js';
import { askToPause, type JobsPanel, pathOf } from './jobs-panel.js';
import { amount } from './work-list.js';

interface Measured extends Queue {
  /** Jobs done in a second; null if it is not known yet. */
  readonly pace: number | null;
}

function age({ ready, oldest_at: oldest }: Queue): string {
  if (ready === 0 || oldest === null) return '–';
  return duration(Math.max(0, (Date.now() - oldest) / 1000));
}

const columns: readonly TableColumn<Measured>[] = [
  { name: 'Queue', text: ({ name }) => name },
  { name: 'Failed', text: ({ dlq }) => count(dlq), odd: ({ dlq }) => dlq > 0 },
  {
    name: 'Waiting',
    text: ({ ready, paused, problem }) => problem ?? `${count(ready)}${paused ? ', paused' : ''}`,
    odd: ({ paused, problem }) => paused || problem !== undefined,
  },
  { name: 'Oldest', text: age },
  { name: 'Later', text: ({ delayed, held }) => count(delayed + held) },
  { name: 'Running', text: ({ inflight }) => count(inflight) },
  { name: 'Done per second', text: ({ pace }) => (pace === null ? '–' : rate(pace)) },
];

/** The pace is that of so many looks. */
const LOOKS = 6;
const SHOWN = 20;
/** Queues whose failed jobs are retried with one button, a page after the other. */
const RETRIED = 1000;
/** The first look at thousands of queues takes longer than other answers. */
const ANSWER_MS = 10_000;
/** Of a queue that the page itself makes, and deletes. */
const TEST_QUEUE = 'dashboard-test';

export class QueuesPanel {
  readonly #connection: ApiConnection;
  readonly #say: (text: string) => void;
  readonly #jobs: () => JobsPanel;
  readonly #table: ItemTable<Measured>;
  /** Jobs done by queue at the last looks, the oldest first. */
  #looks: readonly { readonly time: number; readonly done: ReadonlyMap<string, number> }[] = [];
  #queues: readonly Measured[] = [];
  #failed: QueueList['failed'] = { queues: 0, jobs: 0 };
  #mayChange = false;
  readonly #wanted = byId('find-queue') as HTMLInputElement;

  constructor(connection: ApiConnection, say: (text: string) => void, jobs: () => JobsPanel) {
    this.#connection = connection;
    this.#say = say;
    this.#jobs = jobs;
    this.#table = new ItemTable(byId('queues'), {
      columns,
      key: ({ name }) => name,
      buttons: (name) => this.#buttons(name),
      open: (name) => jobs().open(name),
    });
    this.#wanted.oninput = () => void this.refresh().catch(() => {});
    byId('test-job').onclick = () => void this.#test();
    byId('retry-all').onclick = () => void this.#retryAll();
  }

  /** Of the queues that are shown. */
  get names(): readonly string[] {
    return this.#queues.filter(({ problem }) => problem === undefined).map(({ name }) => name);
  }

  allow(mayChange: boolean): void {
    this.#mayChange = mayChange;
    byId('test-job').hidden = !mayChange;
  }

  async refresh(): Promise<void> {
    if (this.#jobs().isOpen) return;
    const find = this.#wanted.value.trim();
    const query = new URLSearchParams({ stats: 'true', limit: String(SHOWN), find });
    const list = await this.#connection.get<QueueList>(`v1/queues/?${query}`, ANSWER_MS);
    // Somebody has typed more meanwhile.
    if (find !== this.#wanted.value.trim()) return;
    const { total, found, failed } = list;
    this.#queues = this.#measure(list);
    this.#failed = failed;
    this.#table.show(this.#queues);
    byId('no-queues').hidden = total > 0;
    byId('queues').hidden = total === 0;
    this.#wanted.hidden = total <= SHOWN;
    byId('more-queues').hidden = found <= SHOWN && find === '';
    const shown = `${Math.min(SHOWN, found)} of ${count(total)} queues`;
    setText(byId('more-queues'), `${shown}, sorted by failed and waiting jobs.`);
    byId('retry-all').hidden = !this.#mayChange || failed.queues < 2;
  }

  #measure({ time, queues }: QueueList): Measured[] {
    const done = new Map(queues.map(({ name, totals }) => [name, totals.acked ?? 0]));
    // The same list may be seen several times, and behind a proxy an older one of another node.
    if (time > (this.#looks.at(-1)?.time ?? 0)) {
      this.#looks = [...this.#looks, { time, done }].slice(-LOOKS);
    }
    const last = this.#looks.at(-1)!;
    return queues.map((queue) => {
      const first = this.#looks.find((look) => look.done.has(queue.name)) ?? last;
      const [before = 0, now = 0] = [first, last].map((look) => look.done.get(queue.name));
      const seconds = (last.time - first.time) / 1000;
      return { ...queue, pace: seconds <= 0 ? null : Math.max(0, now - before) / seconds };
    });
  }

  #buttons(name: string): { all: HTMLButtonElement[]; update: (queue: Measured) => void } {
    const current = (): Measured => this.#queues.find((queue) => queue.name === name)!;
    const retry = button('Retry failed', () => this.#retry(current()));
    const pause = button('Pause', () => this.#pause(current()));
    const remove = button('Delete', () => this.#remove(name));
    const update = ({ dlq, paused, problem }: Measured): void => {
      retry.hidden = !this.#mayChange || dlq === 0;
      pause.hidden = !this.#mayChange || problem !== undefined;
      // Others are deleted where their jobs are seen.
      remove.hidden = !this.#mayChange || problem === undefined;
      setText(pause, paused ? 'Resume' : 'Pause');
    };
    return { all: [retry, pause, remove], update };
  }

  async #retry({ name, dlq }: Measured): Promise<void> {
    const why = await this.#lastFailure(name);
    const done = await ask({
      title: `Retry ${dlq === 1 ? '1 failed job' : `${count(dlq)} failed jobs`} of ${name}`,
      text: `${why}Their attempts are reset, and they run as soon as a worker is free. Fix the cause of the failure first.`,
      verb: 'Retry',
      run: () => this.#connection.change('retryJobs', { queue: name }),
    });
    if (done) this.#say(`Failed jobs of ${name} run again.`);
  }

  async #retryAll(): Promise<void> {
    const { queues, jobs } = this.#failed;
    const names = `${count(queues)} queues`;
    const done = await ask({
      title: `Retry ${amount(jobs, 'failed job')} of ${names}`,
      text: 'Their attempts are reset, and they run as soon as a worker is free. Fix the cause of the failure first.',
      verb: 'Retry',
      run: async () => {
        const path = `v1/queues/?stats=true&limit=${RETRIED}`;
        const list = await this.#connection.get<QueueList>(path, ANSWER_MS);
        for (const { name } of list.queues.filter(({ dlq }) => dlq > 0)) {
          await this.#connection.change('retryJobs', { queue: name });
        }
      },
    });
    if (done) this.#say(`Failed jobs of ${names} run again.`);
  }

  /** A sentence, or nothing if it is not known. */
  async #lastFailure(queue: string): Promise<string> {
    const path = `${pathOf(queue)}/jobs?place=dead&brief=true&newest=true&limit=1`;
    const { jobs } = await this.#connection
      .get<{ jobs: readonly { reason: string }[] }>(path)
      .catch(() => ({ jobs: [] }));
    const reason = jobs[0]?.reason ?? '';
    return reason === '' ? '' : `The last one failed with "${reason}". `;
  }

  async #pause({ name, paused }: Measured): Promise<void> {
    const done = await askToPause(this.#connection, name, paused);
    if (done) this.#say(paused ? `${name} was resumed.` : `${name} is paused.`);
  }

  async #remove(name: string): Promise<void> {
    const done = await ask({
      title: `Delete ${name}`,
      text: 'This is not a usable job queue. Keys written by other programs are kept.',
      verb: 'Delete',
      run: () => this.#connection.change('deleteQueue', { queue: name }),
    });
    if (done) this.#say(`${name} was deleted.`);
  }

  /** Sends a job through the whole way that jobs take. */
  async #test(): Promise<void> {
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
      this.#say(`The test job was stored, given to a worker and acknowledged in ${ms} ms.`);
      // Somebody else may be testing too, and then deletes it.
      await this.#connection.change('deleteQueue', { queue, only_empty: 'true' }).catch(() => {});
    } catch (error) {
      this.#say(`The test job failed: ${(error as Error).message}`);
    }
  }
}
