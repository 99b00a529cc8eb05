// Linearizable reads for local clients. The waiting reads share a ReadIndex request, whose timing
// pacing.ts decides. They run once the returned index is applied. A refused or lost request is
// retried until the reads time out.
//
// Usually that index is already applied when the request is sent. Reads may therefore run
// speculatively, and their results are used if the answer confirms them.

import { assert } from '../../../base/assert.js';
import { nextBackoffMs } from '../../../base/async/backoff.js';
import { RingBuffer } from '../../../base/collections/ring-buffer.js';
import type { ErrorReply } from '../../resp/reply.js';
import { READ_TIMEOUT } from '../errors.js';
import type { PendingRead } from '../group.js';

interface ReadBatch {
  id: number;
  readonly reads: PendingRead[];
  /** In ms, on the clock passed to `dispatch` and `poll`. */
  readonly arrivedAt: number;
  askedAt: number;
  /** The applied index when the first request was sent; -1 before that, and on a retry. */
  earlyIndex: number;
  /** The leader's answer; -1 before it. */
  index: number;
}

/**
 * Bounds of the time after which an unanswered request is repeated. The time follows the round
 * trip, because a late answer is ignored: on a long link, no read would finish otherwise.
 */
const RETRY_MS_MIN = 200;
const RETRY_MS_MAX = 1600;

export class Reads {
  #onCurrent: () => void = () => {};
  #isCurrent = false;
  readonly #requestReadIndex: (id: number) => void;
  #nextBatch: PendingRead[] = [];
  #nextId = 1;
  #retryMs = RETRY_MS_MIN;
  #polledAt = 0;
  #justDispatched: ReadBatch | null = null;
  /** True if the last batch's speculative results were valid. If not, speculation is skipped. */
  #wasInTime = false;
  readonly #inFlightById = new Map<number, ReadBatch>();
  /** The requests in flight that clients wait for. */
  #clientRequests = 0;
  readonly #batchesToRetry: ReadBatch[] = [];
  /** Answered, and waiting for the machine to reach the index; in the order of the answers. */
  readonly #confirmed = new RingBuffer<ReadBatch>();

  /** `ask` starts a ReadIndex request; the answer comes through answered(). */
  constructor(ask: (id: number) => void) {
    this.#requestReadIndex = ask;
  }

  add(read: PendingRead): void {
    if (read.isBackground) this.#send(newBatch([read], this.#polledAt), this.#polledAt);
    else this.#nextBatch.push(read);
  }

  get isCurrent(): boolean {
    return this.#isCurrent;
  }

  /** Reads for which no request was sent yet. */
  get waiting(): number {
    return this.#nextBatch.length;
  }

  get isPending(): boolean {
    return this.#inFlightById.size + this.#batchesToRetry.length + this.#confirmed.length > 0;
  }

  get inFlight(): number {
    return this.#clientRequests;
  }

  /** Sends one request for the waiting reads. */
  dispatch(now: number): void {
    if (this.#nextBatch.length === 0) return;
    const batch = newBatch(this.#nextBatch, now);
    this.#nextBatch = [];
    this.#justDispatched = batch;
    this.#send(batch, now);
  }

  /** Runs the new batch speculatively. Call after its request has been sent. */
  runEarly(appliedIndex: number): void {
    const batch = this.#justDispatched;
    this.#justDispatched = null;
    if (batch === null || !this.#inFlightById.has(batch.id)) return;
    batch.earlyIndex = appliedIndex;
    if (this.#wasInTime) for (const read of batch.reads) read.runEarly?.();
  }

  /** The answer to a request; `index` is -1 if it is refused. */
  answered(id: number, index: number, appliedIndex: number): void {
    const batch = this.#inFlightById.get(id);
    if (batch === undefined) return;
    this.#endRequest(batch);
    if (index >= 0) this.#backOffFrom(this.#polledAt - batch.askedAt);
    this.#wasInTime = index >= 0 && index <= batch.earlyIndex;
    if (index < 0) {
      this.#batchesToRetry.push(batch);
    } else if (index <= appliedIndex && this.#confirmed.length === 0) {
      this.#runReads(batch.reads, this.#wasInTime);
    } else {
      batch.index = index;
      this.#confirmed.push(batch);
    }
  }

  /** The machine has applied up to `index`. */
  applied(index: number): void {
    for (let next = this.#confirmed.peek(); next !== undefined; next = this.#confirmed.peek()) {
      if (next.index > index) return;
      this.#confirmed.shift();
      this.#runReads(next.reads, false);
    }
  }

  /** Asks again for the reads that wait for an entry above `index`. */
  retryAbove(index: number): void {
    for (let left = this.#confirmed.length; left > 0; left--) {
      const batch = this.#confirmed.shift()!;
      (batch.index > index ? this.#batchesToRetry : this.#confirmed).push(batch);
    }
  }

  /** Called often: repeats requests, and fails reads that arrived before `before`. */
  poll(now: number, before: number): void {
    this.#polledAt = now;
    for (const batch of this.#inFlightById.values()) {
      if (now - batch.askedAt < this.#retryMs && batch.arrivedAt >= before) continue;
      this.#backOffFrom(this.#retryMs);
      this.#endRequest(batch);
      this.#batchesToRetry.push(batch);
    }
    for (const batch of this.#batchesToRetry.splice(0)) {
      if (batch.arrivedAt >= before) this.#send(batch, now);
      else failReads(batch.reads, READ_TIMEOUT);
    }
    while ((this.#confirmed.peek()?.arrivedAt ?? before) < before) {
      failReads(this.#confirmed.shift()!.reads, READ_TIMEOUT);
    }
  }

  failAll(error: ErrorReply): void {
    failReads(this.#nextBatch.splice(0), error);
    for (const { reads } of this.#inFlightById.values()) failReads(reads, error);
    for (const { reads } of this.#batchesToRetry.splice(0)) failReads(reads, error);
    this.#inFlightById.clear();
    this.#clientRequests = 0;
    while (this.#confirmed.length > 0) failReads(this.#confirmed.shift()!.reads, error);
  }

  /**
   * `run` is called once, when this member first knows the state of the cluster. That can happen
   * while the server is still starting, so a late listener is called at once.
   */
  set onCurrent(run: () => void) {
    this.#onCurrent = run;
    if (this.#isCurrent) run();
  }

  /** Marks the local state as recent enough to serve reads. */
  becomeCurrent(): void {
    if (this.#isCurrent) return;
    this.#isCurrent = true;
    this.#onCurrent();
  }

  #runReads(reads: readonly PendingRead[], earlyCounts: boolean): void {
    this.becomeCurrent();
    for (const read of reads) read.onReadable(earlyCounts);
  }

  #backOffFrom(ms: number): void {
    this.#retryMs = nextBackoffMs(ms, RETRY_MS_MIN, RETRY_MS_MAX);
  }

  #send(batch: ReadBatch, now: number): void {
    assert(!this.#inFlightById.has(batch.id), 'a batch of reads has one request in flight');
    batch.id = this.#nextId++;
    batch.askedAt = now;
    batch.earlyIndex = -1;
    this.#inFlightById.set(batch.id, batch);
    if (!batch.reads[0]!.isBackground) this.#clientRequests++;
    this.#requestReadIndex(batch.id);
  }

  #endRequest(batch: ReadBatch): void {
    const wasInFlight = this.#inFlightById.delete(batch.id);
    assert(wasInFlight, 'a read request is answered or retried once');
    if (!batch.reads[0]!.isBackground) this.#clientRequests--;
    assert(this.#clientRequests <= this.#inFlightById.size, 'only requests in flight delay reads');
  }
}

function newBatch(reads: PendingRead[], now: number): ReadBatch {
  return { id: 0, reads, arrivedAt: now, askedAt: now, earlyIndex: -1, index: -1 };
}

function failReads(reads: readonly PendingRead[], error: ErrorReply): void {
  for (const read of reads) read.onFailed(error);
}
