// Serves job queues (src/client/jobs/) to the HTTP API. Requests of one turn are batched into one
// script call per queue, across callers. The script therefore runs as the node, and this class
// first checks that each caller may read or write the queue's keys.

import { JobQueue } from '../client/jobs/queue.js';
import { displayName, isQueueName, type StatsOrProblem } from '../client/jobs/queue-names.js';
import { type JobStore, RedisJobStore } from '../client/jobs/store.js';
import type { Logger } from '../observe/logger.js';
import { HttpError } from '../platform/http/http.js';
import type { RespServer } from '../store/server/connection/resp-server.js';
import type { ApiCaller } from './access/authentication.js';
import { nameOf } from './access/roles.js';
import { CachedValue } from './cached-value.js';
import { untilReadable } from './group-calls.js';
import { HttpWorkers } from './http-workers.js';
import { InternalClient } from './internal-client.js';
import { type CountedQueue, JobCensus } from './job-census.js';
import { LocalReads } from './local-reads.js';
import type { QueueSource } from './queue-watch.js';
import { ScheduledJobs } from './scheduled-jobs.js';

const KEY_PREFIX = 'helios:jobs:';
/** How long an operation may wait, for example for a failover. */
const TIMEOUT_MS = 5000;
/** The largest fraction of time to spend on the statistics that dashboards poll. */
const STATS_DUTY_CYCLE = 0.05;
const STATS_TTL_MS_MAX = 60_000;
/** The size of the LRU cache of open queues. */
const OPEN_QUEUES_MAX = 1000;

const ACL_PROBES = { read: ['hget', 'f'], write: ['hset', 'f', 'v'] } as const;

type NamedStats = readonly [name: string, stats: StatsOrProblem];

interface AllStats {
  /** Unix time in ms. */
  readonly time: number;
  readonly queues: readonly NamedStats[];
}

export interface RankedQueues extends AllStats {
  /** When each queue's oldest waiting job was added, in ms; null if no job is waiting. */
  readonly oldest: readonly (number | null)[];
  /** `total` counts all queues, and `found` counts the queues that match the search. */
  readonly total: number;
  readonly found: number;
  readonly failed: { readonly queues: number; readonly jobs: number };
}

export class JobQueues {
  readonly #server: RespServer;
  readonly #client: InternalClient;
  readonly #store: RedisJobStore;
  /** Reads have their own connection, so they do not wait behind writes that lack a quorum. */
  readonly #readStore: RedisJobStore;
  readonly #openQueues = { read: new Map<string, JobQueue>(), write: new Map<string, JobQueue>() };
  readonly #census: JobCensus;
  /** The time of the census's last refresh. */
  readonly #censusTime: CachedValue<number>;
  readonly #localReads: LocalReads;
  readonly workers = new HttpWorkers();
  readonly #scheduledJobs: ScheduledJobs;

  constructor(server: RespServer, logger: Logger) {
    this.#server = server;
    this.#client = new InternalClient(server);
    this.#store = new RedisJobStore(this.#client, server.clock);
    this.#readStore = new RedisJobStore(new InternalClient(server), server.clock);
    this.#localReads = new LocalReads(server);
    const { clock } = server;
    const { slots, keyspace } = server.group.machine;
    const source: QueueSource = {
      prefix: KEY_PREFIX,
      reads: () => this.#reader,
      keyspace: () => (slots.map === null ? keyspace : null),
    };
    this.#census = new JobCensus(source, clock);
    this.#censusTime = new CachedValue(clock, () => this.#refreshCensus(), {
      dutyCycle: STATS_DUTY_CYCLE,
      maxTtlMs: STATS_TTL_MS_MAX,
    });
    const open = (name: string): JobQueue => this.#openQueue(name, this.#store);
    this.#scheduledJobs = new ScheduledJobs({ source, open, clock, logger });
    slots.onChange(() => {
      // A removed shard must stay empty, so that it can be added again.
      if (!slots.isJoined && keyspace.size === 0) clock.endOfTurn(() => this.workers.close());
    });
  }

  /** In a sharded cluster, reads need a client, because another shard may own the queue. */
  get #reader(): Pick<JobStore, 'command'> {
    return this.#server.group.machine.slots.map === null ? this.#localReads : this.#readStore;
  }

  /** Throws an HttpError if the caller lacks permission, and E_JOB for an invalid name. */
  of(caller: ApiCaller, name: string, use: keyof typeof ACL_PROBES): JobQueue {
    if (!this.#mayAccess(caller, name, use)) throw this.#forbiddenError(caller, name, use);
    return this.#cachedQueue(name, use);
  }

  #forbiddenError({ user }: ApiCaller, name: string, use: keyof typeof ACL_PROBES): HttpError {
    return new HttpError(
      403,
      `the user ${nameOf(user)} may not ${use} the queue ${displayName(name)}`,
    );
  }

  /** The sorted names of the queues that the caller may read. */
  async names(caller: ApiCaller): Promise<readonly string[]> {
    return (await this.#queueNames())
      .filter((name) => this.#mayAccess(caller, name, 'read'))
      .map(displayName);
  }

  /** No queue has the empty name, so only a pattern for all queues matches its keys. */
  mayReadAll(caller: ApiCaller): boolean {
    return this.#mayAccess(caller, '', 'read');
  }

  /** Statistics of the queues that the caller may read, by name, as of the last census. */
  async stats(caller: ApiCaller): Promise<AllStats> {
    const time = await this.#recentCensus();
    const allowed = this.#readable(caller, this.#census.byName);
    return { time, queues: allowed.map(({ shown, stats }) => [shown, stats]) };
  }

  /** The queues whose names contain `find`, ranked by their dead and waiting jobs. */
  async ranked(caller: ApiCaller, limit: number, find: string): Promise<RankedQueues> {
    await this.#recentCensus();
    const all = this.#readable(caller, this.#census.byUrgency);
    const failed = all.filter(({ stats }) => stats.dead > 0);
    const wanted = find.toLowerCase();
    const found =
      wanted === '' ? all : all.filter(({ shown }) => shown.toLowerCase().includes(wanted));
    // The ranking uses cached statistics, but the returned counts are fresh.
    const queues = await Promise.all(found.slice(0, limit).map((queue) => this.#statsOf(queue)));
    const time = this.#server.group.now();
    const oldest = queues.map(([name, { ready, problem }]) =>
      ready === 0 || problem !== undefined ? null : this.#census.viewOf(name).oldest(),
    );
    const jobs = failed.reduce((sum, { stats }) => sum + stats.dead, 0);
    return {
      time,
      queues,
      oldest: await Promise.all(oldest),
      total: all.length,
      found: found.length,
      failed: { queues: failed.length, jobs },
    };
  }

  async exists(name: string): Promise<boolean> {
    return (await this.#listedName(name)) !== undefined;
  }

  /** Deletes a queue with its jobs, or removes an invalid name from the list of queues. */
  async delete(
    caller: ApiCaller,
    shown: string,
    onlyEmpty: boolean,
  ): Promise<'deleted' | 'missing' | 'in use'> {
    const name = await this.#listedName(shown);
    if (name === undefined) return 'missing';
    if (isQueueName(name)) {
      const isGone = await this.of(caller, name, 'write').delete({ onlyEmpty });
      return isGone ? 'deleted' : 'in use';
    }
    if (!this.#mayAccess(caller, name, 'write')) throw this.#forbiddenError(caller, name, 'write');
    await this.#client.call('srem', `${KEY_PREFIX}queues`, name);
    return 'deleted';
  }

  close(): void {
    this.workers.close();
    this.#scheduledJobs.close();
    this.#census.close();
    for (const ready of Object.values(this.#openQueues)) {
      for (const queue of ready.values()) queue.close();
    }
  }

  async #queueNames(): Promise<readonly string[]> {
    const names = (await this.#readStore.command(
      'smembers',
      `${KEY_PREFIX}queues`,
    )) as readonly string[];
    return [...names].sort();
  }

  /** The name in the list of queues that is displayed as `shown`. */
  async #listedName(shown: string): Promise<string | undefined> {
    if (!isQueueName(shown)) {
      return (await this.#queueNames()).find((each) => displayName(each) === shown);
    }
    const isListed = await this.#readStore.command('sismember', `${KEY_PREFIX}queues`, shown);
    return Number(isListed) === 1 ? shown : undefined;
  }

  /** Resolves with the time of the census. A slow refresh is repeated less often. */
  async #recentCensus(): Promise<number> {
    // The cache must not hide that this node has exceeded its staleness limit.
    if (this.#server.settings.values.readLevel === 'local') await untilReadable(this.#server);
    return this.#censusTime.get();
  }

  async #refreshCensus(): Promise<number> {
    const { group } = this.#server;
    await untilReadable(this.#server);
    await this.#census.refresh(group.now());
    return group.now();
  }

  #readable(caller: ApiCaller, queues: readonly CountedQueue[]): readonly CountedQueue[] {
    if (caller.user.permissions === null) return queues;
    return queues.filter(({ name }) => this.#mayAccess(caller, name, 'read'));
  }

  async #statsOf({ name, shown }: CountedQueue): Promise<NamedStats> {
    return [shown, await this.#census.statsOf(name)];
  }

  #cachedQueue(name: string, use: keyof typeof ACL_PROBES): JobQueue {
    const ready = this.#openQueues[use];
    const queue =
      ready.get(name) ?? this.#openQueue(name, use === 'read' ? this.#readStore : this.#store);
    ready.delete(name);
    ready.set(name, queue);
    const [oldest] = ready.keys();
    if (ready.size > OPEN_QUEUES_MAX && oldest !== undefined) {
      ready.get(oldest)?.close();
      ready.delete(oldest);
    }
    return queue;
  }

  #openQueue(name: string, store: JobStore): JobQueue {
    const { clock } = this.#server;
    const delays = { backoffMs: 100, backoffMaxMs: 60_000 };
    const options = { prefix: KEY_PREFIX, timeoutMs: TIMEOUT_MS, ...delays, clock };
    return new JobQueue(store, name, { ...options, parsePayloads: false });
  }

  #mayAccess({ user }: ApiCaller, name: string, use: keyof typeof ACL_PROBES): boolean {
    const [command, ...args] = ACL_PROBES[use];
    const row = this.#server.commands.get(command)!;
    const key = `${KEY_PREFIX}{${name}}:state`;
    return (user.permissions?.denial(row, [command, key, ...args]) ?? null) === null;
  }
}
