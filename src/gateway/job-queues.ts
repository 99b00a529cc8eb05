// The queues of src/client/jobs/ for the HTTP API. Requests of the same turn share one step of
// their queue, whoever sends them. So the steps run as the node, and the rights of the caller are
// checked first: using a queue takes the right to read or to write its keys.

import { QueueKeys } from '../client/jobs/keys.js';
import { JobQueue } from '../client/jobs/queue.js';
import {
  isQueueName,
  queueName,
  type StatsOrProblem,
  shownName,
  statsOrProblem,
} from '../client/jobs/queue-names.js';
import { QueueView } from '../client/jobs/queue-view.js';
import { type JobStore, RedisJobStore } from '../client/jobs/store.js';
import type { Logger } from '../observe/logger.js';
import { HttpError } from '../platform/http.js';
import type { RespServer } from '../store/server/connection/resp-server.js';
import type { ApiCaller } from './access/authentication.js';
import { nameOf } from './access/roles.js';
import { CachedValue } from './cached-value.js';
import { readable } from './group-calls.js';
import { HttpWorkers } from './http-workers.js';
import { LocalReads } from './local-reads.js';
import { OwnClient } from './own-client.js';
import { ScheduledJobs } from './scheduled-jobs.js';

const PREFIX = 'helios:jobs:';
/** While there is no leader a step waits for the next one. */
const TIMEOUT_MS = 5000;
/** Of the time of a node, for statistics that pages ask for all the time. */
const STATS_SHARE = 0.05;
const STATS_MS_MAX = 60_000;
/** Queues that this node has ready; the one that was not used for longest goes first. */
const READY_MAX = 1000;

const RIGHTS = { read: ['hget', 'f'], write: ['hset', 'f', 'v'] } as const;

type Named = readonly [name: string, stats: StatsOrProblem];

interface AllStats {
  /** ms since 1970. */
  readonly time: number;
  readonly queues: readonly Named[];
}

export interface RankedQueues extends AllStats {
  /** When the job was added that waits for longest, ms; null if none waits. */
  readonly oldest: readonly (number | null)[];
  /** Of all queues, and of those whose names fit. */
  readonly total: number;
  readonly found: number;
  readonly failed: { readonly queues: number; readonly jobs: number };
}

export class JobQueues {
  readonly #server: RespServer;
  readonly #client: OwnClient;
  readonly #store: RedisJobStore;
  /** Reads have their own connection, so they do not wait behind writes that lack a quorum. */
  readonly #readStore: RedisJobStore;
  readonly #ready = { read: new Map<string, JobQueue>(), write: new Map<string, JobQueue>() };
  readonly #stats: CachedValue<AllStats>;
  readonly #localReads: LocalReads;
  readonly workers = new HttpWorkers();
  readonly #scheduled: ScheduledJobs;

  constructor(server: RespServer, logger: Logger) {
    this.#server = server;
    this.#client = new OwnClient(server);
    this.#store = new RedisJobStore(this.#client, server.clock);
    this.#readStore = new RedisJobStore(new OwnClient(server), server.clock);
    this.#localReads = new LocalReads(server);
    this.#stats = new CachedValue(server.clock, () => this.#allStats(), {
      share: STATS_SHARE,
      keptMax: STATS_MS_MAX,
    });
    const open = (name: string): JobQueue => this.#open(name, this.#store);
    const { clock } = server;
    this.#scheduled = new ScheduledJobs({
      reads: () => this.#reads,
      prefix: PREFIX,
      open,
      clock,
      logger,
    });
    const { slots, keyspace } = server.group.machine;
    slots.onChange(() => {
      // A removed shard must stay empty, so that it can be added again.
      if (slots.map === null && keyspace.size === 0) clock.endOfTurn(() => this.workers.close());
    });
  }

  /** Several groups have the queues: the one that is asked may be elsewhere. */
  get #reads(): Pick<JobStore, 'command'> {
    return this.#server.group.machine.slots.map === null ? this.#localReads : this.#readStore;
  }

  /** Throws an HttpError if the caller may not do this, and E_JOB for a name that cannot be. */
  of(caller: ApiCaller, name: string, use: keyof typeof RIGHTS): JobQueue {
    if (!this.#allows(caller, name, use)) throw this.#refusal(caller, name, use);
    return this.#get(name, use);
  }

  #refusal({ user }: ApiCaller, name: string, use: keyof typeof RIGHTS): HttpError {
    return new HttpError(
      403,
      `the user ${nameOf(user)} may not ${use} the queue ${shownName(name)}`,
    );
  }

  /** Those that the caller may read, in order. */
  async names(caller: ApiCaller): Promise<readonly string[]> {
    return (await this.#names())
      .filter((name) => this.#allows(caller, name, 'read'))
      .map(shownName);
  }

  /** The same with their statistics. The more queues there are, the older these may be. */
  async stats(caller: ApiCaller): Promise<AllStats> {
    // The cache must not hide that this node has exceeded its staleness limit.
    if (this.#server.settings.values.readLevel === 'local') await readable(this.#server);
    const { time, queues } = await this.#stats.get();
    const allowed = queues.filter(([name]) => this.#allows(caller, name, 'read'));
    return { time, queues: allowed.map(([name, stats]) => [shownName(name), stats]) };
  }

  /** Those whose names have the text `find`: first those with most failed and waiting jobs. */
  async ranked(caller: ApiCaller, limit: number, find: string): Promise<RankedQueues> {
    const { queues: all } = await this.stats(caller);
    const failed = all.filter(([, { dead }]) => dead > 0);
    const wanted = find.toLowerCase();
    const found = all.filter(([name]) => name.toLowerCase().includes(wanted));
    const first = found.toSorted(compare).slice(0, limit);
    // The order may be some seconds old, but not what is shown.
    const queues = await Promise.all(first.map(([name]) => this.#look(name)));
    const time = this.#server.group.now();
    const oldest = queues.map(([name, { ready, problem }]) =>
      ready === 0 || problem !== undefined ? null : this.#view(name).oldest(),
    );
    const jobs = failed.reduce((sum, [, { dead }]) => sum + dead, 0);
    return {
      time,
      queues,
      oldest: await Promise.all(oldest),
      total: all.length,
      found: found.length,
      failed: { queues: failed.length, jobs },
    };
  }

  /**
   * Deletes a queue with its jobs, or takes what is no queue off the list. `missing`: it is not
   * there, or somebody else has deleted it.
   */
  async delete(
    caller: ApiCaller,
    shown: string,
    onlyEmpty: boolean,
  ): Promise<'deleted' | 'missing' | 'in use'> {
    const name = (await this.#names()).find((each) => shownName(each) === shown);
    if (name === undefined) return 'missing';
    if (isQueueName(name)) {
      const isGone = await this.of(caller, name, 'write').delete({ onlyEmpty });
      return isGone ? 'deleted' : 'in use';
    }
    if (!this.#allows(caller, name, 'write')) throw this.#refusal(caller, name, 'write');
    await this.#client.call('srem', `${PREFIX}queues`, name);
    return 'deleted';
  }

  close(): void {
    this.workers.close();
    this.#scheduled.close();
    for (const ready of Object.values(this.#ready)) {
      for (const queue of ready.values()) queue.close();
    }
  }

  async #names(): Promise<readonly string[]> {
    const names = (await this.#readStore.command(
      'smembers',
      `${PREFIX}queues`,
    )) as readonly string[];
    return [...names].sort();
  }

  async #allStats(): Promise<AllStats> {
    const { group } = this.#server;
    await readable(this.#server);
    const names = await this.#names();
    const queues: Named[] = [];
    for (const name of names) queues.push(await this.#look(name));
    return { time: group.now(), queues };
  }

  async #look(name: string): Promise<Named> {
    return [name, await statsOrProblem(async () => this.#view(name).stats())];
  }

  /** Throws E_JOB for a name that cannot be. */
  #view(name: string): QueueView {
    return new QueueView(this.#reads, new QueueKeys(PREFIX, queueName(name)));
  }

  #get(name: string, use: keyof typeof RIGHTS): JobQueue {
    const ready = this.#ready[use];
    const queue =
      ready.get(name) ?? this.#open(name, use === 'read' ? this.#readStore : this.#store);
    ready.delete(name);
    ready.set(name, queue);
    const [oldest] = ready.keys();
    if (ready.size > READY_MAX && oldest !== undefined) {
      ready.get(oldest)?.close();
      ready.delete(oldest);
    }
    return queue;
  }

  #open(name: string, store: JobStore): JobQueue {
    const { clock } = this.#server;
    const delays = { backoffMs: 100, backoffMaxMs: 60_000 };
    const options = { prefix: PREFIX, timeoutMs: TIMEOUT_MS, ...delays, clock };
    return new JobQueue(store, name, options);
  }

  #allows({ user }: ApiCaller, name: string, use: keyof typeof RIGHTS): boolean {
    const [command, ...args] = RIGHTS[use];
    const row = this.#server.commands.get(command)!;
    const key = `${PREFIX}{${name}}:state`;
    return (user.permissions?.denial(row, [command, key, ...args]) ?? null) === null;
  }
}

function compare([a, one]: Named, [b, other]: Named): number {
  return (
    other.dead - one.dead || digits(other.ready) - digits(one.ready) || (a < b ? -1 : Number(a > b))
  );
}

/** By this, queues seldom change places while somebody wants to click. */
function digits(jobs: number): number {
  return String(jobs).length;
}
