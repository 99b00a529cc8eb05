// Decides when a delivery may start, and feeds its result back. Two layers enforce the limits of a
// destination across all nodes:
//
// - Its mail forms one job group, whose limit follows the concurrency window and the rate. A
//   backlog therefore waits in the queue and occupies no worker.
// - Every connection needs a slot (slot-pool.ts). Slots make the limits exact, including idle
//   connections and fallback deliveries.
//
// A pause covers only the scope that failed (scopes.ts). Its mail is handed over to other nodes if
// any of them may succeed, and is parked otherwise (unparker.ts).

import { reasonOf } from '../../../base/errors.js';
import { StoreUnavailableError } from '../../../client/connection/store.js';
import type { Job } from '../../../client/jobs/job.js';
import type { Logger } from '../../../observe/logger.js';
import type { Entropy } from '../../../platform/crypto/entropy.js';
import type { Clock } from '../../../platform/time/clock.js';
import { pause } from '../../../platform/time/deadline.js';
import type { Hashing } from '../../platform/hashing.js';
import type { AvoidedGroups } from '../../queue/avoided-groups.js';
import {
  type DeliveringNode,
  GROUP_PREFIX,
  PAUSED_REASON,
} from '../../queue/destination-status.js';
import type { GroupHints } from '../../queue/group-hints.js';
import {
  handoverOf,
  handoverReason,
  hasFoundServers,
  isDenialConfirmed,
  isHandedOver,
  type StoredHandover,
} from '../../queue/handover-format.js';
import type { MailPayload } from '../../queue/queue.js';
import { senderLane } from '../../queue/sender-lane.js';
import { isReservedGroup, unreservedGroup, withAddress } from '../../queue/source-groups.js';
import type { SourcePath } from '../../queue/warm-up-budgets.js';
import {
  askedPauseMs,
  concerns,
  isBlockedSession,
  replyIn,
  throttlesPath,
} from '../../reply-causes.js';
import type { MxLookup } from '../dns/mx-lookup.js';
import { isLoginFailure, NO_FEEDBACK } from '../replies/feedback.js';
import { UNANSWERED } from '../replies/refusal.js';
import { SendError } from '../replies/send-error.js';
import {
  type DestinationLimits,
  type LimitTable,
  providerOf,
  sanitizeName,
} from '../routing/destination-limits.js';
import { connectionKey, type Destination } from '../routing/routing.js';
import { oneLine } from '../smtp/sending.js';
import { PauseScopes, type ScopedRoute } from './scopes.js';
import { type DeliverySlot, SlotPool } from './slot-pool.js';
import {
  PAUSE_MS_MAX,
  type PausedReply,
  type ReportReply,
  type SlotReply,
  type SlotStore,
} from './slot-store.js';
import { Unparker } from './unparker.js';
import type { WarmUpVerdict } from './warm-up.js';

export interface SchedulerOptions {
  readonly store: SlotStore;
  readonly table: LimitTable;
  readonly groupHints: GroupHints;
  readonly avoided: AvoidedGroups;
  readonly nodeId: string;
  /** The other nodes that deliver mail, or the other addresses of a pool. Never rejects. */
  readonly peers: (to: Destination) => Promise<readonly DeliveringNode[]>;
  readonly servers: Pick<MxLookup, 'namesOf'>;
  readonly clock: Clock;
  readonly entropy: Entropy;
  readonly hashing: Hashing;
  readonly log: Logger;
  readonly leaseMs: number;
  readonly maxIdle: number;
  readonly retryScheduleMs: readonly number[];
}

export interface DeliveryRequest {
  readonly to: Destination;
  readonly recipients: readonly string[];
  /** The login that submitted the message; empty if there is none. */
  readonly user: string;
  /** The client's own envelope sender, if the node has replaced it by a return path. */
  readonly clientSender?: string | undefined;
  /** All these mailboxes were full at their last attempt. */
  readonly wereFull?: boolean;
  /** The message's ID, if mail beyond the budget can take an overflow pool. */
  readonly claim?: string;
  /** Null once the attempt has begun, because the job can then no longer wait in the queue. */
  readonly job: Job | null;
  readonly isLastAttempt: boolean;
  readonly overdueMs: number;
  /** False if an order or a reload has come while the delivery was waiting. Never rejects. */
  readonly mayStart: () => Promise<boolean>;
}

interface DeliveryPlan {
  readonly to: Destination;
  readonly job: Job | null;
  readonly limits: DestinationLimits;
  readonly route: ScopedRoute;
  readonly source: SourcePath | undefined;
  /** False if the message has to be settled by this node. */
  readonly mayHandOver: boolean;
}

export interface Permit extends DeliveryPlan {
  readonly is: 'permit';
  readonly slot: DeliverySlot;
  /** Under a warm-up budget: how many of the recipients may be offered. */
  readonly recipients?: number | undefined;
  /** These two are set for finish(), after the transaction. */
  readonly verdict?: WarmUpVerdict | undefined;
  readonly unspent?: number | undefined;
}

export interface NodeHandover {
  /** Its name in docs/reference/delivery.md. */
  readonly rule: string;
  readonly mark?: StoredHandover['mark'];
  /** True if the decision has yet to be logged. */
  readonly isNew?: boolean;
  /** How long the obstacle lasts. Undefined after a failure. */
  readonly pauseMs?: number;
}

/** Why a delivery cannot start now. */
export interface Deferral {
  readonly is: 'wait';
  /** The job group in which the message waits. */
  readonly group: string;
  /** 0 if the message only waits for its turn, or for another node. */
  readonly pauseMs: number;
  readonly reason: string;
  /** Set if the message is to be parked; see PausedReply. */
  readonly parking?: readonly string[] | undefined;
  readonly isOverBudget?: boolean | undefined;
  /** Set if other nodes should take the message, because this node failed or is paused. */
  readonly handover?: NodeHandover;
  /** Replaces the job's reason. */
  readonly jobReason?: string;
  /** Set if the message is reserved for another node: how long this node avoids its group. */
  readonly avoidMs?: number;
  /** A server has throttled the path. The message is due again after `pauseMs`, in its turn. */
  readonly isThrottled?: boolean;
  /** How long the worker then leases no other message. */
  readonly restMs?: number;
}

/** How long a worker waits for a slot or for a probe's result before it requeues its message. */
const SLOT_WAIT_MS = 5_000;
const SLOT_POLL_MS = 250;
const GRANT_REUSE_MS = 3_000;
/** Under a rate limit, a grant that took longer than this to arrive is requested again. */
const STALE_GRANT_MS = 500;
const FAILURES_TO_PAUSE = 5;
const FIRST_PAUSE_MS = 10_000;
/** Providers lock an account after a few refused logins in quick succession. */
const FIRST_LOGIN_PAUSE_MS = 60_000;
/** The store checks pauses first, and grants nothing to a lease that it does not know. */
const NO_LEASE = { id: '', token: '0' };
const POSTPONE_MS_MIN = 1_000;
/** After a failure, other nodes get this long to take the message before this node tries again. */
export const HANDOVER_MS = 1_000;
export const HANDOVER_EVENT = 'Delivery left to other nodes';

export class Scheduler {
  readonly #options: SchedulerOptions;
  readonly #pool: SlotPool;
  readonly #scopes: PauseScopes;
  readonly #unparker: Unparker;
  /** Caps pauses, so that they never delay mail longer than the retry schedule would. */
  readonly #longestRetryMs: number;
  /** Destinations that had no free slot a moment ago. Asking again would only load the store. */
  readonly #recentlyFull = new Set<string>();
  #isClosed = false;

  constructor(options: SchedulerOptions) {
    this.#options = options;
    const onError = (error: unknown): void => this.#logStoreError(error);
    this.#pool = new SlotPool({ ...options, onError });
    this.#scopes = new PauseScopes(options.nodeId, options.clock, options.hashing);
    this.#unparker = new Unparker(options.store, options.clock, onError);
    this.#longestRetryMs = Math.max(1, ...options.retryScheduleMs.filter(Number.isFinite));
  }

  /** How many of `count` recipients fit into one transaction, also at the fallback smarthost. */
  async transactionSize(to: Destination, count: number): Promise<number> {
    const { table, servers } = this.#options;
    if (count <= table.fewestRecipients) return count;
    // admit() repeats a failed lookup, and reports its error.
    const [host] = await servers.namesOf(to).catch(() => []);
    const size = host === undefined ? table.fewestRecipients : table.recipientsPerMessage(to, host);
    return to.fallback === undefined
      ? size
      : Math.min(size, await this.transactionSize(to.fallback, count));
  }

  /** The name of the destination. It is the domain if the MX lookup fails. */
  async nameOf(to: Destination): Promise<string> {
    const { table, servers } = this.#options;
    const [host] = await servers.namesOf(to).catch(() => []);
    return host === undefined ? sanitizeName(to.name) : table.limitsOf(to, host).name;
  }

  /** Every permit must be passed to finish(). Rejects with SendError if the MX lookup fails. */
  async admit(request: DeliveryRequest, sender: string): Promise<Permit | Deferral> {
    const { clock } = this.#options;
    const plan = await this.#planOf(request, sender);
    const { name } = plan.limits;
    const key = connectionKey(request.to);
    const deadline = clock.monotonic() + SLOT_WAIT_MS;
    let wasFull = false;
    for (;;) {
      const idle =
        this.#pool.takeIdle(name, (channel) => channel.isOpenFor(key)) ??
        this.#pool.takeIdle(name, (channel) => wasFull || !channel.isOpen);
      const slot = idle ?? this.#pool.create(name);
      const permit: Permit = { is: 'permit', ...plan, slot };
      slot.channel.feedback = NO_FEEDBACK;
      const isSteady = clock.monotonic() < slot.steadyUntil && slot.channel.isOpenFor(key);
      const isGranted = isSteady && request.job?.group === GROUP_PREFIX + name;
      const reply = isGranted ? null : await this.#acquire(request, permit, idle !== undefined);
      if (reply === null || reply.is === 'granted') {
        if (await request.mayStart()) return { ...permit, recipients: reply?.recipients };
        await this.finish({ ...permit, unspent: reply?.recipients });
        return waitAtLimit(name);
      }
      wasFull = reply.is === 'full';
      const mayEndSoon = wasFull || (reply.is === 'probing' && reply.ms < SLOT_WAIT_MS);
      const wait =
        'reason' in reply ? await this.#waitForPause(plan, reply) : waitAtLimit(name, reply.group);
      if (!mayEndSoon || wait.handover || this.#isClosed || clock.monotonic() >= deadline)
        return wait;
      // A slot may have become idle while the store was answering.
      if (wasFull && this.#pool.hasIdle(name)) continue;
      await this.#pool.untilIdle(name, SLOT_POLL_MS);
    }
  }

  /**
   * Reports the feedback in the slot's channel. Returns a Deferral if the failure need not count
   * as an attempt: it was one connection too many, the path is throttled, or another node may
   * succeed. Never rejects.
   */
  async finish(permit: Permit): Promise<Deferral | null> {
    const { slot, limits } = permit;
    const { channel } = slot;
    if (channel.feedback.signal !== 'answered') return this.#finishFailed(permit);
    this.#scopes.noteSuccess(permit.route);
    this.#options.avoided.delete(GROUP_PREFIX + limits.name);
    // Not awaited: a crash before the acknowledgement would deliver the message twice.
    if (slot.steadyUntil === 0) void this.#reportFeedback(permit, true, []);
    const { messagesPerConnection: max } = limits;
    if (max > 0 && (channel.connection?.transactions ?? 0) >= max) void channel.disconnect();
    this.#pool.keepIdle(slot);
    return null;
  }

  /** A failed DNS lookup goes to one peer, and a denial to all. Null if this node has to decide. */
  async handOver(
    { job, to }: DeliveryRequest,
    { kind, message }: SendError,
  ): Promise<Deferral | null> {
    const nodeId = to.source?.address ?? this.#options.nodeId;
    if (job === null || isHandedOver(job, nodeId)) return null;
    // A paused node may not return to the job before its pause ends.
    if (hasFoundServers(job)) return null;
    if (isHandedOver(job) && kind.is === 'unanswered') return null;
    const peers = await this.#readPeers(to);
    if (peers.length === 0 || isDenialConfirmed(job, nodeId, peers)) return null;
    const reason = oneLine(message);
    const handover = { rule: 'second-lookup', isNew: true };
    return { is: 'wait', group: job.group, pauseMs: 0, reason, handover };
  }

  /** The pause of an address that this node lacks; null if it has none. Takes no slot. */
  async pauseOf(request: DeliveryRequest, sender: string): Promise<Deferral | null> {
    // The node that has the address repeats a failed lookup, and reports its error.
    const plan = await this.#planOf(request, sender).catch(() => null);
    if (plan === null) return null;
    const { limits, route, source } = plan;
    const asked = { limits, slot: '', leaseMs: 0, route, source, overdueMs: request.overdueMs };
    const reply = await this.#options.store.acquire({ ...asked, lease: NO_LEASE });
    return 'reason' in reply ? this.#waitForPause(plan, reply) : null;
  }

  /**
   * Returns the job to the queue without using up an attempt. A paused job is parked for at most
   * `delayMs`. False if its lease is lost.
   */
  async requeue(job: Job, wait: Deferral, delayMs: number): Promise<boolean> {
    const { store, avoided } = this.#options;
    const { id, token, payload } = job;
    const { handover, parking, avoidMs } = wait;
    const group = avoidMs === undefined ? unreservedGroup(wait.group) : wait.group;
    if (avoidMs !== undefined) avoided.add(group, avoidMs);
    // Avoid the group only until the pause ends, since other nodes may await this node's probe.
    else if (handover?.pauseMs !== undefined) avoided.extend(group, handover.pauseMs);
    else if (handover !== undefined) avoided.add(group, HANDOVER_MS);
    const pauseMs = Math.max(wait.pauseMs, POSTPONE_MS_MIN);
    const ms = Math.min(pauseMs, PAUSE_MS_MAX, this.#longestRetryMs);
    const pauseReason = wait.jobReason ?? (wait.pauseMs > 0 ? wait.reason : '');
    const isRequeued = await store.requeue({
      lease: { id, token },
      group,
      lane: senderLane((payload as MailPayload).facts),
      // After a reload, the new settings decide.
      delayMs: this.#isClosed ? 0 : delayMs,
      reason: handover === undefined ? pauseReason : this.noteHandover(job, wait),
      parking: parking === undefined ? undefined : { names: parking, ms },
    });
    if (parking !== undefined) this.#unparker.runWithin(ms);
    return isRequeued;
  }

  /**
   * Returns the job's new reason, which lists this node. Nodes with different routes or logins do
   * not see each other's pauses, and would otherwise pass the message back and forth.
   */
  noteHandover(job: Job, { handover, reason }: Deferral, nodeId = this.#options.nodeId): string {
    const { log } = this.#options;
    const { rule, mark, isNew } = handover ?? {};
    const { leftBy } = handoverOf(job);
    if (isNew && !leftBy.includes(nodeId)) log.info(HANDOVER_EVENT, { id: job.id, rule, reason });
    return handoverReason({ leftBy: [...leftBy, nodeId], rule, mark, cause: oneLine(reason) });
  }

  /** Ends all pauses, and starts to release their mail. */
  async resume(): Promise<void> {
    const { store } = this.#options;
    await store.resume();
    const ms = await store.unpark({ isForced: true });
    if (ms >= 0) this.#unparker.runWithin(ms);
  }

  /** Deletes unused state, and adopts parked mail in case the node that parked it has stopped. */
  async sweep(): Promise<void> {
    if ((await this.#options.store.sweep()).hasParked) this.#unparker.runWithin(0);
  }

  /** Stops waiting for slots, and frees each slot as soon as it is idle. May be called again. */
  close(): Promise<void> {
    this.#isClosed = true;
    this.#unparker.close();
    return this.#pool.close();
  }

  async #planOf(request: DeliveryRequest, sender: string): Promise<DeliveryPlan> {
    const { to, recipients, user, job, isLastAttempt, claim, clientSender } = request;
    const names = await this.#options.servers.namesOf(to);
    const { table, groupHints } = this.#options;
    const ofDestination = table.limitsOf(to, names[0] ?? '');
    const { name } = ofDestination;
    groupHints.note(table.groupOf(to), GROUP_PREFIX + name);
    const source = to.source && {
      address: to.source.address,
      warmsUp: to.source.warmsUp,
      destination: name,
      provider: providerOf(to, names[0] ?? ''),
      recipients: recipients.length,
      claim,
      isAbsent: to.absentSources?.includes(to.source.address),
      // With an overflow pool, no first attempt waits for the budget.
      yields: request.wereFull && !isLastAttempt && claim === undefined,
    };
    // Each address of a pool has its own slots, window and job group at a destination.
    const limits = { ...ofDestination, name: source ? withAddress(name, source.address) : name };
    const route = await this.#scopes.routeOf(to, names, sender, recipients, user, clientSender);
    // A message must expire even if no other node ever takes it.
    const mayHandOver = job !== null && !(isLastAttempt && isHandedOver(job));
    return { to, job, limits, route, source, mayHandOver };
  }

  async #waitForPause(
    { to, job, limits, mayHandOver }: DeliveryPlan,
    reply: PausedReply,
  ): Promise<Deferral> {
    const { ms, parking, pausedNodes, isOverBudget } = reply;
    const wait = { ...waitAtLimit(limits.name), reason: PAUSED_REASON + reply.reason };
    // In a pool, the pause of each address is asked for (pool-sender.ts).
    const asksPeers = mayHandOver && pausedNodes !== undefined && to.source === undefined;
    const peers = asksPeers ? await this.#readPeers(to) : [];
    const peerPauses = peers.flatMap((peer) => pausedNodes?.[peer] ?? []);
    const mayDeliver = (peer: string): boolean =>
      pausedNodes?.[peer] === undefined && !isHandedOver(job, peer);
    if (peers.some(mayDeliver))
      return { ...wait, handover: { rule: 'paused', isNew: true, pauseMs: ms } };
    return { ...wait, pauseMs: Math.max(1, Math.min(ms, ...peerPauses)), parking, isOverBudget };
  }

  async #finishFailed(permit: Permit): Promise<Deferral | null> {
    const { to, job, slot, limits, mayHandOver } = permit;
    const hadSession = slot.channel.connection !== null;
    const [peers] = await Promise.all([this.#readPeers(to), this.#pool.retire(slot)]);
    const untried = peers.filter((peer) => !isHandedOver(job, peer));
    const reply = await this.#reportFeedback(permit, hadSession, untried);
    const reason = oneLine(slot.channel.feedback.reason);
    if (reply?.keepsTurn && job !== null)
      return { is: 'wait', group: job.group, pauseMs: POSTPONE_MS_MIN, reason, isThrottled: true };
    if (reply?.hasHealthyPeer && mayHandOver) {
      return { ...waitAtLimit(limits.name), reason, handover: { rule: 'no-session', isNew: true } };
    }
    return reply?.isOverLimit || slot.channel.isAborted ? waitAtLimit(limits.name) : null;
  }

  async #readPeers(to: Destination): Promise<string[]> {
    return (await this.#options.peers(to)).map(({ id }) => id);
  }

  /** Waits for the granted start. A slot that is not granted goes back to the pool or is freed. */
  async #acquire(request: DeliveryRequest, permit: Permit, isHeld: boolean): Promise<SlotReply> {
    const { clock } = this.#options;
    const { slot, limits } = permit;
    if (!isHeld && this.#recentlyFull.has(limits.name)) return { is: 'full' };
    const askedAt = clock.monotonic();
    let reply = await this.#requestSlot(request, permit);
    if (reply.is === 'full' && !this.#recentlyFull.has(limits.name)) {
      this.#recentlyFull.add(limits.name);
      clock.after(SLOT_POLL_MS, () => this.#recentlyFull.delete(limits.name));
    }
    // Grants that a failover held up would otherwise all start at once.
    // Without a rate limit, a grant is stale only if its lease may end before the next renewal.
    const staleMs = limits.rate > 0 ? STALE_GRANT_MS : this.#options.leaseMs / 2;
    const isStale = reply.is === 'granted' && clock.monotonic() - askedAt > staleMs;
    const unspent = reply.is === 'granted' ? reply.recipients : undefined;
    if (isStale) reply = await this.#requestSlot(request, { ...permit, unspent });
    if (reply.is === 'granted') {
      this.#pool.hold(slot);
      slot.steadyUntil = reply.isSteady ? askedAt + GRANT_REUSE_MS : 0;
      if (reply.ms > 0) await pause(clock, reply.ms);
    } else if (isStale || (isHeld && reply.is === 'full')) this.#pool.release(slot);
    else if (isHeld) this.#pool.keepIdle(slot);
    return reply;
  }

  async #requestSlot({ job, overdueMs }: DeliveryRequest, permit: Permit): Promise<SlotReply> {
    const { store, leaseMs } = this.#options;
    const { slot, limits, route, source, unspent } = permit;
    const lease =
      job === null
        ? undefined
        : {
            id: job.id,
            token: job.token,
            hadTurn: isReservedGroup(job.group),
            isHandedOver: isHandedOver(job),
          };
    try {
      const request = { limits, slot: slot.id, leaseMs, route, source, overdueMs, lease, unspent };
      return await store.acquire(request);
    } catch (error) {
      this.#pool.release(slot);
      if (error instanceof StoreUnavailableError) throw error;
      throw new SendError(
        UNANSWERED,
        oneLine(`4.3.0 the store refused a delivery slot: ${reasonOf(error)}`),
      );
    }
  }

  /** Returns null after a store error. */
  async #reportFeedback(
    { slot, limits, route, source, verdict, unspent }: Permit,
    hadSession: boolean,
    peers: readonly string[],
  ): Promise<ReportReply | null> {
    const { store, log } = this.#options;
    const { signal, stage } = slot.channel.feedback;
    // Other senders may get this text in a delay warning, so it must not name a recipient.
    const reason = oneLine(slot.channel.feedback.reason).replace(/[^\s<@]+@/g, '...@');
    const namesLimit = concerns('connections', reason);
    const askedMs = askedPauseMs(replyIn(reason));
    try {
      const feedback = {
        ...this.#scopes.blame(route, slot.channel.feedback, hadSession),
        limits,
        slot: slot.id,
        releases: signal !== 'answered',
        signal,
        wasReuseThrottled: throttlesPath(replyIn(slot.channel.reuseFailure)),
        isRateLimit: signal === 'throttled' && throttlesPath(replyIn(reason, stage)),
        reason,
        route,
        source,
        verdict,
        unspent,
        peers,
        mayBeLimit: signal === 'refused' && !isBlockedSession(reason),
        mayBeBlock: signal === 'refused' && !namesLimit && !this.#pool.holds(limits.name),
        threshold: isLoginFailure(signal) ? 1 : FAILURES_TO_PAUSE,
        firstPauseMs: askedMs ?? (isLoginFailure(signal) ? FIRST_LOGIN_PAUSE_MS : FIRST_PAUSE_MS),
        longestPauseMs: Math.min(askedMs ?? PAUSE_MS_MAX, this.#longestRetryMs),
        isPauseAsked: askedMs !== undefined,
      };
      const reply = await store.report(feedback);
      const { isOverLimit, paused, pauseMs, resumed } = reply;
      if (paused !== undefined)
        log.warn('Delivery paused', { destination: paused, pauseMs, reason });
      if (resumed !== undefined) {
        log.info('Delivery resumed', { destination: resumed });
        this.#unparker.runWithin(0);
      }
      if (isOverLimit) log.info('Delivery throttled', { destination: limits.name, reason });
      return reply;
    } catch (error) {
      this.#logStoreError(error);
      return null;
    }
  }

  #logStoreError(error: unknown): void {
    this.#options.log.debug('Delivery slots were not updated', { reason: reasonOf(error) });
  }
}

function waitAtLimit(destination: string, group = GROUP_PREFIX + destination): Deferral {
  return {
    is: 'wait',
    group,
    pauseMs: 0,
    reason: `4.4.5 ${destination} is at its limit`,
  };
}
