// The mail queue. A message becomes one job (src/client/jobs) per destination, so destinations do
// not delay each other. A small body is inline in its jobs; a large body is separate (bodies.ts).
//
// Workers lease messages. If a worker dies, its lease expires and another node delivers the
// message, so messages are delivered at least once.

import type { CallPolicy } from '../../client/connection/call-policy.js';
import { GroupCommit } from '../../client/jobs/group-commit.js';
import type { Job, NewJob } from '../../client/jobs/job.js';
import { JOURNAL } from '../../client/jobs/journal.js';
import { LANE } from '../../client/jobs/lanes.js';
import { FOREIGN_PART, type ForeignPart } from '../../client/jobs/parts.js';
import { isMissingPart } from '../../client/jobs/producer.js';
import { JobQueue, type QueueCalls, VIA } from '../../client/jobs/queue.js';
import { clockOf, type JobStore } from '../../client/jobs/store.js';
import { systemEntropy } from '../../platform/crypto/entropy.js';
import type { MailEventData } from '../history/history-types.js';
import type { HistoryRecorder } from '../history/recorder.js';
import { dsnFor } from '../message/dsn.js';
import type { ReceivedMessage } from '../message/envelope.js';
import { MESSAGE_QUEUE } from '../queue-layout.js';
import { AvoidedGroups } from './avoided-groups.js';
import { BodyStore, jobIdOf, type LargeBody } from './bodies.js';
import { acceptedEvents, filterEvents, skippedEvents } from './entry-events.js';
import { FigureRecorder } from './figure-recorder.js';
import { GroupHints } from './group-hints.js';
import { IdempotencyKeys, type KeyClaim } from './idempotency-keys.js';
import { type KeptBatch, KeptMail } from './kept-mail.js';
import { LastDeliveries } from './last-deliveries.js';
import { LeaseCheck } from './lease-check.js';
import type { RetryProgress } from './retry.js';
import { scopeDigestOf, senderLane } from './sender-lane.js';

/** Size of a body part, and the limit for all inline copies of a body together. */
export const PART_BYTES = 64 * 1024;
/** Maximum recipients per job. Every server accepts this many (RFC 5321 section 4.5.3.1.8). */
export const RECIPIENTS_MAX = 100;
/** Maximum jobs per message, since they are added in one script call. */
export const JOBS_MAX = 1_000;

export interface RecipientFailure {
  readonly to: string;
  readonly code: number;
  readonly reason: string;
}

export interface MessageFacts extends ReceivedMessage {
  /** The client sent only ASCII. Absent in mail that early releases stored. */
  readonly isAscii?: boolean;
  /** Submitted from a relay network or with a login. Absent in mail that early releases stored. */
  readonly isOwn?: boolean;
  /** The sender of own mail, if the client gave no domain. An alias may redirect its bounces. */
  readonly unqualifiedFrom?: string;
  /** The sender in outgoing MAIL commands, if a rewrite rule matched or the node set it. */
  readonly rewrittenFrom?: string;
  /** `rewrittenFrom` is the node's return path. Nobody reads it, so our notices avoid it. */
  readonly hasReturnPath?: boolean;
  /** `rewrittenFrom` is the catch-all sender, whose mailbox other people read. */
  readonly hasCatchAllSender?: boolean;
  /** The pool that was chosen on acceptance, for nodes whose settings choose none. */
  readonly pool?: string;
  /** The time of the shared settings that defined it. Absent if the node's own file did. */
  readonly poolSharedAt?: number | undefined;
  /** True once a delay warning has been sent. */
  readonly isDelayTold?: boolean;
  /** A deferred message's position in the retry schedule. */
  readonly progress?: RetryProgress;
  /** The recipients whose mailbox was full when they were last offered. */
  readonly fullMailboxes?: readonly string[] | undefined;
  /** The DKIM signatures and the feedback fields, which are not in the stored body. */
  readonly signature?: string | undefined;
  /** Resent by an operator, so the node that delivers it signs it again. */
  readonly isResent?: boolean;
  /** The history has events of this message, so an operator's changes are recorded too. */
  readonly isInHistory?: boolean;
  /** A digest of the last deferral in the history. */
  readonly lastDeferral?: string;
  /** The job whose copy is kept until this bounce is delivered. */
  readonly bounceOf?: string;
  /** The login whose message this notice quotes. Absent in notices of 0.13.0 and earlier. */
  readonly quotedLogin?: string;
  /** This bounce is cancelled once webhooks have acknowledged this many events (waiting-bounces.ts). */
  readonly awaitedEvents?: number;
  /** Only the webhook of the failed message's login can acknowledge them. */
  readonly awaitsLogin?: boolean;
  /** The sources of the nodes whose address the destination has refused (DeliveringNode). */
  readonly refusedFrom?: readonly string[];
  /** Those of them that were known to be sick. */
  readonly sickSources?: readonly string[];
  /** The same for each recipient (handover-format.ts). Since 0.9.0. */
  readonly refusals?: readonly {
    readonly to: string;
    readonly source: string;
    readonly wasSick: boolean;
  }[];
  /** The rule by which the message last went to another node. */
  readonly handoverRule?: string;
  /** A server has deferred the previous attempt, so its domain exists. */
  readonly wasReached?: boolean;
  /** The source that retries the message, and its first temporary refusal, in Unix ms. */
  readonly owner?: { readonly source: string; readonly since: number };
}

export interface QueuedMessage {
  readonly id: string;
  readonly facts: MessageFacts;
  /** Number of the delivery attempt, from 1. */
  readonly attempt: number;
  /** Recipients with permanent failures in earlier attempts. */
  readonly failures: readonly RecipientFailure[];
}

/** A message that this node composed. Its body is one part. */
export interface NewMessage {
  readonly id: string;
  readonly facts: MessageFacts;
  readonly body: Buffer;
}

export interface Failures {
  /** Why the last attempt failed. */
  readonly reason: string;
  /** The permanently failed recipients of all attempts. */
  readonly recipients: readonly RecipientFailure[];
  /** The notification to enqueue atomically with the result; null if none is needed. */
  readonly bounce: NewMessage | null;
}

/** Message counts of the shared queue. A message counts once per destination. */
export interface QueueDepth {
  /** Waiting for a first attempt or a retry. */
  readonly pending: number;
  /** Being delivered. */
  readonly leased: number;
  /** Permanently failed, and kept for `queue.failed_retention`. */
  readonly failed: number;
}

export interface QueueSettings {
  /** Recipients with the same destination share a job. The sender of a bounce is ''. */
  readonly destinationOf: (recipient: string, sender: string, pool?: string) => string;
  readonly poolOf?: (login: string, sender: string) => string | undefined;
  readonly poolsSharedAt?: () => number | undefined;
  /** The longest time that a call takes while a client waits. */
  readonly commitTimeoutMs: number;
  /** Time after which the parts of an uncommitted message expire. */
  readonly orphanTtlMs: number;
  readonly failedRetentionMs: number;
  /** Called for each message that is lost to corrupt data in the store. */
  readonly onDamage: (id: string, reason: string) => void;
  readonly history?: HistoryRecorder;
}

interface BodyLocation {
  /** The inline body, in base64. */
  readonly body?: string;
  readonly large?: LargeBody;
}

/** Where a body goes. `keeping` resolves once a separate body is in the store. */
interface StoredBody {
  readonly location: BodyLocation;
  readonly keeping?: Promise<void>;
}

/** The payload of a job. A permanently failed job has no body. */
export interface MailPayload extends BodyLocation {
  readonly facts: MessageFacts;
  readonly failures: readonly RecipientFailure[];
}

export type MailJob = NewJob & {
  readonly id: string;
  readonly payload: MailPayload;
  readonly [LANE]: string;
};

/** The job queue's maximum. Delivery enforces it itself, so that the sender gets a bounce. */
export const ATTEMPTS_MAX = 1_000;
/** How long a bounce waits for a webhook to replace it. */
export const WEBHOOK_WAIT_MS = 3_600_000;
/** Rewriting an inline body of up to this size costs less than storing it separately. */
const KEEP_INLINE_BYTES_MAX = 1_024;

/** A unique id that sorts by time: 9 characters of time, 13 random ones. */
export function newQueueId(now: number, entropy = systemEntropy): string {
  // The first and last eight digits of a UUID are random, and Node.js draws UUIDs in bulk.
  const uuid = entropy.uuid();
  const random = BigInt(`0x${uuid.slice(0, 8)}${uuid.slice(-8)}`);
  return `${now.toString(36).padStart(9, '0')}${random.toString(36).padStart(13, '0')}`;
}

/** When newQueueId() made the ID, in Unix ms; 0 for a text that is not such an ID. */
export function timeOfQueueId(id: string): number {
  return Number.parseInt(id.slice(0, 9), 36) || 0;
}

interface CommitOptions {
  /** Identifies a message that a proxy may replay on several nodes. */
  readonly once?: string | undefined;
  /** The client's idempotency key. */
  readonly claim?: KeyClaim | undefined;
  /** The message is on hold until an operator releases it. */
  readonly isHeld?: boolean;
  /** The calls of putPart() that are still in flight. */
  readonly storing?: Promise<unknown>;
}

type CallKind = 'waiting' | 'committing' | 'owed' | 'advisory';

export class MailQueue {
  readonly #settings: QueueSettings;
  readonly #intakeQueue: QueueCalls;
  readonly #statistics: JobQueue['admin'];
  readonly #isSharded: () => boolean;
  /** For the calls that belong to an outcome. */
  readonly #owedBodies: BodyStore;
  readonly bodies: BodyStore;
  readonly kept: KeptMail;
  readonly keys: IdempotencyKeys;
  readonly lastDeliveries: LastDeliveries;
  readonly figures: FigureRecorder;
  readonly leases: LeaseCheck;
  /** The queue that delivery workers lease from. */
  readonly jobs: JobQueue;
  readonly groupHints: GroupHints;
  readonly avoided: AvoidedGroups;

  /** A plain store serves all kinds of calls. */
  constructor(calls: CallPolicy | JobStore, prefix: string, settings: QueueSettings) {
    const { onDamage, commitTimeoutMs, history } = settings;
    this.#settings = settings;
    this.#isSharded = () => 'owed' in calls && calls.store.isCluster;
    const storeFor = (kind: CallKind): JobStore => ('owed' in calls ? calls[kind] : calls);
    const withRoom = (store: JobStore): JobStore => history?.makingRoomIn(store) ?? store;
    const options = { prefix, onDamage, timeoutMs: commitTimeoutMs };
    const clock = clockOf(storeFor('owed'));
    const timing = new GroupCommit(clock);
    this.groupHints = new GroupHints(clock);
    this.avoided = new AvoidedGroups(clock);
    this.jobs = new JobQueue(storeFor('owed'), MESSAGE_QUEUE, options, timing, {
      avoidedGroups: () => this.avoided.avoidedGroups(),
      backOff: () => this.avoided.backOff(),
      beforeLease: () => this.leases.beforeLease(),
    });
    const committing = withRoom(storeFor('committing'));
    this.#intakeQueue = this.jobs[VIA](committing, timing);
    const stores = { reading: storeFor('waiting'), committing };
    this.keys = new IdempotencyKeys(stores, prefix, timing.writes, options);
    this.#statistics = this.jobs[VIA](storeFor('advisory')).admin;
    const isStoreUp = (): boolean => !('owed' in calls) || calls.owed.up;
    this.leases = new LeaseCheck(this.jobs[VIA](storeFor('waiting')), isStoreUp, clock);
    this.bodies = new BodyStore(withRoom(storeFor('waiting')), options);
    this.#owedBodies = new BodyStore(storeFor('owed'), options);
    this.kept = new KeptMail(storeFor('owed'), prefix, clock);
    this.figures = new FigureRecorder(storeFor('advisory'), prefix);
    this.lastDeliveries = new LastDeliveries(storeFor('advisory'), prefix);
  }

  /** Stores a part of an uncommitted message. */
  putPart(id: string, part: number, bytes: Buffer): Promise<void> {
    return this.bodies.put(id, part, bytes, this.#settings.orphanTtlMs);
  }

  /**
   * Makes the message visible. `body` is the whole message, or the number of its parts.
   * Resolves with its id, or with that of the message that came before with the same key.
   * Rejects if the store does not confirm it in time; the message must not be accepted then.
   */
  async commit(
    id: string,
    facts: MessageFacts,
    body: Buffer | number,
    { once, claim, isHeld = false, storing }: CommitOptions = {},
  ): Promise<string> {
    // Only the first events need these, and every deferral rewrites the stored facts.
    const { subject: _subject, skipped: _skipped, ...stored } = facts;
    const pool = this.#settings.poolOf?.(facts.user, facts.envelope.from);
    const poolSharedAt = this.#settings.poolsSharedAt?.();
    const marked = this.#markRecorded(pool ? { ...stored, pool, poolSharedAt } : stored);
    const { jobs, keeping } = this.#prepareJobs(id, marked, body, storing);
    const complete = jobs.map((job, at) => {
      const key = once === undefined ? {} : { idempotencyKey: jobIdOf(once, at) };
      const own = { ...facts, envelope: job.payload.facts.envelope };
      const events = [
        ...acceptedEvents(job.id, own),
        ...(isHeld ? filterEvents('held', job.id, own) : []),
        ...(at === 0 ? skippedEvents(id, facts) : []),
      ];
      return this.#withEvents({ ...job, ...key, held: isHeld }, events);
    });
    const add = (enqueue: (part?: ForeignPart) => Promise<string>): Promise<string> =>
      keeping === undefined ? enqueue() : this.#enqueueBehindBody(enqueue, id, keeping);
    const addEach = async (): Promise<string> => {
      // Up to 1,000 jobs enqueued in one event loop turn are added in one atomic script call.
      const ids = await Promise.all(
        complete.map((job) => add((part) => this.#intakeQueue.enqueue(withPart(job, part)))),
      );
      return ids[0] ?? id;
    };
    const adding =
      claim === undefined
        ? addEach()
        : add((part) =>
            this.keys.enqueue(
              id,
              claim,
              complete.map((job) => withPart(job, part)),
            ),
          );
    // The caller may delete the body next, which must not overtake `keeping`.
    await Promise.allSettled([keeping, adding]);
    const firstId = await adding;
    // A repeated message was counted the first time.
    if (firstId === id) this.figures.logins.note(facts, 'sent', facts.envelope.to.length);
    return firstId;
  }

  /**
   * Pipelines the jobs behind their body, which saves a commit. The store refuses them if the body
   * is not there: it may have been refused, be on its way again, or be lost in a failover.
   */
  async #enqueueBehindBody(
    enqueue: (part?: ForeignPart) => Promise<string>,
    bodyId: string,
    keeping: Promise<void>,
  ): Promise<string> {
    // On a sharded store, a script usually cannot reach the body.
    if (this.#isSharded()) return keeping.then(() => enqueue());
    const key = this.bodies.keyOf(bodyId);
    try {
      return await enqueue({ key, isConfirmed: false });
    } catch (error) {
      if (!isMissingPart(error)) throw error;
      await keeping;
      return enqueue({ key, isConfirmed: true });
    }
  }

  /**
   * Stores the body and builds one job per destination. `body` is as for commit(), or null if it
   * has been lost.
   */
  async jobsOf(id: string, facts: MessageFacts, body: Buffer | number | null): Promise<MailJob[]> {
    const { jobs, keeping } = this.#prepareJobs(id, facts, body);
    await keeping;
    return jobs;
  }

  #prepareJobs(
    id: string,
    facts: MessageFacts,
    body: Buffer | number | null,
    storing?: Promise<unknown>,
  ): { jobs: MailJob[]; keeping: Promise<void> | undefined } {
    const { from, to: recipients } = facts.envelope;
    const groups = this.#groupRecipients(recipients, (to) =>
      this.#settings.destinationOf(to, from, facts.pool),
    );
    const lost: StoredBody = { location: { large: { id, parts: 1, jobs: groups.length } } };
    const { location, keeping } =
      body === null ? lost : this.#storeBody(id, body, groups.length, facts, storing);
    const jobs = groups.map(([group, to], at) =>
      buildJob(jobIdOf(id, at), this.groupHints.groupFor(group), factsFor(facts, to), location),
    );
    return { jobs, keeping };
  }

  #storeBody(
    id: string,
    body: Buffer | number,
    jobs: number,
    { sizeBytes: bytes, user }: Pick<MessageFacts, 'sizeBytes' | 'user'>,
    storing?: Promise<unknown>,
  ): StoredBody {
    if (typeof body !== 'number' && body.length * jobs <= PART_BYTES) {
      return { location: { body: body.toString('base64') } };
    }
    const parts = typeof body === 'number' ? storing : this.putPart(id, 0, body);
    const large = { id, jobs, parts: typeof body === 'number' ? body : 1 };
    const { orphanTtlMs, commitTimeoutMs } = this.#settings;
    const record = { ...large, bytes, scope: scopeDigestOf(user) };
    const keeping = this.bodies.keep(record, orphanTtlMs + commitTimeoutMs, parts);
    return { location: { large }, keeping };
  }

  /** The recipients by destination, and at most RECIPIENTS_MAX in a group. */
  #groupRecipients(
    to: readonly string[],
    destinationOf: (recipient: string) => string,
  ): (readonly [group: string, to: string[]])[] {
    const last = new Map<string, string[]>();
    const groups: (readonly [string, string[]])[] = [];
    for (const recipient of to) {
      const destination = destinationOf(recipient);
      const open = last.get(destination);
      if (open !== undefined && open.length < RECIPIENTS_MAX) {
        open.push(recipient);
        continue;
      }
      const recipients = [recipient];
      last.set(destination, recipients);
      groups.push([destination, recipients]);
    }
    return groups.length <= JOBS_MAX ? groups : this.#groupRecipients(to, () => '');
  }

  /** Frees what was stored of a message before a full store refused the rest. */
  rollBack(id: string, parts: number): Promise<void> {
    // commit() may have stored a small body as one part.
    return this.bodies.rollBack(id, Math.max(parts, 1));
  }

  message(job: Job): QueuedMessage {
    const { facts, failures } = job.payload as MailPayload;
    return { id: job.id, facts, failures, attempt: job.tries + 1 };
  }

  /** The signature and the first part of the body. Rejects with PartMissingError. */
  async head(job: Job, kind: 'waiting' | 'owed' = 'waiting'): Promise<Buffer> {
    const { facts, body = '', large } = job.payload as MailPayload;
    const bodies = kind === 'owed' ? this.#owedBodies : this.bodies;
    const first =
      large === undefined ? Buffer.from(body, 'base64') : await bodies.part(large.id, 0);
    return withSignature(facts, first);
  }

  /** Reads the whole message, starting with `field` and its head(). Rejects with PartMissingError. */
  async *body(job: Job, field?: Buffer): AsyncGenerator<Buffer> {
    const { facts, large } = job.payload as MailPayload;
    const withField = (head: Buffer): Buffer => (field ? Buffer.concat([field, head]) : head);
    if (large === undefined) {
      yield withField(await this.head(job));
      return;
    }
    let isFirst = true;
    for await (const part of this.bodies.read(large)) {
      yield isFirst ? withField(withSignature(facts, part)) : part;
      isFirst = false;
    }
  }

  /** True if the body consists of a single part. */
  isSmall(job: Job): boolean {
    return ((job.payload as MailPayload).large?.parts ?? 1) === 1;
  }

  /**
   * Completes the job, and enqueues the success `notice` if given. False if the lease was lost.
   * Like retry() and fail(), it adds `events` to the history in the same step.
   */
  async ack(
    job: Job,
    notice: NewMessage | null = null,
    events: readonly MailEventData[] = [],
  ): Promise<boolean> {
    if (notice !== null) {
      const noticeJob = this.#withEvents(this.#noticeJob(notice), noticeEvents(notice));
      await this.jobs.enqueue(noticeJob, { evenIfFull: true });
    }
    const isOurs = await this.jobs.ack(this.#withEvents(job, events));
    if (isOurs) await this.#releaseBody(job);
    return isOurs;
  }

  /** Schedules another attempt after `delayMs`, or after a release, for the recipients in `facts`. */
  async retry(
    job: Job,
    facts: MessageFacts,
    delayMs: number | 'hold',
    failed: Failures,
    events: readonly MailEventData[] = [],
  ): Promise<boolean> {
    const { reason, recipients: failures } = failed;
    const stored = job.payload as MailPayload;
    // Until a partial delivery is recorded, a crash duplicates it. The body can move next time.
    const isPartial = facts.envelope.to.length < stored.facts.envelope.to.length;
    const payload: MailPayload = {
      ...(isPartial ? stored : await this.#detachBody(job)),
      facts: this.#markRecorded(facts),
      failures,
    };
    const change = { data: { ...job, payload }, ...this.#bounceFollowUp(failed) };
    const lease = this.#withEvents(job, withBounceEvents(events, failed.bounce));
    const timing = delayMs === 'hold' ? { held: true } : { delayMs };
    const isOurs = (await this.jobs.nack(lease, { reason, ...timing, ...change })) !== 'lost';
    // An operator may have deleted the job before its body was detached.
    if (!isOurs && payload.large !== stored.large)
      await this.#owedBodies.releaseUnused([job.id]).catch(() => {});
    return isOurs;
  }

  /**
   * Moves an inline body out of the payload, which every deferral rewrites. The result has the form
   * of a large message, so the queue has only two stored forms.
   *
   * The job keeps its inline copy until the nack, so a crash loses nothing. The new copy stays as
   * long as the job exists, since the job's next owner may rely on it.
   */
  async #detachBody(job: Job): Promise<MailPayload> {
    const content = job.payload as MailPayload;
    const { body, ...rest } = content;
    if (body === undefined || body.length <= KEEP_INLINE_BYTES_MAX) return content;
    const bytes = Buffer.from(body, 'base64');
    try {
      await this.putPart(job.id, 0, bytes);
      const facts = { sizeBytes: bytes.length, user: content.facts.user };
      const { location, keeping } = this.#storeBody(job.id, 1, 1, facts);
      await keeping;
      return { ...rest, ...location };
    } catch {
      // A full store refuses the copy, but still has to record the deferral.
      return content;
    }
  }

  /** Copies the message for recipients that are about to fail. Rejects with PartMissingError. */
  keep({ id, token, payload }: Job, batches: readonly KeptBatch[]): Promise<void> {
    const { facts, body = '', large } = payload as MailPayload;
    const inline = Buffer.from(body, 'base64');
    const request = {
      id,
      token,
      batches,
      scope: scopeDigestOf(facts.user),
      parts: large?.parts ?? 1,
      bytes: Math.max(facts.sizeBytes, inline.length),
      retentionMs: this.#settings.failedRetentionMs,
    };
    return this.kept.keep(
      request,
      large === undefined ? inline : (first) => this.#owedBodies.read(large, first),
    );
  }

  /** Deletes the body. The rest of the message is kept for `failedRetentionMs`. */
  async fail(job: Job, failed: Failures, events: readonly MailEventData[] = []): Promise<boolean> {
    const { reason, recipients: failures } = failed;
    const payload: MailPayload = { facts: (job.payload as MailPayload).facts, failures };
    const change = { data: { ...job, payload }, ...this.#bounceFollowUp(failed) };
    const lease = this.#withEvents(job, withBounceEvents(events, failed.bounce));
    if ((await this.jobs.nack(lease, { reason, dead: true, ...change })) === 'lost') return false;
    await this.#releaseBody(job);
    return true;
  }

  /** Best effort: purge() deletes any body that is left behind. */
  async #releaseBody(job: Job): Promise<void> {
    const { large } = job.payload as MailPayload;
    if (large !== undefined) await this.#owedBodies.release(large).catch(() => {});
  }

  /**
   * Deletes failed messages after their retention time, and bodies that nobody needs. Resolves with
   * the number of messages.
   */
  async purge(): Promise<number> {
    await this.bodies.check();
    await this.kept.sweep();
    return this.jobs.admin.purgeDead({ olderThanMs: this.#settings.failedRetentionMs });
  }

  async depth(): Promise<QueueDepth> {
    const { ready, delayed, leased, dead } = await this.#statistics.stats();
    return { pending: ready + delayed, leased, failed: dead };
  }

  async failures(limit: number): Promise<Record<string, unknown>[]> {
    const dead = await this.#statistics.list('dead', { limit, newestFirst: true });
    return dead.map(({ id, at, reason, payload }) => {
      const recipients = (payload as MailPayload | null)?.failures ?? [];
      return { id, failed_at: at ?? 0, reason, recipients };
    });
  }

  close(): void {
    this.jobs.close();
  }

  #withEvents<T extends object>(job: T, events: readonly MailEventData[]): T {
    return { ...job, [JOURNAL]: this.#settings.history?.encode(events) };
  }

  #markRecorded(facts: MessageFacts): MessageFacts {
    return this.#settings.history?.isEnabled ? { ...facts, isInHistory: true } : facts;
  }

  #bounceFollowUp({ bounce }: Failures): { readonly follower?: NewJob } {
    return bounce === null ? {} : { follower: this.#noticeJob(bounce) };
  }

  #noticeJob({ id, facts, body }: NewMessage): NewJob {
    const group = this.#settings.destinationOf(facts.envelope.to[0] ?? '', facts.envelope.from);
    const job = buildJob(id, group, this.#markRecorded(facts), { body: body.toString('base64') });
    return facts.awaitedEvents === undefined ? job : { ...job, delayMs: WEBHOOK_WAIT_MS };
  }
}

function withPart<T extends NewJob>(job: T, part?: ForeignPart): T {
  return part === undefined ? job : { ...job, [FOREIGN_PART]: part };
}

function withSignature({ signature }: MessageFacts, first: Buffer): Buffer {
  return signature === undefined ? first : Buffer.concat([Buffer.from(signature), first]);
}

function noticeEvents(notice: NewMessage | null): MailEventData[] {
  return notice === null ? [] : acceptedEvents(notice.id, notice.facts);
}

/** Adds the events of the bounce. If it waits for a webhook, the failures name it. */
function withBounceEvents(
  events: readonly MailEventData[],
  bounce: NewMessage | null,
): MailEventData[] {
  if (bounce?.facts.awaitedEvents === undefined) return [...events, ...noticeEvents(bounce)];
  const isFailure = ({ type }: MailEventData): boolean => type === 'bounced' || type === 'expired';
  const link = bounce.facts.awaitsLogin ? { loginBounceId: bounce.id } : { bounceId: bounce.id };
  return [
    ...events.map((event) => (isFailure(event) ? { ...event, ...link } : event)),
    ...noticeEvents(bounce),
  ];
}

/** The rewritten sender, if it gets the notices of the nodes. */
export function rewrittenMailbox(facts: MessageFacts): string | undefined {
  return facts.hasReturnPath ? undefined : facts.rewrittenFrom;
}

/** Restricts a message's envelope to the given recipients. */
export function factsFor(facts: MessageFacts, to: readonly string[]): MessageFacts {
  const { dsn, originals } = facts.envelope;
  const aliased = originals && { originals: originals.filter(([target]) => to.includes(target)) };
  const asked = dsn === undefined ? {} : { dsn: dsnFor(dsn, to) };
  return { ...facts, envelope: { ...facts.envelope, to, ...asked, ...aliased } };
}

export function buildJob(
  id: string,
  group: string,
  facts: MessageFacts,
  body: BodyLocation,
): MailJob {
  const payload: MailPayload = { facts, failures: [], ...body };
  return {
    id,
    payload,
    attempts: ATTEMPTS_MAX,
    group: /^[!-~]{1,200}$/.test(group) ? group : '',
    [LANE]: senderLane(facts),
  };
}
