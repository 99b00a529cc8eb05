// The scheduler's state in the store, which all nodes share. The keys sit beside those of the mail
// queue (<q> in client/jobs/keys.ts), so they are on the same shard and are never evicted:
//
//   <q>destinations        hash, name -> JSON: concurrency window, next start under the rate limit
//   <q>slots:<name>        zset, slot -> end of its lease; one slot per open connection
//   <q>wanted              set of destinations for which a node is waiting for a slot
//   <q>pauses              hash, scope -> JSON: consecutive failures, end of the pause, its probe
//   <q>throttled, paused   zsets, name or scope -> until when operators see it
//   <q>destination-expiry, pause-expiry   zsets, name or scope -> when sweep() deletes it
//
// The scripts are steps of the queue: they run once even if they are resent after a failover, and
// they run when the store is out of memory.

import { QueueKeys } from '../../../client/jobs/keys.js';
import { queueScript, type Script } from '../../../client/jobs/lua.js';
import { QueueSteps, type StepOptions } from '../../../client/jobs/steps.js';
import type { JobStore } from '../../../client/jobs/store.js';
import type { Clock } from '../../../platform/clock.js';
import { GROUP_PREFIX, resumeDestinations, schedulerKey } from '../../queue/destination-status.js';
import type { Signal } from '../feedback.js';
import type { DestinationLimits } from '../routing/destination-limits.js';
import * as lua from './lua/texts.js';

export const PAUSE_MS_MAX = 300_000;
const SWEEP_BATCH = 200;

const VALUES = {
  GROUP_PREFIX,
  PAUSE_MS_MAX,
  /** Connections to a destination before any delivery has succeeded. */
  INITIAL_WINDOW: 5,
  /** A window that has shrunk does not grow for this long. */
  COOLDOWN_MS: 5_000,
  /** How far ahead a delivery may reserve its start under a rate limit. */
  RESERVE_MS: 2_000,
  WANTED_MS: 2_000,
  /** Longer than the longest interval between two renewals of a slot. */
  DESTINATION_TTL_MS: 1_800_000,
  /** Longer than mail is postponed for a pause. */
  PAUSE_TTL_MS: 7_200_000,
};

const acquire = queueScript('delivery_acquire', lua.acquire, VALUES);
const report = queueScript('delivery_report', lua.report, VALUES);
const requeue = queueScript('delivery_requeue', lua.requeue, VALUES);
const renew = queueScript('delivery_renew', lua.renew, VALUES);
const sweep = queueScript('delivery_sweep', lua.sweep, VALUES);

interface JobLease {
  readonly id: string;
  readonly token: string;
}

export interface SlotName {
  readonly destination: string;
  readonly id: string;
}

export interface SlotRequest {
  readonly limits: DestinationLimits;
  /** A new slot, or one that the node already holds. */
  readonly slot: string;
  readonly leaseMs: number;
  /** A pause of any of these scopes holds the delivery back, unless it is the last attempt. */
  readonly scopes: readonly string[];
  readonly isLastAttempt: boolean;
  /** The job to move into the destination's group. */
  readonly lease: JobLease | undefined;
}

export type SlotReply =
  /** Start in `ms`. A steady destination has its full window, no rate limit and no failures. */
  | { readonly is: 'granted'; readonly ms: number; readonly isSteady: boolean }
  /** `ms` is the rest of the pause, or how long its probe has been running. */
  | { readonly is: 'paused' | 'probing'; readonly ms: number; readonly reason: string }
  /** All slots are taken, possibly by idle connections. */
  | { readonly is: 'full' }
  /** The message has to wait its turn in the queue. */
  | { readonly is: 'backlog' };

export interface DeliveryFeedback {
  readonly limits: DestinationLimits;
  readonly slot: string;
  readonly releases: boolean;
  readonly signal: Signal;
  readonly reason: string;
  /** All scopes of the delivery, those that proved healthy, and the scope that failed. */
  readonly scopes: readonly string[];
  readonly healthy: readonly string[];
  readonly failed: string | undefined;
  /** This many consecutive failures pause the failed scope. */
  readonly threshold: number;
  readonly firstPauseMs: number;
  readonly longestPauseMs: number;
}

export interface ReportReply {
  /** The server refused this connection while the cluster had other connections to it. */
  readonly isOverLimit: boolean;
  /** The length of the pause that begins now, or 0. */
  readonly pauseMs: number;
  /** The scope whose pause this delivery ended. */
  readonly resumed?: string;
}

export interface Requeue {
  readonly lease: JobLease;
  readonly destination: string;
  readonly delayMs: number;
  /** Empty keeps the reason of the last attempt. */
  readonly reason: string;
}

export class SlotStore {
  readonly #store: JobStore;
  readonly #namespace: string;
  readonly #steps: QueueSteps;

  constructor(store: JobStore, namespace: string, clock: Clock, options: StepOptions) {
    this.#store = store;
    this.#namespace = namespace;
    this.#steps = new QueueSteps(store, new QueueKeys(namespace, 'q'), clock, options);
  }

  acquire(request: SlotRequest): Promise<SlotReply> {
    return this.#run(acquire, request);
  }

  report(request: DeliveryFeedback): Promise<ReportReply> {
    return this.#run(report, request);
  }

  /** False if the job's lease is lost. */
  async requeue(request: Requeue): Promise<boolean> {
    return (await this.#run(requeue, request)) === 1;
  }

  /** A `leaseMs` of 0 releases the slots. */
  async renew(held: readonly SlotName[], leaseMs: number): Promise<void> {
    const slots = held.map(({ destination, id }) => ({ destination, id }));
    await this.#run(renew, { slots, leaseMs });
  }

  async wanted(): Promise<readonly string[]> {
    const key = schedulerKey(this.#namespace, 'wanted');
    return (await this.#store.command('smembers', key)) as string[];
  }

  resume(): Promise<void> {
    return resumeDestinations(this.#store, this.#namespace);
  }

  /** Deletes the state of destinations that are no longer in use. */
  async sweep(): Promise<void> {
    let deleted = SWEEP_BATCH;
    while (deleted >= SWEEP_BATCH) deleted = await this.#run(sweep, { max: SWEEP_BATCH });
  }

  async #run<T>(script: Script, request: object): Promise<T> {
    // A truncated reply may end in half a surrogate pair, which cjson refuses.
    const text = JSON.stringify(request, (_, value: unknown) =>
      typeof value === 'string' ? value.replace(/\p{Cs}/gu, '?') : value,
    );
    return JSON.parse(await this.#steps.run(script, [text])) as T;
  }
}
