// The scheduler's state in the store, which all nodes share. The keys sit beside those of the mail
// queue (<q> in client/jobs/keys.ts), so they are on the same shard and are never evicted:
//
//   <q>destinations        hash, name -> JSON: concurrency window, next start under the rate limit;
//                          <name>/paced -> JSON: the learned pace (lua/pace.lua)
//   <q>slots:<name>        zset, slot -> end of its lease; one slot per open connection
//   <q>budgets             hash, `<address> <provider>` -> JSON: warm-up (lua/warm-up.lua)
//   <q>claim:<hash>        a message is within the budget of a pool that cannot send; expires
//   <q>wanted              set of destinations for which a node is waiting for a slot
//   <q>pauses              hash, scope -> JSON: the pause of each failing path (lua/pauses.lua)
//   <q>parked              zset, all scores 0: `<pause> <position> <id>` of each parked message
//   <q>parking             zset, pause -> when its next batch of parked mail is due
//   <q>unparking           hash, pause -> JSON: the last batch that was released
//   <q>throttled, paused   zsets, name or scope -> until when operators see it
//   <q>destination-expiry, pause-expiry   zsets, name or scope -> when sweep() deletes it
//
// The scripts run through QueueSteps, so they execute exactly once even if they are resent after a
// failover, and also run when the store is out of memory.

import { queueScript, type Script } from '../../../client/jobs/lua.js';
import { QueueSteps, type StepOptions } from '../../../client/jobs/steps.js';
import type { JobStore } from '../../../client/jobs/store.js';
import type { Clock } from '../../../platform/time/clock.js';
import {
  GROUP_PREFIX,
  PACED_MARK,
  PAUSE_SUFFIX,
  PAUSED_REASON,
  resumeDestinations,
} from '../../queue/destination-status.js';
import { BUDGET_REASON, budgetsOf, type SourcePath, WARM_UP } from '../../queue/warm-up-budgets.js';
import { QueueLayout } from '../../queue-layout.js';
import type { Signal } from '../replies/feedback.js';
import type { DestinationLimits } from '../routing/destination-limits.js';
import * as lua from './lua/texts.js';
import type { FailureScopes, ScopedRoute } from './scopes.js';
import type { WarmUpVerdict } from './warm-up.js';

export const PAUSE_MS_MAX = 300_000;
/** Shorter than a job's lease, since the slots of a crashed node hold up other mail. */
export const SLOT_LEASE_MS = 7_500;
const SWEEP_BATCH = 200;

const LUA_CONSTANTS = {
  ...WARM_UP,
  BUDGET_REASON,
  GROUP_PREFIX,
  PACED_MARK,
  PAUSE_SUFFIX,
  PAUSED_REASON,
  PAUSE_MS_MAX,
  /** Connections to a destination before any delivery has succeeded. */
  INITIAL_WINDOW: 5,
  /** After the concurrency window shrinks, it does not grow for this long. */
  COOLDOWN_MS: 5_000,
  /** How far ahead a delivery may reserve its start under a rate limit. */
  RESERVE_MS: 2_000,
  SLOT_GRACE_MS: 3_000,
  WANTED_MS: 2_000,
  /** Longer than the longest interval between two renewals of a slot. */
  DESTINATION_TTL_MS: 1_800_000,
  /** Failure counts expire after this long without a new failure. */
  PAUSE_TTL_MS: 7_200_000,
};

const acquire = queueScript('delivery_acquire', lua.acquire, LUA_CONSTANTS);
const report = queueScript('delivery_report', lua.report, LUA_CONSTANTS);
const requeue = queueScript('delivery_requeue', lua.requeue, LUA_CONSTANTS);
const renew = queueScript('delivery_renew', lua.renew, LUA_CONSTANTS);
const unpark = queueScript('delivery_unpark', lua.unpark, LUA_CONSTANTS);
const unblock = queueScript('delivery_unblock', lua.unblock, LUA_CONSTANTS);
const overrideBudget = queueScript('delivery_override_budget', lua.overrideBudget, LUA_CONSTANTS);
const sweep = queueScript('delivery_sweep', lua.sweep, LUA_CONSTANTS);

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
  /** The delivery waits while any part of this route is paused, except on its last attempt. */
  readonly route: ScopedRoute;
  readonly source?: SourcePath | undefined;
  /** The time since queue.max_age. Negative before the last attempt. */
  readonly overdueMs: number;
  /** The recipients of an earlier grant that go back to the warm-up budget. */
  readonly unspent?: number | undefined;
  /** The job to move into the destination's group. `hadTurn`: it has already waited there. */
  readonly lease:
    | (JobLease & { readonly hadTurn?: boolean; readonly isHandedOver?: boolean })
    | undefined;
}

export interface PausedReply {
  readonly is: 'paused' | 'probing';
  /** The rest of the pause, or how long its probe has been running. */
  readonly ms: number;
  readonly reason: string;
  /** The name under which mail is parked for this pause, then those of other paused paths. */
  readonly parking?: readonly string[];
  readonly isOverBudget?: boolean;
  /** Remaining pause in ms by node id. Undefined if the pause covers all nodes. */
  readonly pausedNodes?: Readonly<Record<string, number>>;
}

export type SlotReply =
  /** Start after `ms`. `isSteady`: full concurrency, no rate limit and no failures. */
  | { readonly is: 'granted'; readonly ms: number; readonly isSteady: boolean; recipients?: number }
  | PausedReply
  /** All slots are taken, possibly by idle connections. */
  | { readonly is: 'full'; readonly group?: string }
  /** The message has to wait its turn in the queue; in `group`, if a learned pace applies to it. */
  | { readonly is: 'backlog'; readonly group?: string };

export interface DeliveryFeedback extends FailureScopes {
  readonly limits: DestinationLimits;
  readonly slot: string;
  readonly releases: boolean;
  readonly signal: Signal;
  /** The server has deferred the transaction because of our rate. */
  readonly isRateLimit?: boolean;
  /** It has done so on a reused connection, before the transaction was repeated on a new one. */
  readonly wasReuseThrottled?: boolean;
  readonly reason: string;
  readonly route: ScopedRoute;
  readonly source?: SourcePath | undefined;
  readonly verdict?: WarmUpVerdict | undefined;
  readonly unspent?: number | undefined;
  /** The other nodes that deliver mail. */
  readonly peers: readonly string[];
  /** A refused session may mean a connection limit, a block of this node, or either. */
  readonly mayBeLimit: boolean;
  readonly mayBeBlock: boolean;
  /** This many consecutive failures pause the failed scope. */
  readonly threshold: number;
  readonly firstPauseMs: number;
  readonly longestPauseMs: number;
  /** The server has set the length of the pause. The pace outlasts such a pause. */
  readonly isPauseAsked?: boolean;
}

export interface ReportReply {
  /** The server refused this connection while the cluster had other connections to it. */
  readonly isOverLimit: boolean;
  /** True if another node has no recorded failure for this route. */
  readonly hasHealthyPeer: boolean;
  /** The reply throttled the path and says nothing about the message, which uses no attempt. */
  readonly keepsTurn?: boolean;
  /** The scope whose pause begins now, and the length of that pause. */
  readonly paused?: string;
  readonly pauseMs: number;
  /** The scope whose pause this delivery ended. */
  readonly resumed?: string;
}

export interface Requeue {
  readonly lease: JobLease;
  readonly group: string;
  /** The sender's fair-queuing lane, in case an earlier release stored the job without one. */
  readonly lane: string;
  readonly delayMs: number;
  /** The pause that the job waits for, and the time until its next probe. */
  readonly parking: { readonly names: readonly string[]; readonly ms: number } | undefined;
  /** Why the job waits. An empty string keeps the reason of the last attempt. */
  readonly reason: string;
}

interface SweepReply {
  readonly deleted: number;
  readonly hasParked: boolean;
}

export class SlotStore {
  readonly #store: JobStore;
  readonly #namespace: string;
  readonly #layout: QueueLayout;
  readonly #scriptRunner: QueueSteps;

  constructor(store: JobStore, namespace: string, clock: Clock, options: Partial<StepOptions>) {
    this.#store = store;
    this.#namespace = namespace;
    this.#layout = new QueueLayout(namespace);
    this.#scriptRunner = new QueueSteps(store, this.#layout.messages, clock, options);
  }

  acquire(request: SlotRequest): Promise<SlotReply> {
    return this.#runScript(acquire, { ...request, ...budgetsOf(request.source) });
  }

  report(request: DeliveryFeedback): Promise<ReportReply> {
    return this.#runScript(report, { ...request, ...budgetsOf(request.source) });
  }

  /** False if the job's lease is lost. */
  async requeue(request: Requeue): Promise<boolean> {
    return (await this.#runScript(requeue, request)) === 1;
  }

  /** A `leaseMs` of 0 releases the slots. Resolves with the IDs of those that are lost. */
  async renew(held: readonly SlotName[], leaseMs: number): Promise<string[]> {
    const slots = held.map(({ destination, id }) => ({ destination, id }));
    return (await this.#runScript<string>(renew, { slots, leaseMs })).split(' ').filter(Boolean);
  }

  /** Without a `limit`, the budget adjusts by itself again. False if there is no such budget. */
  async overrideBudget(budget: string, limit: number | undefined): Promise<boolean> {
    return (await this.#runScript(overrideBudget, { budget, limit })) === 1;
  }

  /** True if mail waits for the limit of its job group. */
  async hasBacklog(): Promise<boolean> {
    return (await this.#store.command('exists', this.#layout.messages.named('held'))) === 1;
  }

  /** See lua/unblock.lua. */
  unblock(token: string): Promise<string> {
    return this.#runScript(unblock, { token });
  }

  async wanted(): Promise<readonly string[]> {
    const key = this.#layout.key('wanted');
    return (await this.#store.command('smembers', key)) as string[];
  }

  resume(): Promise<void> {
    return resumeDestinations(this.#store, this.#namespace);
  }

  /** Releases parked mail that is due. Returns the ms until the next call; -1 if none is left. */
  unpark({ isForced = false } = {}): Promise<number> {
    return this.#runScript(unpark, { isForced });
  }

  /** Deletes the state of destinations that are no longer in use. */
  async sweep(): Promise<SweepReply> {
    for (;;) {
      const reply = await this.#runScript<SweepReply>(sweep, { max: SWEEP_BATCH });
      if (reply.deleted < SWEEP_BATCH) return reply;
    }
  }

  async #runScript<T>(script: Script, request: object): Promise<T> {
    // A truncated reply may end in half a surrogate pair, which cjson refuses.
    const text = JSON.stringify(request, (_, value: unknown) =>
      typeof value === 'string' ? value.replace(/\p{Cs}/gu, '?') : value,
    );
    return JSON.parse(await this.#scriptRunner.run(script, [text])) as T;
  }
}
