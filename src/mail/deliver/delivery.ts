// Settles a leased message: carries out its decision (decision.ts), which may be to run an attempt
// (attempt.ts), and records each recipient's outcome.
//
// A bounce is enqueued atomically with the outcome, so a crash can neither lose nor duplicate it. A
// bounce that fails is never bounced itself, so own mail keeps a copy (last-copy.ts).

import { assert } from '../../base/assert.js';
import { StoreUnavailableError } from '../../client/connection/store.js';
import type { Job } from '../../client/jobs/job.js';
import type { Logger } from '../../observe/logger.js';
import { pause } from '../../platform/time/deadline.js';
import type { MailEventData } from '../history/history-types.js';
import type { HistoryRecorder } from '../history/recorder.js';
import { destinationOfGroup } from '../queue/destination-names.js';
import { optOutEvents } from '../queue/entry-events.js';
import { LeaseLostError } from '../queue/lease-check.js';
import { type Failures, factsFor, type MessageFacts, type QueuedMessage } from '../queue/queue.js';
import { blameOf } from '../reply-causes.js';
import { type LoggedAttempt, logAttempt } from '../telemetry/mail-log.js';
import { type AttemptParts, DeliveryAttempt, notOffered } from './attempt.js';
import { attemptEvents, deferralDigest, mentionsReason } from './attempt-events.js';
import { decide, type MessageDecision } from './decision.js';
import type { Dispatcher } from './dispatcher.js';
import { handoverFacts } from './handover/peer-handover.js';
import { keepFailed, type LastCopyParts, noteDroppedBounce, settleKept } from './last-copy.js';
import { type AttemptVerdicts, mailboxVerdicts } from './mailbox-verdicts.js';
import { type NoticeParts, noticeFor } from './notices.js';
import {
  type DeliveryOutcome,
  type OutcomeSettings,
  outcomeOf,
  untriedOutcome,
} from './outcome.js';
import { isRejected, type RecipientRefusal } from './replies/refusal.js';
import type { Routing } from './routing/routing.js';
import type { Deferral, Scheduler } from './scheduling/scheduler.js';
import { fullMailboxesAfter } from './scheduling/warm-up.js';
import type { SentTo } from './smtp/answers.js';
import type { NextHops } from './smtp/next-hop.js';
import { ANSWER_MS } from './smtp/phase-limits.js';

/** `waiting`: no attempt was made, because the message waits or its recipients have opted out. */
export type DeliveryResult = 'waiting' | 'delivered' | 'retried' | 'failed' | 'lost' | 'broken';

export interface DeliveryOptions extends OutcomeSettings, NoticeParts {
  readonly leaseMs: number;
  readonly history: HistoryRecorder;
  readonly nextHops: NextHops;
  readonly routing: Routing;
  readonly isPoolRemoved: AttemptParts['isPoolRemoved'];
  readonly orders: AttemptParts['orders'];
  readonly reportTokens: AttemptParts['reportTokens'];
  readonly bounceFate: LastCopyParts['bounceFate'];
  /** Identifies the addresses from which this node sends. */
  readonly source: string;
  readonly onVerdicts: (facts: MessageFacts, verdicts: AttemptVerdicts) => void;
  readonly log: Logger;
  readonly random: () => number;
}

/** If only the shard of the bodies is down, a released message is leased again at once. */
const STORE_RETRY_MS = 1_000;
const LOGIN_HELD = { pauseMs: 0, reason: '4.7.0 the login is disabled, and its mail is on hold' };

/** The jobs of one lease request share a token. */
function leaseKeyOf({ id, token }: Job): string {
  return `${token} ${id}`;
}

/** A failure counts as a bounce of its login unless the cause is the operator's source address. */
function countedAs(failure: RecipientRefusal): 'bounced' | 'blocked' | 'expired' {
  if (failure.isOverBudget) return 'expired';
  return failure.isBlockedEverywhere || blameOf(failure) === 'address' ? 'blocked' : 'bounced';
}

export class Delivery {
  readonly #options: DeliveryOptions;
  readonly #scheduler: Scheduler;
  readonly #attemptParts: AttemptParts;
  /** By lease, because a node can lease a job again while its earlier attempt is still running. */
  readonly #attempts = new Map<string, DeliveryAttempt>();
  #isStopping = false;
  #isAborted = false;

  constructor(options: DeliveryOptions, scheduler: Scheduler, dispatcher: Dispatcher) {
    this.#scheduler = scheduler;
    this.#options = options;
    this.#attemptParts = {
      ...options,
      scheduler,
      dispatcher,
      isStopping: () => this.#isStopping,
      isAborted: () => this.#isAborted,
      confirmLease: (job) => options.queue.leases.confirm(job, this.leaseMsOf(job)),
      onFinalDot: (job) => {
        if (this.#isStopping) void this.#extendLease(job);
      },
    };
  }

  /**
   * Call before shutdown. Extends the leases of messages that await their final reply, so that no
   * other node resends them while the server may still be processing them.
   */
  async holdLeases(): Promise<void> {
    this.#isStopping = true;
    const awaiting = [...this.#attempts.values()].filter((attempt) => attempt.awaitsFinalReply);
    await Promise.all(awaiting.map(({ job }) => this.#extendLease(job)));
  }

  /** The duration of the job's next lease renewal. */
  leaseMsOf(job: Job): number {
    const isHeld = this.#isStopping && this.#attempts.get(leaseKeyOf(job))?.awaitsFinalReply;
    return isHeld ? Math.max(ANSWER_MS, this.#options.leaseMs) : this.#options.leaseMs;
  }

  async #extendLease(job: Job): Promise<void> {
    await this.#options.queue.jobs.extend(job, this.leaseMsOf(job)).catch(() => {});
  }

  /** Aborts running attempts without counting them, except those awaiting their final reply. */
  abort(): void {
    this.#isAborted = true;
    this.#options.nextHops.close();
  }

  /** Rejects if the result cannot be recorded. The lease is then left to expire. */
  async run(job: Job): Promise<DeliveryResult> {
    const attempt = new DeliveryAttempt(job, this.#attemptParts);
    this.#attempts.set(leaseKeyOf(job), attempt);
    try {
      // The reply to the lease request may have been delayed by an outage.
      await this.#attemptParts.confirmLease(job);
      return await this.#settle(attempt);
    } catch (error) {
      if (error instanceof LeaseLostError) {
        this.#options.log.warn('Delivery aborted; the lease was lost', { id: job.id });
        return 'lost';
      }
      if (!(error instanceof StoreUnavailableError)) throw error;
      await pause(this.#options.clock, STORE_RETRY_MS);
      return this.#release(job);
    } finally {
      this.#attempts.delete(leaseKeyOf(job));
    }
  }

  async #settle(attempt: DeliveryAttempt): Promise<DeliveryResult> {
    const isLoginHeld = await attempt.applyOrders();
    const { job, message } = attempt;
    const ageMs = this.#options.clock.now() - message.facts.receivedAt;
    const decision = decide(this.#options, message, { ageMs, isLoginHeld });
    if (decision.is !== 'send') return this.#settleUntried(attempt, decision, null);
    const sent = await attempt.send(decision.overdueMs);
    switch (sent.is) {
      case 'tried':
        return this.#finishAttempt(attempt, sent.result);
      case 'wait': {
        const next = decide(this.#options, message, { ageMs, isLoginHeld, obstacle: sent });
        return this.#settleUntried(attempt, next, sent);
      }
      case 'aborted':
        return attempt.awaitsFinalReply ? this.#abandon(job) : this.#release(job);
    }
  }

  async #settleUntried(
    attempt: DeliveryAttempt,
    decision: MessageDecision,
    wait: Deferral | null,
  ): Promise<DeliveryResult> {
    const { clock, log, history, nodeId } = this.#options;
    const { job, message } = attempt;
    const { id, facts, attempt: number } = message;
    const result = notOffered(facts.envelope.to, wait ?? LOGIN_HELD);
    const outcome = untriedOutcome(message, decision.is, result);
    const about = { id, facts, number, now: clock.now(), nextHop: '', durationMs: 0 };
    if (decision.is !== 'wait' || wait === null) return this.#recordAndLog(attempt, outcome, about);
    const recorded = await this.#scheduler.requeue(job, wait, decision.ms);
    if (wait.restMs) await pause(clock, wait.restMs);
    if (!recorded || wait.pauseMs === 0 || job.reason === wait.reason) return 'waiting';
    const delayMs = Math.min(wait.pauseMs, decision.ms);
    logAttempt(log, { ...about, recorded, bounce: null }, { ...outcome, delayMs });
    // A pause uses no attempt.
    const events = attemptEvents(message, outcome, nodeId);
    if (!mentionsReason(job.reason, wait.reason))
      history.append(events.map((event) => ({ ...event, attempt: undefined })));
    return 'waiting';
  }

  /** Abandons a delivery that is in doubt. Another node retries it when the lease expires. */
  async #abandon(job: Job): Promise<DeliveryResult> {
    await this.#extendLease(job);
    const retry = new Date(this.#options.clock.now() + this.leaseMsOf(job)).toISOString();
    const what = 'Stopped before the server replied; the message may be delivered twice';
    this.#options.log.warn(what, { id: job.id, retry });
    return 'retried';
  }

  /** Returns the message to the queue. The attempt is not counted. */
  async #release(job: Job): Promise<DeliveryResult> {
    await this.#options.queue.jobs.release(job);
    return 'retried';
  }

  async #finishAttempt(attempt: DeliveryAttempt, result: SentTo): Promise<DeliveryResult> {
    const { message, startedAt, sessions } = attempt;
    const { queue, clock, random, source, onVerdicts, orders } = this.#options;
    const durationMs = clock.monotonic() - startedAt;
    const now = clock.now();
    const times = { number: message.attempt, startedAt: now - durationMs, now };
    const { id, facts } = message;
    // The login may have been disabled during the attempt, and be enabled before the next one.
    const isLoginHeld = !result.refused.every(isRejected) && (await orders.holdsMailOf(facts.user));
    const outcome = outcomeOf(this.#options, message, { ...times, isLoginHeld }, result, random);
    // A next hop that refuses our senders may still take the notices about that.
    if (outcome.delivered.length > 0 && facts.envelope.from !== '')
      queue.lastDeliveries.note(attempt.job.group, now);
    onVerdicts(facts, mailboxVerdicts(outcome, sessions, source));
    const about = { id, facts, ...times, nextHop: result.server, durationMs };
    return this.#recordAndLog(attempt, outcome, about);
  }

  async #recordAndLog(
    attempt: DeliveryAttempt,
    outcome: DeliveryOutcome,
    about: Omit<LoggedAttempt, 'recorded' | 'bounce'>,
  ): Promise<DeliveryResult> {
    const { job, message, sessions } = attempt;
    const { queue, log, nodeId, history } = this.#options;
    const bounce = await noticeFor(this.#options, attempt, outcome);
    const failed = outcome.failed.map(({ to, code, reason, server }) => ({
      to,
      code,
      reason,
      server,
    }));
    const recipients = [...message.failures, ...failed];
    const reason = outcome.reason || (recipients.at(-1)?.reason ?? '');
    const discarded = optOutEvents(job.id, queue.message(job).facts, attempt.optOuts, nodeId);
    const events = [...discarded, ...attemptEvents(message, outcome, nodeId, sessions)];
    const failures = { reason, recipients, bounce };
    if (failed.length > 0) await keepFailed(this.#options, job, outcome, bounce);
    if (message.facts.bounceOf) await noteDroppedBounce(this.#options, message, outcome);
    const recording = this.#recordOutcome(job, message, outcome, failures, events);
    // This node has the open connection, so it should lease the destination's next message.
    queue.jobs.wakeWorker();
    const recorded = await recording;
    logAttempt(log, { ...about, recorded, bounce }, outcome);
    await settleKept(this.#options, message, outcome);
    if (!recorded) {
      await history.correctDeleted(events.filter(({ type }) => type === 'delivered'));
      return 'lost';
    }
    this.#count(attempt, outcome, about.now);
    for (const { to, reply } of discarded)
      log.info('Recipient discarded', { id: job.id, to, reply });
    if (outcome.isHeld && outcome.deferred.some(isRejected))
      log.warn('Message held after a refusal', { id: job.id, reason });
    if (outcome.deferred.length > 0) return 'retried';
    if (recipients.length > 0) return 'failed';
    return outcome.delivered.length > 0 ? 'delivered' : 'waiting';
  }

  #count(attempt: DeliveryAttempt, outcome: DeliveryOutcome, now: number): void {
    const { job, message } = attempt;
    const { figures } = this.#options.queue;
    for (const { to } of outcome.failed)
      figures.note('failed', attempt.destinations.get(to) ?? destinationOfGroup(job.group), now);
    // An operator's resend passes no node on its way into the queue.
    if (message.facts.isResent)
      figures.logins.note(message.facts, 'sent', outcome.delivered.length + outcome.failed.length);
    figures.logins.noteEach(message.facts, 'delivered', outcome.delivered);
    for (const failure of outcome.failed) figures.logins.note(message.facts, countedAs(failure), 1);
    if (message.attempt === 1)
      figures.logins.note(message.facts, 'deferred', outcome.deferred.length);
  }

  /** Records the outcome atomically. False if the lease was lost. */
  #recordOutcome(
    job: Job,
    { facts }: QueuedMessage,
    { deferred, delayMs, isLate, isHeld, progress }: DeliveryOutcome,
    failures: Failures,
    events: readonly MailEventData[],
  ): Promise<boolean> {
    const { queue, history } = this.#options;
    if (deferred.length > 0) {
      const waiting = deferred.map((one) => one.to);
      const recorded = history.isEnabled && { lastDeferral: deferralDigest(deferred) };
      const rest = {
        ...handoverFacts(job, factsFor(facts, waiting), deferred),
        progress,
        fullMailboxes: fullMailboxesAfter(facts, deferred),
        ...recorded,
      };
      return queue.retry(
        job,
        isLate ? { ...rest, isDelayTold: true } : rest,
        isHeld ? 'hold' : delayMs,
        failures,
        events,
      );
    }
    assert(!isHeld, 'a held message has recipients left');
    if (failures.recipients.length > 0) return queue.fail(job, failures, events);
    return queue.ack(job, failures.bounce, events);
  }
}
