// Merges the lease() calls of one event loop turn into one script call. Many workers that lease one
// job each then cost little more than one worker that leases many jobs.

import type { BatchTiming } from './group-commit.js';
import { DATA_BYTES_MAX, type Job } from './job.js';
import type { LanePolicy } from './lanes.js';
import { Batch, type QueueSteps } from './steps.js';

/** All but `once` wait for more jobs if they get fewer than `max`. See lua/lease.lua. */
export type LeaseCaller = 'once' | 'watcher' | 'worker' | 'idle' | 'passing' | 'guarding';

interface LeaseRequest {
  readonly max: number;
  readonly maxBytes?: number | undefined;
  readonly leaseMs: number;
  readonly caller: LeaseCaller;
}

export interface LeaseReply {
  readonly jobs: Job[];
  /** Time in ms until more jobs may be ready. Infinity if no job is due later. */
  readonly dueMs: number;
  /** `next`: a suspect waits for an `idle` caller. `taken`: the only job in `jobs` is a suspect. */
  readonly suspect: 'next' | 'taken' | null;
}

/** Loads leased jobs. `states` holds their state records if the lease reply included them. */
type JobLoader = (
  token: string,
  ids: readonly string[],
  states: readonly (string | null)[] | null,
) => Promise<Job[]>;

interface LeasedJobs {
  readonly load: JobLoader;
  readonly release: (job: Job) => Promise<unknown>;
}

const JOBS_MAX = 1_000;
/** In the mail queue, the time that workers have to reconnect and renew after an outage. */
const RECLAIM_GRACE_MS = 5_000;

export class SharedLeases {
  readonly #steps: QueueSteps;
  readonly #jobs: LeasedJobs;
  readonly #lanes: LanePolicy | undefined;
  readonly #requestBatch: Batch<LeaseRequest, LeaseReply>;

  constructor(steps: QueueSteps, timing: BatchTiming, jobs: LeasedJobs, lanes?: LanePolicy) {
    this.#lanes = lanes;
    this.#steps = steps;
    this.#jobs = jobs;
    this.#requestBatch = new Batch(timing, (asked) => this.#leaseForAll(asked));
  }

  ask(asked: LeaseRequest): Promise<LeaseReply> {
    const { max, maxBytes = Number.POSITIVE_INFINITY } = asked;
    // The size limit covers a whole script call, so a request that could reach it runs alone.
    if (max * DATA_BYTES_MAX > maxBytes) return this.#lease(asked, maxBytes);
    if (asked.caller === 'idle') return this.#lease(asked);
    const reply = this.#requestBatch.add(asked);
    const lanes = this.#lanes;
    if (lanes === undefined || lanes.avoidedGroups().length === 0) return reply;
    return reply.then(async (found) => {
      if (found.jobs.length === 0) await lanes.backOff();
      return found;
    });
  }

  async #leaseForAll(asked: readonly LeaseRequest[]): Promise<readonly LeaseReply[]> {
    if (asked.length === 1) return [await this.#lease(asked[0]!)];
    const replies = new Map<LeaseRequest, LeaseReply>();
    const kindOf = ({ leaseMs, caller }: LeaseRequest): string => `${leaseMs} ${caller}`;
    const step = async (kind: string): Promise<void> => {
      const same = asked.filter((each) => kindOf(each) === kind);
      const wanted = same.reduce((sum, { max }) => sum + max, 0);
      const found = await this.#lease({ ...same[0]!, max: Math.min(wanted, JOBS_MAX) });
      for (const each of same) {
        const jobs = found.jobs.splice(0, each.max);
        replies.set(each, { ...found, jobs, dueMs: jobs.length < each.max ? found.dueMs : 0 });
      }
    };
    await Promise.all([...new Set(asked.map(kindOf))].map(step));
    return asked.map((each) => replies.get(each)!);
  }

  async #lease({ max, leaseMs, caller }: LeaseRequest, maxBytes?: number): Promise<LeaseReply> {
    const args: (string | number)[] = [max, leaseMs, caller];
    if (maxBytes !== undefined) args.push('', maxBytes);
    else if (this.#lanes !== undefined) {
      args.push('', '', this.#lanes.avoidedGroups().join(' '), Math.min(leaseMs, RECLAIM_GRACE_MS));
    }
    const onLeased = this.#lanes?.beforeLease?.();
    const reply = await this.#steps.lease(args, (late) => void this.#giveBack(late));
    const leased = await this.#parse(reply);
    if (leased.jobs.length > 0) onLeased?.(leased.jobs);
    return leased;
  }

  async #parse(reply: unknown): Promise<LeaseReply> {
    const [text, ...states] = (Array.isArray(reply) ? reply : [reply]) as [string];
    const [firstLine = '', ...ids] = text.split('\n');
    if (ids.length === 0) return { jobs: [], ...parseWait(firstLine) };
    const [token = '', wait = '0'] = firstLine.split(' ');
    const jobs = await this.#jobs.load(token, ids, states.length === 0 ? null : states);
    return { jobs, ...parseWait(wait) };
  }

  /** A client sends its queued commands after an outage. Their jobs would each lose an attempt. */
  async #giveBack(reply: unknown): Promise<void> {
    try {
      const { jobs } = await this.#parse(reply);
      await Promise.all(jobs.map((job) => this.#jobs.release(job)));
    } catch {
      // The leases expire.
    }
  }
}

function parseWait(wait: string): Omit<LeaseReply, 'jobs'> {
  if (wait === 'suspect') return { dueMs: 0, suspect: 'next' };
  if (wait === 'alone') return { dueMs: 0, suspect: 'taken' };
  return { dueMs: wait === '-1' ? Number.POSITIVE_INFINITY : Number(wait), suspect: null };
}
