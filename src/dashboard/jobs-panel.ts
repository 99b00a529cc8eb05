// The detail view of one job queue: its jobs, workers, schedules and actions.

import type {
  ApiJob,
  ApiJobBrief,
  ApiJobState,
  Queue,
  Schedule,
  Worker,
} from '../gateway/api-types.js';
import type { ActionName } from './actions.js';
import type { ApiConnection } from './connection.js';
import { showDetails } from './details.js';
import { confirmAction } from './dialog.js';
import { button, byId, setText } from './element.js';
import { count, duration, list, relativeTime } from './format.js';
import type { TableColumn } from './item-table.js';
import { extractPayload, RawPayload } from './payload.js';
import {
  type Action,
  type ActionTarget,
  type BulkChangeResult,
  pluralize,
  WorkList,
} from './work-list.js';

const STATE_TABS: readonly (readonly [ApiJobState, string])[] = [
  ['dead', 'Failed'],
  ['ready', 'Waiting'],
  ['leased', 'Running'],
  ['delayed', 'Delayed'],
  ['held', 'On hold'],
];
const WORKERS_SHOWN = 5;
const SCHEDULES_SHOWN = 5;

export function queuePath(queue: string): string {
  return `v1/queues/${encodeURIComponent(queue)}`;
}

export class JobsPanel {
  readonly #connection: ApiConnection;
  readonly #notify: (text: string) => void;
  readonly #jobList: WorkList<ApiJobBrief>;
  readonly #buttons = {
    add: button('Add a job', () => void this.#promptAddJob('', 5)),
    pause: button('Pause', () => this.#togglePause()),
    remove: button('Delete queue', () => this.#deleteQueue()),
  };
  readonly #moveTargets: () => readonly string[];
  /** The open queue's name, or empty. */
  #queueName = '';
  #mayChange = false;
  #stats: Queue | null = null;
  #workers: readonly Worker[] = [];
  #schedules: readonly Schedule[] = [];

  /** `queues` returns the suggested targets for moving jobs. */
  constructor(
    connection: ApiConnection,
    notify: (text: string) => void,
    queues: () => readonly string[],
  ) {
    this.#connection = connection;
    this.#notify = notify;
    this.#moveTargets = queues;
    this.#jobList = new WorkList(byId('jobs'), {
      what: 'job',
      states: STATE_TABS,
      columns: this.#columns(),
      key: ({ id }) => id,
      notify,
      open: (id) => this.#showJobDetails(id),
      actions: this.#actions(),
      onChange: () => void this.refresh().catch(() => {}),
    });
    byId('jobs-actions').append(...Object.values(this.#buttons));
    byId('all-queues').onclick = () => this.close();
    addEventListener('hashchange', () => this.#syncWithUrl());
    this.#syncWithUrl();
  }

  get isOpen(): boolean {
    return this.#queueName !== '';
  }

  allow(mayChange: boolean): void {
    this.#mayChange = mayChange;
    this.#jobList.allow(mayChange);
    for (const each of Object.values(this.#buttons)) each.hidden = !mayChange;
  }

  /** Opens a queue through the URL fragment, so that the link can be shared. */
  open(name: string): void {
    location.hash = `queue=${encodeURIComponent(name)}`;
  }

  close(): void {
    location.hash = '';
  }

  #syncWithUrl(): void {
    const [, name = ''] = /^#queue=(.+)$/.exec(location.hash) ?? [];
    const before = this.#queueName;
    this.#queueName = decodeURIComponent(name);
    byId('jobs-panel').hidden = !this.isOpen;
    byId('queues-panel').hidden = this.isOpen;
    if (!this.isOpen || this.#queueName === before) return;
    this.#stats = null;
    setText(byId('jobs-title'), this.#queueName);
    setText(byId('jobs-facts'), '');
    this.#jobList.show({}, []);
    byId('jobs-panel').scrollIntoView({ block: 'nearest' });
    void this.#selectInitialTab();
  }

  /** Selects the first non-empty tab, starting with failed jobs. */
  async #selectInitialTab(): Promise<void> {
    await this.refresh().catch(() => {});
    const stats = this.#stats;
    if (stats === null) return;
    const [first] = STATE_TABS.filter(([place]) => jobCounts(stats)[place] > 0);
    this.#jobList.go(first?.[0] ?? 'ready');
  }

  async refresh(): Promise<void> {
    const name = this.#queueName;
    if (name === '') return;
    const { state, limit } = this.#jobList;
    const query = new URLSearchParams({
      place: state,
      brief: 'true',
      newest: String(state === 'dead'),
      limit: String(limit),
    });
    const path = queuePath(name);
    const [stats, { jobs }, { workers }, { schedules }] = await Promise.all([
      this.#connection.get<Queue>(`${path}/stats`),
      this.#connection.get<{ jobs: readonly ApiJobBrief[] }>(`${path}/jobs?${query}`),
      this.#connection.get<{ workers: readonly Worker[] }>(`${path}/workers`),
      // Older versions lack this route.
      this.#connection
        .get<{ schedules: readonly Schedule[] }>(`${path}/schedules`)
        .catch(() => ({ schedules: [] })),
    ]);
    // Discard the response if the user has navigated elsewhere.
    if (name !== this.#queueName || state !== this.#jobList.state || limit !== this.#jobList.limit)
      return;
    this.#stats = stats;
    this.#workers = workers;
    this.#schedules = schedules;
    this.#jobList.show(jobCounts(stats), jobs);
    setText(this.#buttons.pause, stats.paused ? 'Resume' : 'Pause');
    setText(byId('jobs-facts'), this.#summarySentences(stats).join(' '));
  }

  #summarySentences({ paused, oldest_at: oldest, totals }: Queue): readonly string[] {
    const names = this.#workers.map(({ name }) => name);
    const more = names.length - WORKERS_SHOWN;
    const shown = [...names.slice(0, WORKERS_SHOWN), ...(more > 0 ? [`${more} more`] : [])];
    const age = duration(Math.max(0, (Date.now() - (oldest ?? 0)) / 1000));
    return [
      ...(paused ? ['Paused: workers get no jobs.'] : []),
      ...(oldest === null ? [] : [`The oldest job has waited ${age}.`]),
      names.length === 0
        ? 'No active workers.'
        : `${list(shown)} ${names.length === 1 ? 'works' : 'work'} on it.`,
      `${count(totals.acked ?? 0)} completed in total.`,
      ...this.#schedules
        .slice(0, SCHEDULES_SHOWN)
        .map(
          ({ name, next_at: next }) =>
            `${name} is due ${next === null ? 'never' : relativeTime(next)}.`,
        ),
    ];
  }

  #columns(): readonly TableColumn<ApiJobBrief>[] {
    return [
      { name: 'Payload', text: ({ payload_start: start }) => start || '–' },
      { name: 'Added', isShort: true, text: ({ enqueued_at: at }) => relativeTime(at) },
      { name: 'State', isShort: true, text: (job) => this.#stateText(job) },
      {
        name: 'Tries',
        isShort: true,
        text: ({ tries, max_retries: maxTries }) => `${tries} of ${maxTries}`,
      },
      { name: 'Last error', text: ({ reason }) => reason || '–' },
    ];
  }

  #stateText({ id, place, at }: ApiJob): string {
    if (place === 'leased') {
      const worker = this.#workers.find(({ jobs }) => jobs.includes(id));
      return worker === undefined ? 'running' : `at ${worker.name}`;
    }
    if (place === 'dead') return `failed ${relativeTime(at ?? 0)}`;
    if (place === 'delayed') return `due ${relativeTime(at ?? 0)}`;
    return place === 'held' ? 'on hold' : 'waiting';
  }

  #actions(): readonly Action[] {
    const change =
      (name: ActionName) => (chosen: ActionTarget, values: Readonly<Record<string, string>>) =>
        this.#applyAction(name, chosen, values);
    return [
      {
        verb: 'Retry',
        states: ['dead'],
        done: 'run again',
        run: change('runJobs'),
        text: 'Their attempts are reset, and they run as soon as a worker is free. Fix the cause of the failure first.',
      },
      {
        verb: 'Run now',
        states: ['delayed'],
        done: 'run now',
        run: change('runJobs'),
        text: 'They skip their delay and run as soon as a worker is free.',
      },
      {
        verb: 'Release',
        states: ['held'],
        done: 'released',
        run: change('releaseJobs'),
        text: 'They run as soon as a worker is free.',
      },
      {
        verb: 'Hold',
        states: ['ready', 'delayed'],
        done: 'on hold',
        run: change('holdJobs'),
        text: 'Workers do not get them until somebody releases them.',
      },
      {
        verb: 'Move',
        states: ['dead', 'ready', 'delayed', 'held'],
        run: change('moveJobs'),
        text: 'They start over in another queue.',
        done: 'moved',
        fields: [{ name: 'to', label: 'Queue', known: this.#moveTargets }],
      },
      {
        verb: 'Delete',
        states: STATE_TABS.map(([state]) => state),
        run: change('deleteJobs'),
        text: 'They are deleted permanently. Running jobs are not interrupted.',
        done: 'deleted',
      },
    ];
  }

  async #applyAction(
    name: ActionName,
    chosen: ActionTarget,
    values: Readonly<Record<string, string>>,
  ): Promise<BulkChangeResult> {
    const some = 'ids' in chosen ? { job_ids: chosen.ids } : { place: chosen.state };
    const { count: changed, unchanged = [] } = await this.#connection.change<{
      count: number;
      unchanged?: readonly string[];
    }>(name, { queue: this.#queueName, ...some, ...values });
    return { changed, unchanged };
  }

  #showJobDetails(id: string): void {
    const path = `${queuePath(this.#queueName)}/jobs/${encodeURIComponent(id)}`;
    const all = this.#actions();
    showDetails({
      title: `Job ${id}`,
      load: async () => {
        const text = await this.#connection.text(path);
        const job = JSON.parse(text) as ApiJob & { headers: Readonly<Record<string, string>> };
        const { tries, max_retries: maxTries, reason, priority, group, headers } = job;
        const available = this.#mayChange
          ? all.filter(({ states }) => states.includes(job.place))
          : [];
        return {
          facts: [
            ['State', this.#stateText(job)],
            ['Tries', `${tries} of ${maxTries}`],
            ...(reason === '' ? [] : [['Last error', reason] as const]),
            ['Added', relativeTime(job.enqueued_at)],
            ['Priority', String(priority)],
            ...(group === '' ? [] : [['Group', group] as const]),
            ...Object.entries(headers).map(([name, value]) => [`Header ${name}`, value] as const),
          ],
          text: extractPayload(text),
          can: [...available.map(({ verb }) => verb), ...(this.#mayChange ? ['Add a copy'] : [])],
        };
      },
      actions: {
        ...Object.fromEntries(
          all.map((action) => [action.verb, () => this.#jobList.act(action, [id])]),
        ),
        'Add a copy': async () => {
          const text = await this.#connection.text(path);
          return this.#promptAddJob(extractPayload(text), (JSON.parse(text) as ApiJob).priority);
        },
      },
    });
  }

  /** Returns false if the user cancels. */
  async #promptAddJob(payload: string, priority: number): Promise<boolean> {
    const name = this.#queueName;
    const done = await confirmAction({
      title: `Add a job to ${name}`,
      text: 'It runs as soon as a worker is free.',
      verb: 'Add',
      fields: [
        { name: 'payload', label: 'Payload (JSON)', type: 'long', value: payload },
        { name: 'priority', label: 'Priority (0 to 9)', value: String(priority) },
      ],
      run: (values) => {
        const job = { payload: new RawPayload(values.payload!), priority: Number(values.priority) };
        return this.#connection.change('addJob', { queue: name, ...job });
      },
    });
    if (done) this.#notify('1 job added.');
    if (done) await this.refresh().catch(() => {});
    return done;
  }

  async #togglePause(): Promise<void> {
    const name = this.#queueName;
    const paused = this.#stats?.paused ?? false;
    if (await askToPause(this.#connection, name, paused)) {
      this.#notify(paused ? `${name} was resumed.` : `${name} is paused.`);
      await this.refresh().catch(() => {});
    }
  }

  async #deleteQueue(): Promise<void> {
    const name = this.#queueName;
    const jobs = this.#stats === null ? 0 : sum(Object.values(jobCounts(this.#stats)));
    const done = await confirmAction({
      title: `Delete ${name}`,
      text: `${jobs === 0 ? 'It has no jobs.' : `Its ${pluralize(jobs, 'job')} are lost.`} Adding a job recreates the queue.`,
      verb: 'Delete queue',
      run: () => this.#connection.change('deleteQueue', { queue: name }),
    });
    if (!done) return;
    this.#notify(`${name} was deleted.`);
    this.close();
  }
}

/** Toggles a queue's pause after confirmation. Returns false if the user cancels. */
export function askToPause(
  connection: ApiConnection,
  name: string,
  paused: boolean,
): Promise<boolean> {
  const verb = paused ? 'Resume' : 'Pause';
  return confirmAction({
    title: `${verb} ${name}`,
    text: paused
      ? 'Workers get its jobs again.'
      : 'Workers get no more jobs of this queue until it is resumed. New jobs are kept, and running ones finish.',
    verb,
    run: () => connection.change(paused ? 'resumeQueue' : 'pauseQueue', { queue: name }),
  });
}

function jobCounts({ dlq, ready, inflight, delayed, held }: Queue): Record<ApiJobState, number> {
  return { dead: dlq, ready, leased: inflight, delayed, held };
}

function sum(counts: readonly number[]): number {
  return counts.reduce((all, one) => all + one, 0);
}
