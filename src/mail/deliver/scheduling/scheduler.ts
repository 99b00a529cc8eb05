// Decides when a delivery may start, and feeds its result back. Two layers enforce the limits of a
// destination across all nodes:
//
// - Its mail forms one job group, whose limit follows the concurrency window and the rate. A
//   backlog therefore waits in the queue and occupies no worker.
// - Every connection needs a slot (slot-pool.ts). Slots make the limits exact, including idle
//   connections and fallback deliveries.
//
// A pause covers only the scope that failed: a set of servers, a login, or a recipient domain.

import { reasonOf } from '../../../base/errors.js';
import { StoreUnavailableError } from '../../../client/connection/store.js';
import type { Job } from '../../../client/jobs/job.js';
import type { Logger } from '../../../observe/logger.js';
import type { Clock } from '../../../platform/clock.js';
import { pause } from '../../../platform/deadline.js';
import { domainOf } from '../../address/domains.js';
import { GROUP_PREFIX } from '../../queue/destination-status.js';
import type { GroupHints } from '../../queue/group-hints.js';
import type { MxLookup } from '../dns/mx-lookup.js';
import { NO_FEEDBACK, type Signal } from '../feedback.js';
import {
  type DestinationLimits,
  type LimitTable,
  shortened,
} from '../routing/destination-limits.js';
import { connectionKey, type Destination } from '../routing/routing.js';
import { SendError } from '../send-error.js';
import { oneLine } from '../smtp/sending.js';
import { type DeliverySlot, SlotPool } from './slot-pool.js';
import { PAUSE_MS_MAX, type SlotReply, type SlotStore } from './slot-store.js';

export interface SchedulerOptions {
  readonly store: SlotStore;
  readonly table: LimitTable;
  readonly groupHints: GroupHints;
  readonly servers: Pick<MxLookup, 'namesOf'>;
  readonly clock: Clock;
  readonly log: Logger;
  readonly leaseMs: number;
  readonly maxIdle: number;
  readonly retryScheduleMs: readonly number[];
}

export interface DeliveryRequest {
  readonly to: Destination;
  readonly recipients: readonly string[];
  /** Null once the attempt has begun, because the job can then no longer wait in the queue. */
  readonly job: Job | null;
  readonly isLastAttempt: boolean;
}

interface Scopes {
  readonly servers: string;
  readonly login: string | undefined;
  /** Undefined if the recipients have several domains. */
  readonly domain: string | undefined;
}

interface Plan {
  readonly limits: DestinationLimits;
  readonly scopes: Scopes;
}

export interface Permit extends Plan {
  readonly is: 'permit';
  readonly slot: DeliverySlot;
}

/** Why a delivery cannot start now. */
export interface Wait {
  readonly is: 'wait';
  readonly destination: string;
  /** 0 if the message only waits for its turn. */
  readonly pauseMs: number;
  readonly reason: string;
}

/** How long a worker waits for a slot or for a probe's result before it requeues its message. */
const WAIT_MS = 5_000;
const POLL_MS = 250;
const STEADY_MS = 3_000;
/** Under a rate limit, a grant that took longer than this to arrive is requested again. */
const STALE_GRANT_MS = 500;
const FAILURES_TO_PAUSE = 5;
const FIRST_PAUSE_MS = 10_000;
/** Providers lock an account after a few refused logins in quick succession. */
const FIRST_LOGIN_PAUSE_MS = 60_000;
const POSTPONE_MS_MAX = 3_600_000;

export class Scheduler {
  readonly #options: SchedulerOptions;
  readonly #pool: SlotPool;
  /** No pause delays mail for longer than the retry schedule would. */
  readonly #longestRetryMs: number;
  /** Destinations that had no free slot a moment ago. Asking again would only load the store. */
  readonly #recentlyFull = new Set<string>();
  #isClosed = false;

  constructor(options: SchedulerOptions) {
    this.#options = options;
    this.#pool = new SlotPool({ ...options, onError: (error) => this.#logStoreError(error) });
    this.#longestRetryMs = Math.max(1, ...options.retryScheduleMs.filter(Number.isFinite));
  }

  /** Every permit must be passed to finish(). Rejects with SendError if the MX lookup fails. */
  async admit(request: DeliveryRequest): Promise<Permit | Wait> {
    const { clock } = this.#options;
    const plan = await this.#planOf(request);
    const { name } = plan.limits;
    const key = connectionKey(request.to);
    const deadline = clock.monotonic() + WAIT_MS;
    let wasFull = false;
    for (;;) {
      const idle =
        this.#pool.takeIdle(name, (channel) => channel.isOpenFor(key)) ??
        this.#pool.takeIdle(name, (channel) => wasFull || channel.connection === null);
      const slot = idle ?? this.#pool.create(name);
      const permit: Permit = { is: 'permit', ...plan, slot };
      slot.channel.feedback = NO_FEEDBACK;
      const isSteady = clock.monotonic() < slot.steadyUntil && slot.channel.isOpenFor(key);
      if (isSteady && request.job?.group === GROUP_PREFIX + name) return permit;
      const reply = await this.#acquire(request, permit, idle !== undefined);
      if (reply.is === 'granted') return permit;
      wasFull = reply.is === 'full';
      const mayEndSoon = wasFull || (reply.is === 'probing' && reply.ms < WAIT_MS);
      if (!mayEndSoon || this.#isClosed || clock.monotonic() >= deadline) {
        return 'reason' in reply ? pausedWait(name, reply) : turnWait(name);
      }
      // A slot may have become idle while the store was answering.
      if (wasFull && this.#pool.hasIdle(name)) continue;
      await this.#pool.untilIdle(name, POLL_MS);
    }
  }

  /**
   * Reports the feedback in the slot's channel. Resolves with a Wait if the server only refused one
   * connection too many, which does not count as an attempt. Never rejects.
   */
  async finish(permit: Permit): Promise<Wait | null> {
    const { slot, limits } = permit;
    const { channel } = slot;
    if (channel.feedback.signal !== 'answered') {
      await this.#pool.retire(slot);
      return (await this.#report(permit, true)) ? turnWait(limits.name) : null;
    }
    // Not awaited: a crash before the acknowledgement would deliver the message twice.
    if (slot.steadyUntil === 0) void this.#report(permit, false);
    const { messagesPerConnection: max } = limits;
    if (max > 0 && (channel.connection?.transactions ?? 0) >= max) void channel.disconnect();
    this.#pool.keepIdle(slot);
    return null;
  }

  /** Older mail is postponed for longer, so that a long outage does not keep a large queue busy. */
  postponementMs({ pauseMs }: Wait, ageMs: number): number {
    return Math.min(Math.max(pauseMs, ageMs / 10), POSTPONE_MS_MAX, this.#longestRetryMs);
  }

  /** Returns the job to the queue without using up an attempt. False if its lease is lost. */
  requeue({ id, token }: Job, wait: Wait, delayMs: number): Promise<boolean> {
    const { destination } = wait;
    const reason = wait.pauseMs > 0 ? wait.reason : '';
    return this.#options.store.requeue({ lease: { id, token }, destination, delayMs, reason });
  }

  /** Stops waiting for slots, and frees each slot as soon as it is idle. May be called again. */
  close(): Promise<void> {
    this.#isClosed = true;
    return this.#pool.close();
  }

  async #planOf({ to, recipients }: DeliveryRequest): Promise<Plan> {
    const names = await this.#options.servers.namesOf(to);
    const { table, groupHints } = this.#options;
    const limits = table.limitsOf(to, names[0] ?? '');
    groupHints.note(table.groupOf(to), GROUP_PREFIX + limits.name);
    const hosts = shortened(to.host === null ? names.join(',') : to.name);
    const servers = to.sourceAddress === undefined ? hosts : `${hosts} from ${to.sourceAddress}`;
    const isOneDomain = recipients.every((recipient) => domainOf(recipient) === to.domain);
    const sender = to.login === null ? servers : `${servers} as ${to.login.user}`;
    const scopes = {
      servers,
      login: to.login === null ? undefined : `login ${to.login.user} at ${hosts}`,
      domain: isOneDomain ? `${to.domain} at ${sender}` : undefined,
    };
    return { limits, scopes };
  }

  /** Waits for the granted start. A slot that is not granted goes back to the pool or is freed. */
  async #acquire(request: DeliveryRequest, permit: Permit, isHeld: boolean): Promise<SlotReply> {
    const { clock } = this.#options;
    const { slot, limits } = permit;
    if (!isHeld && this.#recentlyFull.has(limits.name)) return { is: 'full' };
    const askedAt = clock.monotonic();
    let reply = await this.#ask(request, permit);
    if (reply.is === 'full' && !this.#recentlyFull.has(limits.name)) {
      this.#recentlyFull.add(limits.name);
      clock.after(POLL_MS, () => this.#recentlyFull.delete(limits.name));
    }
    // Grants that a failover held up would otherwise all start at once.
    const isStale =
      reply.is === 'granted' && limits.rate > 0 && clock.monotonic() - askedAt > STALE_GRANT_MS;
    if (isStale) reply = await this.#ask(request, permit);
    if (reply.is === 'granted') {
      this.#pool.hold(slot);
      slot.steadyUntil = reply.isSteady ? askedAt + STEADY_MS : 0;
      if (reply.ms > 0) await pause(clock, reply.ms);
    } else if (isStale || (isHeld && reply.is !== 'backlog')) this.#pool.release(slot);
    else if (isHeld) this.#pool.keepIdle(slot);
    return reply;
  }

  async #ask({ job, isLastAttempt }: DeliveryRequest, permit: Permit): Promise<SlotReply> {
    const { store, leaseMs } = this.#options;
    const { slot, limits } = permit;
    const lease = job === null ? undefined : { id: job.id, token: job.token };
    const scopes = listOf(permit.scopes);
    try {
      return await store.acquire({ limits, slot: slot.id, leaseMs, scopes, isLastAttempt, lease });
    } catch (error) {
      this.#pool.release(slot);
      if (error instanceof StoreUnavailableError) throw error;
      throw new SendError(
        0,
        oneLine(`4.3.0 the store refused a delivery slot: ${reasonOf(error)}`),
      );
    }
  }

  /** True if the server refused the connection while the cluster had others open. */
  async #report({ slot, limits, scopes }: Permit, releases: boolean): Promise<boolean> {
    const { store, log } = this.#options;
    const { signal } = slot.channel.feedback;
    // Other senders may get this text in a delay warning, so it must not name a recipient.
    const reason = oneLine(slot.channel.feedback.reason).replace(/[^\s<@]+@/g, '...@');
    const { healthy, failed } = verdictOf(signal, scopes);
    try {
      const { isOverLimit, pauseMs, resumed } = await store.report({
        limits,
        slot: slot.id,
        releases,
        signal,
        reason,
        scopes: listOf(scopes),
        healthy,
        failed,
        threshold: signal === 'login' ? 1 : FAILURES_TO_PAUSE,
        firstPauseMs: signal === 'login' ? FIRST_LOGIN_PAUSE_MS : FIRST_PAUSE_MS,
        longestPauseMs: Math.min(PAUSE_MS_MAX, this.#longestRetryMs),
      });
      if (pauseMs > 0) log.warn('Delivery paused', { destination: failed ?? '', pauseMs, reason });
      if (resumed !== undefined) log.info('Delivery resumed', { destination: resumed });
      if (isOverLimit) log.info('Delivery throttled', { destination: limits.name, reason });
      return isOverLimit;
    } catch (error) {
      this.#logStoreError(error);
      return false;
    }
  }

  #logStoreError(error: unknown): void {
    this.#options.log.debug('Delivery slots were not updated', { reason: reasonOf(error) });
  }
}

function listOf({ servers, login, domain }: Scopes): string[] {
  return [servers, login, domain].filter((scope) => scope !== undefined);
}

/** Which scopes a delivery has shown to work, and which scope failed. */
function verdictOf(
  signal: Signal,
  scopes: Scopes,
): { healthy: string[]; failed?: string | undefined } {
  switch (signal) {
    case 'answered':
      return { healthy: listOf(scopes) };
    case 'throttled':
      return { healthy: listOf({ ...scopes, domain: undefined }), failed: scopes.domain };
    case 'failed':
      return { healthy: [scopes.servers], failed: scopes.domain };
    case 'login':
      return { healthy: [scopes.servers], failed: scopes.login };
    case 'refused':
    case 'unreachable':
      return { healthy: [], failed: scopes.servers };
    case 'none':
      return { healthy: [] };
  }
}

function turnWait(destination: string): Wait {
  return { is: 'wait', destination, pauseMs: 0, reason: `4.4.5 ${destination} is at its limit` };
}

function pausedWait(destination: string, { ms, reason }: { ms: number; reason: string }): Wait {
  return {
    is: 'wait',
    destination,
    pauseMs: Math.max(1, ms),
    reason: `delivery paused: ${reason}`,
  };
}
