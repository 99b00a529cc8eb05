// Backpressure for incoming mail. New mail gets 452 while the queue is at queue.max_size, or while
// the store is out of memory or disk space. Both are measured in the background, so that MAIL needs
// no round trip to the store. Reserves above the limit stay open for the destinations and the
// logins that have not filled the queue, so that neither a dead destination nor one login stops
// all mail.

import { reasonOf } from '../../base/errors.js';
import { hasErrorCode, isOutOfMemory } from '../../base/protocol/error-replies.js';
import type { StoreCalls } from '../../client/connection/call-policy.js';
import { StoreUnavailableError } from '../../client/connection/store.js';
import type { Logger } from '../../observe/logger.js';
import type { Clock, Timer } from '../../platform/time/clock.js';
import { QueueLayout } from '../queue-layout.js';
import { SmtpReply } from '../smtp-reply.js';
import { defaultMaxSize, readStoreBudget, type StoreBudget } from './default-size.js';
import { KeptMail } from './kept-mail.js';
import { KeptRoom } from './kept-room.js';
import { bytesByGroup, EMPTY_QUEUE, queueSize } from './queue-size.js';
import { queueVersion } from './queue-version.js';
import { scopeDigestOf } from './sender-lane.js';

export const NO_STORAGE = new SmtpReply(
  452,
  '4.3.1 Insufficient system storage, please try again later',
);

/** A node's heartbeat measures more often than this, so the timer is only a fallback. */
const MEASURE_EVERY_MS = 2_500;
/** A smaller queue costs no more to sample than to check for changes. */
const LONG_QUEUE_BYTES = 50_000;
/** Bodies come and go without a change of the messages, such as those of refused mail. */
const UNCHANGED_MS = 30_000;
/** A node also measures after it has accepted this share of the limit. */
const MEASURE_SHARE = 1 / 32;
/** Otherwise several nodes together would overrun the reserves. */
const MEASURE_SHARE_IF_FULL = 1 / 128;
/** A full queue accepts mail again below this share of the limit. */
const RESUME_SHARE = 0.9;
/** Small destinations are refused from 110% of the limit, and accepted again below 105%. */
const RESERVE_SHARE = 1.1;
const RESERVE_RESUME_SHARE = 1.05;
/** A destination that holds less than this share of the limit may use the reserve. */
const SMALL_DESTINATION_SHARE = 0.05;
/**
 * However large the queue is, each login may hold its max-min fair share of this part of the limit.
 * That share does not depend on the size of any larger login.
 */
const GUARANTEED_SHARE = 0.2;
/** Anybody can use the null sender, so incoming bounces have a limit too. */
const BOUNCE_SHARE = 1.25;

export interface CapacityOptions {
  readonly store: StoreCalls;
  readonly namespace: string;
  /** queue.max_size: null for the default, 0 for no limit. */
  readonly maxBytes: () => number | null;
  /** The job groups in which mail for the recipient's destination may wait. */
  readonly groupsOf: (recipient: string, sender: string) => Promise<readonly string[]>;
  /** Runs a write, and trims the history if the store is too full for it. */
  readonly withRoom: (write: () => Promise<unknown>) => Promise<unknown>;
  readonly clock: Clock;
  readonly log: Logger;
}

export interface QueueUsage {
  readonly bytes: number;
  /** 0 if there is no limit. */
  readonly maxBytes: number;
  /** Why some or all new mail is refused; empty if it is accepted. */
  readonly refusal: string;
  /** True if mail is refused whatever its login and destination. */
  readonly refusesAll: boolean;
}

/** Why the store has refused a write for lack of space; empty for any other error. */
export function storageShortageOf(error: unknown): string {
  if (isOutOfMemory(error)) return 'the store is out of memory';
  return hasErrorCode(error, 'MISCONF') ? 'the store cannot write to its disk' : '';
}

/** A login's mail counts as its own, even with the null sender. */
function isIncomingBounce(user: string, sender: string): boolean {
  return sender === '' && user === '';
}

export class QueueCapacity {
  readonly #options: CapacityOptions;
  readonly #kept: KeptRoom;
  #timer: Timer | null = null;
  #pendingMeasurement: Promise<void> | null = null;
  #measuredSize = EMPTY_QUEUE;
  #lastSample: { version: string | null; validUntil: number } = { version: null, validUntil: 0 };
  /** Accepted by this node since the last measurement began. */
  #acceptedBytes = 0;
  /** The same bytes, by login. */
  readonly #acceptedByUser = new Map<string, number>();
  /** The logins that have sent mail to this node and still have some queued, by their digests. */
  readonly #users = new Map<string, string>();
  #budget: StoreBudget = { memoryBytes: Number.POSITIVE_INFINITY, diskBytes: 0 };
  #wasFull = false;
  #wasReserveFull = false;
  /** Read on demand while the queue is full, at most once per measurement. */
  #groupBytes: Promise<ReadonlyMap<string, number>> | null = null;
  #storageProblem = '';
  #loggedRefusal = '';
  #loggedFailure = '';

  constructor(options: CapacityOptions) {
    this.#options = options;
    const { store, namespace, clock, log } = options;
    this.#kept = new KeptRoom(new KeptMail(store, namespace, clock), clock, log);
  }

  start(): void {
    this.#timer?.cancel();
    this.#timer = this.#options.clock.every(MEASURE_EVERY_MS, () => void this.measure());
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }

  /** Measures now instead of on the timer, so that the probe shares this turn's log entry. */
  measureEarly(): void {
    if (this.#timer === null) return;
    this.start();
    void this.measure();
  }

  get use(): QueueUsage {
    return {
      bytes: this.#queueBytes,
      maxBytes: Number.isFinite(this.#maxBytes) ? this.#maxBytes : 0,
      refusal:
        this.#storageProblem || (this.#isFull ? 'the mail queue has reached queue.max_size' : ''),
      refusesAll: this.#storageProblem !== '',
    };
  }

  /** The login that holds most of a full queue. Empty unless this node has seen such a login. */
  get fillingLogin(): string {
    if (!this.#isFull || this.#storageProblem !== '') return '';
    const { bytes, bytesByScope } = this.#measuredSize;
    const [digest = ''] = [...bytesByScope].find(([, held]) => held > bytes / 2) ?? [];
    return this.#users.get(digest) ?? '';
  }

  /** The reply to MAIL if there is no room. `sender` is empty for a bounce. */
  refuse(user: string, sender: string): SmtpReply | null {
    // A program can use the SMTP callbacks without starting the node.
    if (this.#timer === null) void this.measure();
    const isFull = isIncomingBounce(user, sender)
      ? this.#queueBytes >= BOUNCE_SHARE * this.#maxBytes
      : this.#isReserveFull && !this.#hasLoginReserve(user);
    return isFull || this.#storageProblem !== '' ? NO_STORAGE : null;
  }

  /** The reply to RCPT if the queue is full and the recipient may not use a reserve. */
  async refuseRecipient(
    user: string,
    sender: string,
    recipient: string,
  ): Promise<SmtpReply | null> {
    if (!this.#isFull || isIncomingBounce(user, sender) || this.#hasLoginReserve(user)) return null;
    const { store, namespace, groupsOf } = this.#options;
    try {
      this.#groupBytes ??= bytesByGroup(store, namespace);
      const [bytes, groups] = await Promise.all([this.#groupBytes, groupsOf(recipient, sender)]);
      const queued = [...new Set(groups)].reduce((sum, group) => sum + (bytes.get(group) ?? 0), 0);
      return queued < SMALL_DESTINATION_SHARE * this.#maxBytes ? null : NO_STORAGE;
    } catch {
      // Refuse if the store or the MX lookup fails, since the mail could not be delivered soon.
      return NO_STORAGE;
    }
  }

  noteAccepted(user: string, bytes: number): void {
    this.#acceptedBytes += bytes;
    this.#acceptedByUser.set(user, (this.#acceptedByUser.get(user) ?? 0) + bytes);
    const share = this.#isFull ? MEASURE_SHARE_IF_FULL : MEASURE_SHARE;
    if (this.#acceptedBytes >= share * this.#maxBytes) void this.measure();
  }

  /** Never rejects. If a measurement fails, its previous value is kept. */
  measure(): Promise<void> {
    this.#pendingMeasurement ??= this.#measure().finally(() => {
      this.#pendingMeasurement = null;
    });
    return this.#pendingMeasurement;
  }

  get #queueBytes(): number {
    return this.#measuredSize.bytes + this.#acceptedBytes + this.#kept.neededBytes;
  }

  get #maxBytes(): number {
    const bytes = this.#options.maxBytes() ?? defaultMaxSize(this.#budget, this.#measuredSize);
    return bytes || Number.POSITIVE_INFINITY;
  }

  get #isFull(): boolean {
    return this.#queueBytes >= this.#maxBytes * (this.#wasFull ? RESUME_SHARE : 1);
  }

  get #isReserveFull(): boolean {
    const share = this.#wasReserveFull ? RESERVE_RESUME_SHARE : RESERVE_SHARE;
    return this.#queueBytes >= share * this.#maxBytes;
  }

  #hasLoginReserve(user: string): boolean {
    const digest = this.#noteUser(user);
    const { bytesByScope } = this.#measuredSize;
    const own = (bytesByScope.get(digest) ?? 0) + (this.#acceptedByUser.get(user) ?? 0);
    let claimed = own;
    for (const [other, bytes] of bytesByScope)
      if (other !== digest) claimed += Math.min(bytes, own);
    return claimed < GUARANTEED_SHARE * this.#maxBytes;
  }

  /** Returns the login's digest. */
  #noteUser(user: string): string {
    const digest = scopeDigestOf(user);
    this.#users.set(digest, user);
    return digest;
  }

  async #measure(): Promise<void> {
    const { store, log } = this.#options;
    if (!store.up) return;
    const steps = [
      this.#measureQueue(),
      this.#readBudget(),
      this.#probeStore(),
      this.#kept.measure(),
    ];
    const failed = (await Promise.allSettled(steps)).find((step) => step.status === 'rejected');
    if (failed !== undefined) this.#logFailure(failed.reason);
    // After an outage, the limit may not be known yet.
    if (!(failed?.reason instanceof StoreUnavailableError))
      await this.#trimKept().catch((error: unknown) => this.#logFailure(error));
    this.#wasFull = this.#isFull;
    this.#wasReserveFull = this.#isReserveFull;
    this.#groupBytes = null;
    const { refusal: reason, bytes, maxBytes } = this.use;
    if (reason === this.#loggedRefusal) return;
    this.#loggedRefusal = reason;
    if (reason === '') log.info('Accepting new mail again', { bytes, maxBytes });
    else log.warn('Refusing new mail with 452', { reason, bytes, maxBytes });
  }

  async #measureQueue(): Promise<void> {
    const included = [...this.#acceptedByUser];
    await this.#sampleQueue();
    for (const digest of this.#users.keys())
      if (!this.#measuredSize.bytesByScope.has(digest)) this.#users.delete(digest);
    for (const [user, bytes] of included) {
      this.#noteUser(user);
      this.#acceptedBytes -= bytes;
      const rest = this.#acceptedByUser.get(user)! - bytes;
      if (rest > 0) this.#acceptedByUser.set(user, rest);
      else this.#acceptedByUser.delete(user);
    }
  }

  /** A sample is costly, so the last one stands while the queue is unchanged. */
  async #sampleQueue(): Promise<void> {
    const { store, namespace, clock } = this.#options;
    const isLong = this.#measuredSize.bytes >= LONG_QUEUE_BYTES;
    const version = isLong ? await queueVersion(store, namespace) : null;
    const last = this.#lastSample;
    if (isLong && version === last.version && clock.monotonic() < last.validUntil) return;
    this.#measuredSize = await queueSize(store, namespace);
    this.#lastSample = { version, validUntil: clock.monotonic() + UNCHANGED_MS };
  }

  #trimKept(): Promise<void> {
    return this.#kept.trim({
      limit: this.#maxBytes,
      queuedBytes: this.#queueBytes - this.#kept.neededBytes,
      isStoreFull: this.#storageProblem !== '',
    });
  }

  async #readBudget(): Promise<void> {
    const { store, maxBytes } = this.#options;
    if (maxBytes() === null) this.#budget = await readStoreBudget(store);
  }

  /** Detects a full store with a no-op write to the queue's shard. */
  async #probeStore(): Promise<void> {
    const { store, namespace } = this.#options;
    try {
      await this.#options.withRoom(() =>
        store.command('set', new QueueLayout(namespace).key('probe'), '', 'XX'),
      );
      this.#storageProblem = '';
    } catch (error) {
      if (storageShortageOf(error) === '') throw error;
      this.#storageProblem = storageShortageOf(error);
    }
  }

  #logFailure(error: unknown): void {
    const reason = reasonOf(error);
    if (error instanceof StoreUnavailableError || reason === this.#loggedFailure) return;
    this.#loggedFailure = reason;
    this.#options.log.warn('Cannot check the mail queue against queue.max_size', { reason });
  }
}
