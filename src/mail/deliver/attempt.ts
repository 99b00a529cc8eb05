// Offers one leased message to the next hops of its recipients, in as many transactions as they
// need. It records nothing: delivery.ts settles the job according to the result.

import { reasonOf } from '../../base/errors.js';
import { StoreUnavailableError } from '../../client/connection/store.js';
import type { Job } from '../../client/jobs/job.js';
import type { Clock } from '../../platform/time/clock.js';
import type { DkimKeys } from '../message/dkim.js';
import { headerOf } from '../message/message-head.js';
import type { ReportTokens } from '../message/report-token.js';
import { messageIdOf, PartMissingError } from '../queue/bodies.js';
import { LeaseLostError } from '../queue/lease-check.js';
import { factsFor, type MailQueue, type MessageFacts, type QueuedMessage } from '../queue/queue.js';
import type { QueueOrders } from '../queue/queue-orders.js';
import { crashesBefore } from '../queue/retry.js';
import type { RecipientSessions } from './attempt-events.js';
import type { Dispatcher } from './dispatcher.js';
import { hasVerdict, kindOfReply, noVerdict, type RefusalKind } from './replies/refusal.js';
import { STOPPING_REASON } from './replies/send-error.js';
import { signedBody } from './resigning.js';
import { connectionKey, type Destination, type Routing } from './routing/routing.js';
import type { Deferral, DeliveryRequest, Scheduler } from './scheduling/scheduler.js';
import { mergeResults, type SentTo } from './smtp/answers.js';
import { allRefused, type OutgoingMessage } from './smtp/sending.js';

export type AttemptResult =
  /** Every recipient was accepted or has a refusal. The attempt counts. */
  | { readonly is: 'tried'; readonly result: SentTo }
  /** No server was asked. The message waits for its turn, the end of a pause, or another node. */
  | Deferral
  /** This node is stopping, and no server has replied about any recipient. */
  | { readonly is: 'aborted' };

export interface AttemptParts {
  readonly queue: MailQueue;
  readonly routing: Routing;
  readonly isPoolRemoved: (facts: MessageFacts) => boolean;
  readonly dkim: DkimKeys;
  readonly scheduler: Pick<Scheduler, 'transactionSize'>;
  readonly dispatcher: Pick<Dispatcher, 'send'>;
  readonly clock: Clock;
  readonly orders: QueueOrders;
  readonly reportTokens: ReportTokens;
  readonly isStopping: () => boolean;
  readonly isAborted: () => boolean;
  /** Rejects if the lease is lost or in doubt. */
  readonly confirmLease: (job: Job) => Promise<void>;
  readonly onFinalDot: (job: Job) => void;
}

type MessageContent = Omit<OutgoingMessage, 'to' | 'body' | 'onEnd'>;

/** A message fails after this many consecutive worker crashes during its delivery. */
const CRASHES_MAX = 8;
const TRANSACTION_FAILED = kindOfReply(554);
/** A transaction that starts later than this after the lease checks the orders again. */
const ORDERS_VALID_MS = 500;
const OVER_BUDGET = { pauseMs: 0, reason: '4.4.5 over the warm-up budget', isOverBudget: true };

export class DeliveryAttempt {
  readonly job: Job;
  /** After applyOrders(), without the recipients that have opted out. */
  message: QueuedMessage;
  /** The reason for each of those recipients. */
  optOuts: ReadonlyMap<string, string> = new Map();
  /** In monotonic ms. */
  readonly startedAt: number;
  readonly sessions: RecipientSessions = new Map();
  /** The name of the destination that was last tried for each recipient. */
  readonly destinations = new Map<string, string>();
  /** A server has got the final dot and has not replied, so it may have the message. */
  awaitsFinalReply = false;
  readonly #parts: AttemptParts;
  #head: Buffer | null = null;
  /** The header field with the report token of the current transaction. */
  #tokenField: Buffer | undefined;

  constructor(job: Job, parts: AttemptParts) {
    this.job = job;
    this.message = parts.queue.message(job);
    this.startedAt = parts.clock.monotonic();
    this.#parts = parts;
  }

  /** Resolves with whether the login's mail is to be held. */
  async applyOrders(): Promise<boolean> {
    const { orders } = this.#parts;
    const { facts } = this.message;
    this.optOuts = await orders.optOuts(facts, facts.envelope.to);
    const wanted = facts.envelope.to.filter((to) => !this.optOuts.has(to));
    if (this.optOuts.size > 0) this.message = { ...this.message, facts: factsFor(facts, wanted) };
    return orders.holdsMailOf(facts.user);
  }

  async #mayStart(recipients: readonly string[]): Promise<boolean> {
    const { clock, orders, isStopping } = this.#parts;
    const { facts } = this.message;
    if (clock.monotonic() - this.startedAt < ORDERS_VALID_MS) return true;
    if (isStopping() || (await orders.holdsMailOf(facts.user))) return false;
    return (await orders.optOuts(facts, recipients)).size === 0;
  }

  /** The beginning of the message; empty if it is missing. Mail that only waits is never read. */
  async head(kind: 'waiting' | 'owed' = 'waiting'): Promise<Buffer> {
    this.#head ??= await this.#parts.queue.head(this.job, kind).catch((error: unknown) => {
      if (error instanceof PartMissingError) return Buffer.alloc(0);
      throw error;
    });
    return this.#head;
  }

  /** Rejects with StoreUnavailableError or LeaseLostError if nothing was sent. */
  async send(overdueMs: number): Promise<AttemptResult> {
    const { facts, attempt } = this.message;
    if (crashesBefore(attempt, facts.progress) > CRASHES_MAX) {
      const reason = 'too many workers died while delivering it';
      return { is: 'tried', result: notSent(facts.envelope.to, TRANSACTION_FAILED, reason) };
    }
    const content = await this.#content();
    const results: SentTo[] = [];
    const skipped: SentTo[] = [];
    const pauses: Deferral[] = [];
    const clientSender = facts.hasReturnPath ? facts.envelope.from : undefined;
    const ofMessage = { user: facts.user, clientSender, isLastAttempt: overdueMs >= 0, overdueMs };
    for (const [to, recipients] of await this.#transactions()) {
      const mayStart = () => this.#mayStart(recipients);
      const wereFull = recipients.every((one) => facts.fullMailboxes?.includes(one));
      const request = { ...ofMessage, to, recipients, wereFull, mayStart };
      if (results.length > 0) {
        results.push(await this.#sendFurther(content, { ...request, job: null }));
        continue;
      }
      const sent = await this.#sendTo(content, { ...request, job: this.job });
      if (sent.is === 'tried') results.push(sent.result);
      else if (sent.is === 'aborted' || sent.pauseMs === 0) return sent;
      else {
        // A paused destination must not hold up the other recipients.
        pauses.push(sent);
        skipped.push(notOffered(recipients, sent));
      }
    }
    const [shortestPause] = pauses.toSorted((a, b) => a.pauseMs - b.pauseMs);
    if (results.length === 0 && shortestPause !== undefined) return shortestPause;
    return { is: 'tried', result: mergeResults([...results, ...skipped]) };
  }

  #body(): AsyncGenerator<Buffer> {
    return this.message.facts.isOwn
      ? signedBody(this.job, this.#tokenField, this.#parts)
      : this.#parts.queue.body(this.job, this.#tokenField);
  }

  async #content(): Promise<MessageContent> {
    const { facts, attempt } = this.message;
    const { from, eightBit, smtpUtf8, dsn = {} } = facts.envelope;
    const { reportTokens } = this.#parts;
    const needsToken = facts.isOwn && reportTokens.isReturnAddress(facts.rewrittenFrom ?? from);
    return {
      from: facts.rewrittenFrom ?? from,
      eightBit,
      isAscii: facts.isAscii ?? false,
      hasUtf8Header: smtpUtf8 && headerOf(await this.head()).some((byte) => byte > 127),
      sizeBytes: facts.sizeBytes,
      dsn,
      attempt,
      onTransaction: (offered, session) => {
        // Otherwise a stopping node would take its lease for an extended one, and skip the check.
        this.awaitsFinalReply = false;
        const token = needsToken
          ? reportTokens.issue('transaction', messageIdOf(this.job.id), facts, offered)
          : null;
        this.#tokenField = token ? Buffer.from(token.field) : undefined;
        for (const recipient of offered) {
          // A recipient that is offered again keeps its place among the others.
          const earlier = this.sessions.get(recipient);
          this.sessions.set(recipient, {
            ...session,
            startedAt: (earlier ?? session).startedAt,
            tokenHash: token?.hash,
            hadPreferredHost: !session.isBackup || earlier?.hadPreferredHost === true,
          });
        }
      },
    };
  }

  /** Splits the recipients by destination, and by the number that it takes at once. */
  async #transactions(): Promise<[Destination, string[]][]> {
    const { routing, scheduler, isPoolRemoved } = this.#parts;
    const { user, envelope, pool: acceptedPool, fullMailboxes } = this.message.facts;
    const { from } = envelope;
    // A budget may allow only the first recipients.
    const full = new Set(fullMailboxes);
    const to = envelope.to.toSorted((a, b) => Number(full.has(a)) - Number(full.has(b)));
    const isUnknown = acceptedPool !== undefined && !routing.pools.has(acceptedPool);
    const keptPool = isUnknown && isPoolRemoved(this.message.facts) ? undefined : acceptedPool;
    const pool = routing.poolOf(user, from) ?? keptPool;
    const transactions: [Destination, string[]][] = [];
    for (const [destination, recipients] of groupByDestination(routing, from, new Set(to), pool)) {
      const size = await scheduler.transactionSize(destination, recipients.length);
      for (let at = 0; at < recipients.length; at += size) {
        transactions.push([destination, recipients.slice(at, at + size)]);
      }
    }
    return transactions;
  }

  /** Never rejects. An earlier transaction may have delivered, so the attempt must be recorded. */
  async #sendFurther(content: MessageContent, request: DeliveryRequest): Promise<SentTo> {
    const { recipients } = request;
    try {
      const sent = await this.#sendTo(content, request);
      switch (sent.is) {
        case 'tried':
          return sent.result;
        case 'wait':
          return notOffered(recipients, sent);
        case 'aborted':
          return notSent(recipients, noVerdict('unanswered'), STOPPING_REASON);
      }
    } catch (error) {
      return notSent(recipients, noVerdict('store fault'), reasonOf(error));
    }
  }

  async #sendTo(content: MessageContent, request: DeliveryRequest): Promise<AttemptResult> {
    const { dispatcher, confirmLease, onFinalDot, isAborted } = this.#parts;
    const { job } = this;
    const read = (): AsyncGenerator<Buffer> => this.#body();
    let storeError: unknown = null;
    const rememberAndThrow = (error: unknown): never => {
      storeError = error;
      throw error;
    };
    const sent = await dispatcher.send(job, request, {
      ...content,
      async *body() {
        try {
          yield* read();
        } catch (error) {
          rememberAndThrow(error);
        }
      },
      beforeEnd: () => confirmLease(job).catch(rememberAndThrow),
      onEnd: () => {
        this.awaitsFinalReply = true;
        onFinalDot(job);
      },
    });
    if (sent.is === 'wait') return sent;
    const { accepted, refused } = sent.result;
    const rest = request.recipients.slice(accepted.length + refused.length);
    const overBudget = notOffered(rest, OVER_BUDGET).refused;
    const result = { ...sent.result, refused: [...refused, ...overBudget] };
    for (const { to } of refused) this.destinations.set(to, sent.destination);
    if (!sent.isInDoubt) this.awaitsFinalReply = false;
    if (storeError !== null) {
      return { is: 'tried', result: afterStoreError(result, request.recipients, storeError) };
    }
    return isAborted() && !isAnswered(result) ? { is: 'aborted' } : { is: 'tried', result };
  }
}

/** Throws the error if the message should return to the queue as if it had not been tried. */
function afterStoreError(result: SentTo, recipients: readonly string[], error: unknown): SentTo {
  const isInterrupted = error instanceof StoreUnavailableError || error instanceof LeaseLostError;
  if (isInterrupted && result.accepted.length === 0) throw error;
  if (error instanceof PartMissingError) {
    if (isAnswered(result)) return result;
    return { ...notSent(recipients, TRANSACTION_FAILED, reasonOf(error)), server: result.server };
  }
  const refused = result.refused.map((one) =>
    hasVerdict(one) || one.is === 'for a peer' ? one : { ...one, ...noVerdict('store fault') },
  );
  return { ...result, refused };
}

function isAnswered({ accepted, refused }: SentTo): boolean {
  return accepted.length > 0 || refused.some(hasVerdict);
}

function notSent(recipients: readonly string[], kind: RefusalKind, reason: string): SentTo {
  return { ...allRefused(recipients, kind, reason), server: '' };
}

export function notOffered(
  recipients: readonly string[],
  { reason, pauseMs, isOverBudget }: Pick<Deferral, 'reason' | 'pauseMs' | 'isOverBudget'>,
): SentTo {
  const result = notSent(recipients, noVerdict(pauseMs === 0 ? 'untried' : 'paused'), reason);
  return { ...result, refused: result.refused.map((one) => ({ ...one, isOverBudget })) };
}

function groupByDestination(
  routing: Routing,
  from: string,
  to: Iterable<string>,
  pool: string | undefined,
): Iterable<readonly [Destination, readonly string[]]> {
  const found = new Map<string, readonly [Destination, string[]]>();
  for (const recipient of to) {
    const destination = routing.destinationOf(recipient, from, pool);
    const { fallback } = destination;
    const key = [
      connectionKey(destination),
      routing.limits.groupOf(destination),
      fallback && connectionKey(fallback),
      destination.pool,
    ].join();
    const [, recipients] = found.get(key) ?? [destination, []];
    found.set(key, [destination, [...recipients, recipient]]);
  }
  return found.values();
}
