// Sends a message along one route: gets a permit from the scheduler, delivers, and passes the
// recipients that are still deferred to the route's fallback smarthost.

import type { Job } from '../../client/jobs/job.js';
import type { Clock } from '../../platform/time/clock.js';
import type { FigureRecorder } from '../queue/figure-recorder.js';
import { withoutSource } from '../queue/source-groups.js';
import { isBlockedSession } from '../reply-causes.js';
import type { DeliveryTarget, NodeHealth } from './handover/node-health.js';
import type { PeerHandover } from './handover/peer-handover.js';
import { isBlock } from './handover/refusal-hint.js';
import type { TrackRecord } from './handover/track-record.js';
import type { PoolSender } from './pool-sender.js';
import { hasVerdict, isRejected } from './replies/refusal.js';
import { rejectionOf } from './replies/rejections.js';
import { LookupError, SendError } from './replies/send-error.js';
import { sanitizeName } from './routing/destination-limits.js';
import type { Destination } from './routing/routing.js';
import type { Deferral, DeliveryRequest, Permit, Scheduler } from './scheduling/scheduler.js';
import { unseenRecipients, warmUpVerdict } from './scheduling/warm-up.js';
import { mergeResults, refusedBy, type SentTo, withEarlierDeferrals } from './smtp/answers.js';
import type { NextHops } from './smtp/next-hop.js';
import { type OutgoingMessage, oneLine } from './smtp/sending.js';

export interface RouteResult {
  readonly is: 'tried';
  readonly result: SentTo;
  /** The destination that was tried last. */
  readonly to: Destination;
  /** Its name in the figures (queue/destination-names.ts). */
  readonly destination: string;
  /** A server may have the message, so no other server may get it in this attempt. */
  readonly isInDoubt: boolean;
  readonly isFromBackupMx: boolean;
}

type MessageContent = Omit<OutgoingMessage, 'to'>;

interface DispatcherParts {
  readonly scheduler: Scheduler;
  readonly pools: PoolSender;
  readonly nextHops: NextHops;
  readonly health: NodeHealth;
  readonly handover: PeerHandover;
  readonly record: TrackRecord;
  readonly figures: FigureRecorder;
  readonly clock: Clock;
}

export class Dispatcher {
  readonly #parts: DispatcherParts;

  constructor(parts: DispatcherParts) {
    this.#parts = parts;
  }

  send(
    job: Job,
    request: DeliveryRequest,
    content: MessageContent,
  ): Promise<RouteResult | Deferral> {
    const { pool } = request.to;
    if (pool === undefined) return this.#sendOrHandOver(job, request, content);
    return this.#parts.pools.send(job, request, pool, (left, path) =>
      this.#sendOrHandOver(left, path, content),
    );
  }

  async #sendOrHandOver(
    job: Job,
    request: DeliveryRequest,
    content: MessageContent,
  ): Promise<RouteResult | Deferral> {
    const handover = await this.#parts.handover.before(
      request,
      this.#targetOf(request.to, content),
    );
    if (handover !== null) return handover;
    const sent = await this.#sendWithFallback(job, request, content);
    if (sent.is === 'wait') return sent;
    const result = await this.#parts.handover.after({
      job,
      target: this.#targetOf(sent.to, content),
      result: sent.result,
      isLastAttempt: request.isLastAttempt,
      isSubstitute: sent.to !== request.to || sent.isFromBackupMx,
    });
    return { ...sent, result };
  }

  #targetOf(to: Destination, { from }: MessageContent): DeliveryTarget {
    return { to, ...this.#parts.record.standingsOf(to, from) };
  }

  async #sendWithFallback(
    job: Job,
    request: DeliveryRequest,
    content: MessageContent,
  ): Promise<RouteResult | Deferral> {
    const first = await this.#sendWithPermit(job, request, content);
    const { fallback } = request.to;
    if (fallback === undefined) return first;
    if (first.is === 'wait') {
      if (first.pauseMs === 0 || (await this.#parts.nextHops.demandsTls(request.to))) return first;
      const second = await this.#sendWithPermit(job, { ...request, to: fallback }, content);
      return second.is === 'wait' && second.pauseMs > first.pauseMs ? first : second;
    }
    const { refused } = first.result;
    const recipients = refused.filter((one) => !isRejected(one)).map(({ to }) => to);
    if (recipients.length === 0 || first.isInDoubt) return first;
    if (await this.#parts.nextHops.demandsTls(request.to)) return first;
    // The first result has to be recorded even if the store is unavailable for a second permit.
    const next = { ...request, to: fallback, recipients, job: null };
    const second = await this.#sendWithPermit(job, next, content).catch(() => null);
    if (second?.is !== 'tried') return first;
    const settled = { ...first.result, refused: refused.filter(isRejected) };
    const deferrals = refused.filter(({ is }) => is === 'deferred');
    const result = {
      ...second.result,
      refused: withEarlierDeferrals(second.result.refused, deferrals),
    };
    if (settled.accepted.length + settled.refused.length === 0) return { ...second, result };
    return { ...second, result: mergeResults([settled, result]) };
  }

  async #sendWithPermit(
    job: Job,
    request: DeliveryRequest,
    content: MessageContent,
  ): Promise<RouteResult | Deferral> {
    const { scheduler, clock } = this.#parts;
    let { to, recipients } = request;
    let permit: Permit | null = null;
    let handover: Deferral | null = null;
    let result: SentTo;
    try {
      const admitted = await scheduler.admit(request, content.from);
      if (admitted.is === 'wait') return admitted;
      permit = admitted;
      recipients = recipients.slice(0, permit.recipients);
      result = await this.#transmit(recipients, content, permit);
    } catch (error) {
      if (!(error instanceof SendError)) {
        if (permit !== null) await scheduler.finish(permit);
        throw error;
      }
      this.#noteFailure(request.job, this.#targetOf(to, content), error);
      const mayBeOurFault =
        error instanceof LookupError || (permit === null && !hasVerdict(error.kind));
      handover = mayBeOurFault ? await scheduler.handOver(request, error) : null;
      result = { ...refusedBy(recipients, error), server: error.server || to.name };
    }
    const details = {
      isFromSmarthost: to.host !== null && !to.host.isLmtp,
      isFromLmtp: to.host?.isLmtp === true,
      endedAt: clock.now(),
      sourceAddress: to.source?.address,
    };
    result = { ...result, refused: result.refused.map((one) => ({ ...one, ...details })) };
    const isInDoubt = permit?.slot.channel.isInDoubt ?? false;
    const isFromBackupMx = permit?.slot.channel.connection?.at.isBackup === true;
    const wait = permit && (await this.#finish(permit, result));
    if (handover !== null) return handover;
    const isUntouched =
      !isInDoubt && result.accepted.length === 0 && !result.refused.some(hasVerdict);
    if (wait !== null && isUntouched) return wait;
    const destination = withoutSource(permit?.limits.name ?? sanitizeName(to.name));
    const deferred = result.refused.filter((one) => !isRejected(one));
    this.#parts.figures.noteReplies(
      {
        destination,
        host: to.host === null ? null : sanitizeName(to.name),
        isBounce: content.from === '',
        accepted: result.accepted,
        refused: result.refused,
        deferred: deferred.length,
        newlyDeferred: job.tries === 0 ? deferred.map((one) => one.to) : [],
        // Anyone can forge a sender, so the fate of a bounce proves nothing.
        rejection: content.from === '' ? null : rejectionOf(job.id, result.refused),
      },
      details.endedAt,
    );
    const isAllDeferred = !isInDoubt && deferred.length === recipients.length;
    if (wait?.isThrottled && isAllDeferred && !request.isLastAttempt) return wait;
    return { is: 'tried', to, destination, result, isInDoubt, isFromBackupMx };
  }

  #finish(permit: Permit, result: SentTo): Promise<Deferral | null> {
    const { accepted, refused } = result;
    if (accepted.length === 0 && refused.every(isBlock))
      permit.slot.channel.feedback = { signal: 'blocked', reason: refused[0]!.reason };
    const unspent = unseenRecipients(result);
    return this.#parts.scheduler.finish({ ...permit, verdict: warmUpVerdict(result), unspent });
  }

  async #transmit(
    recipients: readonly string[],
    content: MessageContent,
    { to, slot: { channel }, limits }: Permit,
  ): Promise<SentTo> {
    const { health, nextHops } = this.#parts;
    const stopWatching = health.watchConnection(this.#targetOf(to, content));
    const onTransaction: OutgoingMessage['onTransaction'] = (offered, session) => {
      stopWatching(false);
      const destination = withoutSource(limits.name);
      const sourceAddress = to.source?.address;
      content.onTransaction?.(offered, { ...session, destination, sourceAddress });
    };
    try {
      return await nextHops.send(to, { ...content, to: recipients, onTransaction }, channel);
    } finally {
      stopWatching(true);
    }
  }

  #noteFailure(job: Job | null, target: DeliveryTarget, error: SendError): void {
    const { clock, health } = this.#parts;
    const { signal, message: reason } = error;
    const isBlocked =
      signal === 'unreachable' || (signal === 'refused' && isBlockedSession(reason));
    if (job === null || !(isBlocked || error instanceof LookupError)) return;
    const at = clock.monotonic();
    health.suspicions.set(job.id, { ...target, kind: 'connection', reason: oneLine(reason), at });
  }
}
