// Carries out the decisions of next-step.ts, so that a sick node does no more harm than a dead one.
// Once no peer is left to try, the node handles the message itself, as a single node does.

import { BoundedMap } from '../../../base/collections/bounded-map.js';
import type { Job } from '../../../client/jobs/job.js';
import type { Logger } from '../../../observe/logger.js';
import type { DeliveringNode } from '../../queue/destination-status.js';
import {
  handoverOf,
  hasFoundServers,
  isDenialConfirmed,
  isHandedOver,
  refusalsOf,
  withRefusals,
} from '../../queue/handover-format.js';
import type { MailPayload, MessageFacts } from '../../queue/queue.js';
import { isLastRetry } from '../../queue/retry.js';
import { isReservedGroup, reservedGroup } from '../../queue/source-groups.js';
import { causeOf, concerns } from '../../reply-causes.js';
import { hasVerdict, isRejected, noVerdict, type RecipientRefusal } from '../replies/refusal.js';
import {
  type Deferral,
  type DeliveryRequest,
  HANDOVER_EVENT,
  HANDOVER_MS,
  type NodeHandover,
} from '../scheduling/scheduler.js';
import type { SentTo } from '../smtp/answers.js';
import { DeferredMail, type DeferredMailOptions } from './deferred-mail.js';
import { type AttemptRecord, type NextStep, nextStep, OWNERSHIP_MS } from './next-step.js';
import type { DeliveryTarget, NodeFailure, NodeHealth } from './node-health.js';
import { hintOf, isBlock, mayBeGreylisting } from './refusal-hint.js';
import { acceptanceOf, allOf, type TrackRecord } from './track-record.js';

interface HandoverParts extends DeferredMailOptions {
  readonly health: NodeHealth;
  readonly record: TrackRecord;
  readonly nodeId: string;
  /** Identifies the addresses from which this node sends. */
  readonly source: string;
  readonly log: Logger;
  readonly random: () => number;
  readonly retryScheduleMs: readonly number[];
}

/** A transaction that has ended. */
export interface HandoverCase {
  readonly job: Job;
  readonly target: DeliveryTarget;
  readonly result: SentTo;
  readonly isLastAttempt: boolean;
  /** A fallback smarthost or a backup MX has replied, whose verdict may differ from the usual. */
  readonly isSubstitute: boolean;
}

type Decision = NextStep & { refusal: RecipientRefusal; recipient: AttemptRecord };

/** The time that a busy or hung owner has to lease its retry. */
const PATIENCE_MS = 30_000;

export class PeerHandover {
  readonly #parts: HandoverParts;
  /** When this node first left each attempt to its owner. */
  readonly #leftAt = new BoundedMap<number>();
  readonly #deferred = new DeferredMail();

  constructor(parts: HandoverParts) {
    this.#parts = parts;
  }

  /** Call once per second. Never rejects. */
  async check(): Promise<void> {
    await Promise.all([this.#parts.health.check(), this.#deferred.check(this.#parts)]);
  }

  /** Null if this node should try the delivery. */
  async before(
    { job, isLastAttempt }: DeliveryRequest,
    target: DeliveryTarget,
  ): Promise<Deferral | null> {
    // A message must expire even if no other node ever takes it.
    if (job === null || (isLastAttempt && isHandedOver(job))) return null;
    // The mail of a pool stays in the job group of its address.
    const reserved = target.to.source ? null : await this.#waitForOwner(job, target);
    if (reserved !== null) return reserved;
    const { refusedFrom = [], handoverRule = 'second-try' } = factsOf(job);
    const wasRefused = refusedFrom.includes(this.#sourceOf(target));
    const wait = wasRefused ? this.#leaveRefused(job, handoverRule) : this.#obstacle(job, target);
    const mayDeliver = ({ id, source }: DeliveringNode): boolean =>
      !refusedFrom.includes(source) && (wasRefused || !isHandedOver(job, id));
    return wait !== null && (await this.#parts.peers(target.to)).some(mayDeliver) ? wait : null;
  }

  #sourceOf({ to }: DeliveryTarget): string {
    return to.source?.address ?? this.#parts.source;
  }

  /**
   * Senders take turns. Without jitter, so would two nodes that leave messages to each other, and
   * each could keep leasing the message for which it was refused.
   */
  #leaveRefused(job: Job, rule: string): Deferral {
    const pauseMs = this.#parts.random() * HANDOVER_MS;
    return leave(job, "the server has refused this node's address", { rule, pauseMs });
  }

  /** A greylisting server accepts a message only if it returns from the same address. */
  async #waitForOwner(job: Job, { to }: DeliveryTarget): Promise<Deferral | null> {
    const { source, clock, peers } = this.#parts;
    const { owner } = factsOf(job);
    if (owner === undefined || owner.source === source || isHandedOver(job)) return null;
    if (clock.now() - owner.since >= OWNERSHIP_MS) return null;
    if (!(await peers(to)).some((peer) => peer.source === owner.source)) return null;
    const attempt = `${job.id} ${job.tries}`;
    const leftAt = this.#leftAt.get(attempt) ?? clock.monotonic();
    this.#leftAt.set(attempt, leftAt);
    if (clock.monotonic() - leftAt > PATIENCE_MS && isReservedGroup(job.group)) return null;
    const group = reservedGroup(job.group, owner.source);
    return { is: 'wait', group, pauseMs: 0, reason: job.reason, avoidMs: HANDOVER_MS };
  }

  #obstacle(job: Job, target: DeliveryTarget): Deferral | null {
    const { health } = this.#parts;
    const watched = this.#deferred.get(job.id);
    this.#deferred.delete(job.id);
    const isOurs = (one: NodeFailure): boolean => this.#sourceOf(one) === this.#sourceOf(target);
    if (watched?.rule !== undefined && isOurs(watched.failure)) {
      const { rule, failure } = watched;
      return leave(job, failure.reason, { rule, mark: rule === 'sick-node' ? undefined : 'trial' });
    }
    const suspicion = health.suspicions.get(job.id);
    const failure = suspicion && isOurs(suspicion) ? suspicion : undefined;
    // Busy peers may take a while to lease a message that this node has handed over.
    if (failure && isHandedOver(job) && !failure.sender.wasHealthySince(failure.at)) {
      const { rule = 'sick-node', mark } = handoverOf(job);
      return leave(job, failure.reason, { rule, mark: mark === 'trial' ? mark : undefined });
    }
    const obstacle = health.obstacle(target);
    if (obstacle === null) return null;
    const mark = failure ? undefined : 'untried';
    return leave(job, obstacle.reason, { rule: 'sick-node', mark, isNew: true }, obstacle.isWide);
  }

  /** Learns from a result, and marks in its refusals which node tries next. */
  async after(ended: HandoverCase): Promise<SentTo> {
    const { job, target, result, isSubstitute } = ended;
    const { health, record, clock } = this.#parts;
    if (result.accepted.length > 0) this.#noteDelivery(ended);
    // A mailbox server does not judge addresses.
    if (!result.refused.some(isJudged) || target.to.host?.isLmtp) return result;
    const at = clock.monotonic();
    const isTelling = result.accepted.length === 0 && !isSubstitute;
    if (isTelling) this.#noteRefusals(ended, result.refused.filter(isReply));
    const decisions = this.#decide(ended, await this.#parts.peers(target.to));
    const suspect = decisions.filter(({ recipient }) => recipient.hint !== 'explained');
    if (result.accepted.length === 0 && suspect.some(({ rule }) => rule === 'confirmed')) {
      target.sender.noteConfirmation(at);
      record.confirmed.set(job.id, at);
    }
    const passed = decisions.filter(leavesAtOnce);
    const leading = passed[0] ?? [...suspect, ...decisions].find(mayLeaveLater);
    if (leading !== undefined) {
      const kind = leading.recipient.hint === 'node' ? 'blamed address' : 'refusal';
      const failure = { ...target, kind, reason: leading.refusal.reason, at } as const;
      if (passed.length > 0) this.#noteDeparture(job.id, failure, leading);
      else this.#watch(job.id, failure, leading.recipient);
      // If the replies differ, a peer may deliver another recipient, which proves nothing.
      if (isTelling && passed.length === result.refused.length)
        health.suspicions.set(job.id, failure);
    }
    const marked = new Map(decisions.map((one) => [one.refusal, this.#marked(job, one)]));
    return { ...result, refused: result.refused.map((one) => marked.get(one) ?? one) };
  }

  #decide(ended: HandoverCase, peers: readonly DeliveringNode[]): Decision[] {
    const { job, target, result, isLastAttempt, isSubstitute } = ended;
    const { record, clock, retryScheduleMs } = this.#parts;
    const source = this.#sourceOf(target);
    const nodeId = target.to.source?.address ?? this.#parts.nodeId;
    const view = record.viewOf(target, peers, source);
    const facts = factsOf(job);
    const { owner, progress } = facts;
    const wasReached = facts.wasReached === true || hasFoundServers(job);
    const { leftBy, mark } = handoverOf(job);
    const deferredMs = owner === undefined ? 0 : clock.now() - owner.since;
    const isOwner = owner?.source === source;
    const isDue = clock.now() >= (progress?.dueAt ?? 0);
    const mayTravel =
      mark !== 'trial' && peers.some((peer) => peer.source !== source && !leftBy.includes(peer.id));
    const hasWaitingCompanion = result.refused.some(
      (one) => mayBeGreylisting(one) && !concerns('full mailbox', one.reason),
    );
    const peerIds = peers.map(({ id }) => id);
    return result.refused.filter(isJudged).map((refusal) => {
      const reply = isRejected(refusal) ? 'permanent' : 'temporary';
      const recipient: AttemptRecord = {
        source,
        reply: refusal.isDeniedByDns ? 'no such domain' : reply,
        hint: hintOf(refusal),
        isBlock: isBlock(refusal),
        isAfterData: refusal.stage === 'message',
        earlier: refusalsOf(facts, refusal.to),
        absentSources: target.to.absentSources ?? [],
        deferredMs,
        isOwner,
        isLastTry:
          isLastAttempt || (isDue && isLastRetry(retryScheduleMs, job.tries + 1, progress)),
        isComparable:
          !isSubstitute && result.accepted.length === 0 && (isRejected(refusal) || mayTravel),
        hasWaitingCompanion,
        wasReached: wasReached || (owner !== undefined && !isOwner && deferredMs < OWNERSHIP_MS),
        isDenialConfirmed: isDenialConfirmed(job, nodeId, peerIds),
      };
      return { refusal, recipient, ...nextStep(recipient, view) };
    });
  }

  #marked(job: Job, decision: Decision): RecipientRefusal {
    const { refusal, recipient, step, rule } = decision;
    const { source, isOwner, deferredMs } = recipient;
    if (step === 'bounce') return refusal;
    if (leavesAtOnce(decision))
      return { ...refusal, is: 'for a peer', code: 0, source, wasSick: rule === 'sick-node', rule };
    if (isRejected(refusal))
      return { ...refusal, ...noVerdict('doubted'), isBlockedEverywhere: rule === 'blocked' };
    if (!mayBeGreylisting(refusal)) return refusal;
    // The owner's greylisting period began first, so a failed trial does not take its place.
    const keepsOwner = isOwner || handoverOf(job).mark === 'trial' || deferredMs >= OWNERSHIP_MS;
    const owner = (keepsOwner && factsOf(job).owner) || { source, since: this.#parts.clock.now() };
    return { ...refusal, owner };
  }

  #watch(id: string, failure: NodeFailure, recipient: AttemptRecord): void {
    const { health, record } = this.#parts;
    const { source } = recipient;
    const decide = (peers: readonly DeliveringNode[]): NextStep => {
      const next = nextStep(recipient, record.viewOf(failure, peers, source));
      if (next.step === 'try a peer') {
        this.#noteDeparture(id, failure, next);
        health.suspicions.set(id, failure);
      }
      return next;
    };
    this.#deferred.set(id, { failure, decide });
  }

  #noteDeparture(id: string, failure: NodeFailure, { rule }: NextStep): void {
    const { destination, route, reason } = failure;
    const { log, clock } = this.#parts;
    log.info(HANDOVER_EVENT, { id, rule, reason });
    if (rule !== 'trial-on-evidence' && rule !== 'trial-by-age') return;
    destination.noteTrial(clock.monotonic());
    if (rule === 'trial-on-evidence' && route.state !== 'healthy')
      route.noteTrial(clock.monotonic());
  }

  #noteDelivery({ job, target, result, isSubstitute }: HandoverCase): void {
    const { health, record, clock } = this.#parts;
    health.noteSuccess(target);
    if (job.tries === 0) {
      for (const standing of allOf(target))
        record.accepted.set(acceptanceOf(target.to, standing), clock.monotonic());
    }
    const facts = factsOf(job);
    // A trial of a message that has no owner reaches this node directly, ahead of its schedule.
    const isEarly = facts.owner === undefined && clock.now() < (facts.progress?.dueAt ?? 0);
    const wasRefused = result.accepted.some((to) => refusalsOf(facts, to).length > 0);
    const hadFailed =
      wasRefused || isEarly || (isHandedOver(job) && handoverOf(job).mark !== 'untried');
    if (hadFailed && !isSubstitute) record.rescued.set(job.id, clock.monotonic());
  }

  #noteRefusals({ job, target }: HandoverCase, replies: readonly RecipientRefusal[]): void {
    const isFirstTry = job.tries === 0 || isHandedOver(job) || replies.some(isRejected);
    const endsSuccess = isFirstTry && replies.some((one) => !causeOf(one).endsWith('mailbox'));
    const refusal = replies.find((one) => hintOf(one) !== 'greylisting');
    for (const standing of allOf(target)) {
      if (endsSuccess) this.#parts.record.accepted.delete(acceptanceOf(target.to, standing));
      if (refusal !== undefined) standing.noteRefusal(refusal.to);
    }
  }
}

function factsOf({ payload }: Job): MessageFacts {
  return (payload as MailPayload).facts;
}

/** Without a stage, a verdict is this node's own. */
function isReply(refusal: RecipientRefusal): boolean {
  return hasVerdict(refusal) && refusal.stage !== undefined;
}

function isJudged(refusal: RecipientRefusal): boolean {
  return refusal.isDeniedByDns || isReply(refusal);
}

/** A recipient with retries left leaves through DeferredMail instead. */
function leavesAtOnce({ step, recipient }: Decision): boolean {
  return step === 'try a peer' && (recipient.reply === 'permanent' || recipient.isLastTry);
}

function mayLeaveLater({ recipient: { reply, hint, isComparable, isLastTry } }: Decision): boolean {
  return reply === 'temporary' && hint !== 'greylisting' && isComparable && !isLastTry;
}

function leave({ group }: Job, reason: string, why: NodeHandover, isWide = false): Deferral {
  // Avoiding one group would not keep the node from cycling through the whole backlog.
  const restMs = isWide || group === '' ? HANDOVER_MS : 0;
  const handover = { pauseMs: HANDOVER_MS, ...why };
  return { is: 'wait', group, pauseMs: 0, reason, handover, restMs };
}

/** The facts that tell the next attempt what this one has decided. */
export function handoverFacts(
  job: Job,
  { wasReached: _, owner: lastOwner, ...facts }: MessageFacts,
  deferred: readonly RecipientRefusal[],
): MessageFacts {
  const remembered = deferred.filter((one) => !one.isBlockedEverywhere);
  const waiting = remembered.map((one) => ({
    to: one.to,
    passed: one.is === 'for a peer' ? one : undefined,
    needsPeer: one.is === 'for a peer' || one.is === 'doubted',
  }));
  const passed = deferred.find((one) => one.is === 'for a peer');
  const handoverRule = passed?.rule ?? handoverOf(job).rule;
  const owner = deferred.some(hasVerdict) ? deferred.find((one) => one.owner)?.owner : lastOwner;
  return {
    ...withRefusals(facts, waiting),
    ...(deferred.some(isReply) && { wasReached: true }),
    ...(handoverRule && { handoverRule }),
    ...(owner && !passed && { owner }),
  };
}
