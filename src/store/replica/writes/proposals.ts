// The writes of this node's clients, from their arrival until this node's machine has applied them.
// Invariants: sequence numbers have no gap and follow the order of arrival; a batch keeps its bytes
// until it is applied, so that it can be sent to another leader; each write is answered exactly
// once.
//
// A write that was answered with an error is never sent again, because it could overwrite newer
// data. A no-op takes its sequence number, and whichever of the two reaches the log first wins.

import { assert } from '../../../base/assert.js';
import { RingBuffer } from '../../../base/collections/ring-buffer.js';
import { NODE } from '../../machine/acl/users.js';
import type { ResultSink } from '../../machine/machine.js';
import {
  encodeTransaction,
  type GatheredPayload,
  gatherPayload,
  type WriteBytes,
} from '../../machine/payload.js';
import type { ErrorReply, Reply } from '../../resp/reply.js';
import { CANCELLED, CLUSTER_DOWN, UNKNOWN_OUTCOME, UNKNOWN_RESULT } from '../errors.js';
import type { PendingWrite, WriteSource } from '../group.js';

/** Writes with consecutive sequence numbers that travel together. */
export interface ProposalBatch extends GatheredPayload {
  readonly firstSeq: number;
  /** An entry becomes null when its client is answered. */
  readonly writes: (PendingWrite | null)[];
  /** The sum of PendingWrite.cost. */
  readonly cost: number;
  /** When the oldest write arrived, on the clock passed to `expire`. */
  readonly arrivedAt: number;
  /** How many of the writes are no-ops in the payload. */
  noOps: number;
}

/** An empty transaction. Every version applies it without effect, and replies with an empty array. */
const EMPTY_TRANSACTION = encodeTransaction(null, null, []);
const NO_OP: WriteBytes = {
  chunk: EMPTY_TRANSACTION,
  start: 0,
  end: EMPTY_TRANSACTION.length,
  db: 0,
  endDb: 0,
  watchIndex: 0,
  user: NODE,
};

/** Selects pending writes. `isSent` is true if the write has a sequence number. */
type WriteFilter = (write: PendingWrite, arrivedAt: number, isSent: boolean) => boolean;

/** Soft limit on the size of a batch. */
const BATCH_BYTES_MAX = 4 * 2 ** 20;
/** An entry is applied without a pause, and the leader cannot divide a batch. */
export const BATCH_COST_MAX = 128;

export class Proposals implements ResultSink {
  /** Called before the first write is applied: reads that were sent ahead of it run then. */
  onFirstApply: (() => void) | null = null;
  /** Not yet given a sequence number, oldest first, with their arrival times. */
  readonly #queue = new RingBuffer<PendingWrite>();
  readonly #arrivedAt = new RingBuffer<number>();
  #queuedBytes = 0;
  /** Given sequence numbers and not yet applied, oldest first. */
  readonly #batches = new RingBuffer<ProposalBatch>();
  #batchedBytes = 0;
  #nextSeq = 1;
  readonly #costMax: number;

  constructor(costMax = BATCH_COST_MAX) {
    this.#costMax = costMax;
  }

  get queued(): number {
    return this.#queue.length;
  }

  /** Writes that got a sequence number since the start. */
  get numbered(): number {
    return this.#nextSeq - 1;
  }

  /** Bytes of writes without a sequence number. */
  get queuedBytes(): number {
    return this.#queuedBytes;
  }

  /** Bytes held for writes that are not applied yet. */
  get bytes(): number {
    return this.#queuedBytes + this.#batchedBytes;
  }

  /** Arrival of the oldest write that has a sequence number; Infinity if there is none. */
  get oldestSent(): number {
    return this.#batches.peek()?.arrivedAt ?? Number.POSITIVE_INFINITY;
  }

  /** Size of the oldest unapplied batch; 0 if there is none. */
  get oldestBytes(): number {
    return this.#batches.peek()?.bytes ?? 0;
  }

  add(write: PendingWrite, now: number): void {
    this.#queue.push(write);
    this.#arrivedAt.push(now);
    this.#queuedBytes += write.end - write.start;
  }

  /** Assigns sequence numbers to the next batch of queued writes. Null if the queue is empty. */
  nextBatch(): ProposalBatch | null {
    const arrivedAt = this.#arrivedAt.peek();
    if (arrivedAt === undefined) return null;
    const writes: PendingWrite[] = [];
    let taken = 0;
    let cost = 0;
    while (this.#queue.length > 0 && taken < BATCH_BYTES_MAX && cost < this.#costMax) {
      if (this.#queue.peek()!.isCancelled === true) {
        this.#failFirstQueued(CANCELLED);
        continue;
      }
      const write = this.#queue.shift()!;
      this.#arrivedAt.shift();
      taken += write.end - write.start;
      cost += write.cost ?? 0;
      writes.push(write);
    }
    if (writes.length === 0) return null;
    this.#queuedBytes -= taken;
    assert(this.#queue.length > 0 || this.#queuedBytes === 0, 'an empty queue holds no bytes');
    const firstSeq = this.#nextSeq;
    assert(this.#queue.length === this.#arrivedAt.length, 'each queued write has an arrival time');
    this.#nextSeq += writes.length;
    const { runs, chunks, bytes } = gatherPayload(writes, firstSeq);
    const lastRun = runs[runs.length - 1]!;
    assert(lastRun.firstSeq + lastRun.count === this.#nextSeq, 'a batch numbers each write once');
    this.#batchedBytes += bytes;
    const batch: ProposalBatch = {
      firstSeq,
      runs,
      chunks,
      bytes,
      writes,
      cost,
      arrivedAt,
      noOps: 0,
    };
    this.#batches.push(batch);
    return batch;
  }

  /** Like `unapplied`, with no-ops in place of the writes that have failed or are cancelled. */
  *toResend(fromSeq: number): IterableIterator<ProposalBatch> {
    for (const batch of this.unapplied(fromSeq)) {
      this.#insertNoOps(batch);
      yield batch;
    }
  }

  #insertNoOps(batch: ProposalBatch): void {
    const kept = batch.writes.map((write) => (write === null || write.isCancelled ? NO_OP : write));
    const noOps = kept.filter((write) => write === NO_OP).length;
    if (noOps === batch.noOps) return;
    const payload = gatherPayload(kept, batch.firstSeq);
    this.#batchedBytes += payload.bytes - batch.bytes;
    Object.assign(batch, payload);
    batch.noOps = noOps;
  }

  /** Batches not applied yet whose last sequence number is at least `fromSeq`, in order. */
  *unapplied(fromSeq: number): IterableIterator<ProposalBatch> {
    for (let i = 0; i < this.#batches.length; i++) {
      const batch = this.#batches.at(i)!;
      if (batch.firstSeq + batch.writes.length > fromSeq) yield batch;
    }
  }

  beforeApply(seq: number): void {
    if (this.onFirstApply !== null) {
      this.onFirstApply();
      this.onFirstApply = null;
    }
    this.#writeOf(seq)?.beforeApply();
  }

  applied(seq: number, reply: Reply): void {
    const write = this.#writeOf(seq);
    const batch = this.#batches.peek()!;
    // The rest of the entry may fail, and `failAll` must not answer this write again.
    batch.writes[seq - batch.firstSeq] = null;
    const mayBeNoOp = batch.noOps > 0 && write?.isCancelled === true;
    if (mayBeNoOp && Array.isArray(reply) && reply.length === 0) write.onFailed(CANCELLED);
    else write?.onApplied(reply);
    this.#dropBatchIfDone(seq);
  }

  /** Call after installing a snapshot with the writes up to `lastSeq`. Their replies are lost. */
  skipTo(lastSeq: number): void {
    for (const batch of this.unapplied(0)) {
      for (let i = 0; i < batch.writes.length; i++) {
        if (batch.firstSeq + i <= lastSeq) answer(batch.writes, i, UNKNOWN_RESULT);
      }
    }
    for (let batch = this.#batches.peek(); batch !== undefined; batch = this.#batches.peek()) {
      if (batch.firstSeq + batch.writes.length - 1 > lastSeq) return;
      this.#dropFirstBatch(batch);
    }
  }

  /**
   * Times out writes that arrived before `before`. Once sent, `patient` writes time out only if
   * `leaderless`.
   */
  expire(before: number, leaderless: boolean): void {
    if (Math.min(this.oldestSent, this.#arrivedAt.peek() ?? before) >= before) return;
    this.#abandon(CLUSTER_DOWN, ({ patient, isPersistent }, arrivedAt, isSent) => {
      if (isPersistent === true) return false;
      return arrivedAt < before && (leaderless || !isSent || patient !== true);
    });
  }

  /** Fails the writes of connections that have ended. */
  abandonEnded(): void {
    this.#abandon(CANCELLED, ({ source }) => source?.hasEnded === true);
  }

  abandonFrom(sources: ReadonlySet<WriteSource>): void {
    this.#abandon(CANCELLED, ({ source }) => source !== undefined && sources.has(source));
  }

  /**
   * Fails the selected writes, and the later writes of their connections, so that a pipeline gets
   * no hole. A write without a sequence number gets `notExecuted`; otherwise its outcome is
   * unknown. Batches are kept, because a sequence gap would block later writes.
   */
  #abandon(notExecuted: ErrorReply, isSelected: WriteFilter): void {
    const sources = new Set<WriteSource>();
    const isAbandoned: WriteFilter = (write, arrivedAt, isSent) => {
      const { source } = write;
      if (!isSelected(write, arrivedAt, isSent)) return source !== undefined && sources.has(source);
      if (source !== undefined) sources.add(source);
      return true;
    };
    for (const batch of this.unapplied(0)) {
      for (let i = 0; i < batch.writes.length; i++) {
        const write = batch.writes[i];
        if (write && isAbandoned(write, batch.arrivedAt, true)) {
          answer(batch.writes, i, UNKNOWN_OUTCOME);
        }
      }
    }
    for (const write of this.#removeQueued(isAbandoned)) write.onFailed(notExecuted);
  }

  #removeQueued(isRemoved: WriteFilter): readonly PendingWrite[] {
    const removed: PendingWrite[] = [];
    for (let left = this.#queue.length; left > 0; left--) {
      const write = this.#queue.shift()!;
      const arrivedAt = this.#arrivedAt.shift()!;
      this.#queuedBytes -= write.end - write.start;
      if (isRemoved(write, arrivedAt, false)) removed.push(write);
      else this.add(write, arrivedAt);
    }
    return removed;
  }

  /** Answers the writes that have no sequence number yet; they are never executed. */
  refuseQueued(error: ErrorReply): void {
    while (this.#queue.length > 0) this.#failFirstQueued(error);
  }

  /** The sequence number of the next local write to be applied. */
  get firstUnapplied(): number {
    return this.#batches.peek()?.firstSeq ?? this.#nextSeq;
  }

  /** Fails all pending writes, for example at shutdown or on quarantine. */
  failAll(): void {
    this.#abandon(CLUSTER_DOWN, () => true);
    // The callbacks may have added writes.
    this.refuseQueued(CLUSTER_DOWN);
  }

  #failFirstQueued(error: ErrorReply): void {
    const write = this.#queue.shift()!;
    this.#arrivedAt.shift();
    this.#queuedBytes -= write.end - write.start;
    write.onFailed(error);
  }

  #writeOf(seq: number): PendingWrite | null {
    const batch = this.#batches.peek();
    assert(batch !== undefined, 'an applied write was proposed by this node');
    const write = batch.writes[seq - batch.firstSeq];
    assert(write !== undefined, 'own writes are applied in order');
    return write;
  }

  #dropBatchIfDone(seq: number): void {
    const batch = this.#batches.peek()!;
    if (seq === batch.firstSeq + batch.writes.length - 1) this.#dropFirstBatch(batch);
  }

  #dropFirstBatch(batch: ProposalBatch): void {
    const oldest = this.#batches.shift();
    assert(oldest === batch, 'batches are retired in order');
    assert(
      this.firstUnapplied === batch.firstSeq + batch.writes.length,
      'sequence numbers have no gap',
    );
    this.#batchedBytes -= batch.bytes;
    assert(this.#batches.length > 0 || this.#batchedBytes === 0, 'retired batches hold no bytes');
  }
}

function answer(writes: (PendingWrite | null)[], at: number, error: ErrorReply): void {
  const write = writes[at];
  writes[at] = null;
  write?.onFailed(error);
}
