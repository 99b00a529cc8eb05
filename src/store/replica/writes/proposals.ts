// The writes of this node's clients, from their arrival until this node's machine has applied them.
// Invariants: sequence numbers have no gap and follow the order of arrival; a batch keeps its bytes
// until it is applied, so that it can be sent to another leader; each write is answered exactly
// once.

import { assert } from '../../../base/assert.js';
import { RingBuffer } from '../../../base/ring-buffer.js';
import type { ResultSink } from '../../machine/machine.js';
import { type GatheredPayload, gatherPayload } from '../../machine/payload.js';
import type { ErrorReply, Reply } from '../../resp/reply.js';
import { CLUSTER_DOWN, UNKNOWN_OUTCOME, UNKNOWN_RESULT } from '../errors.js';
import type { PendingWrite } from '../group.js';

/** Writes with consecutive sequence numbers that travel together. */
export interface ProposalBatch extends GatheredPayload {
  readonly firstSeq: number;
  /** Entries become null when their client was answered before they were applied. */
  readonly writes: (PendingWrite | null)[];
  /** When the oldest write arrived, on the clock passed to `expire`. */
  readonly arrivedAt: number;
}

/** Soft limit on the size of a batch. */
const BATCH_BYTES_MAX = 4 * 2 ** 20;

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
    while (this.#queue.length > 0 && taken < BATCH_BYTES_MAX) {
      const write = this.#queue.shift()!;
      this.#arrivedAt.shift();
      taken += write.end - write.start;
      writes.push(write);
    }
    this.#queuedBytes -= taken;
    const firstSeq = this.#nextSeq;
    assert(this.#queue.length === this.#arrivedAt.length, 'each queued write has an arrival time');
    this.#nextSeq += writes.length;
    const { runs, chunks, bytes } = gatherPayload(writes, firstSeq);
    this.#batchedBytes += bytes;
    const batch: ProposalBatch = { firstSeq, runs, chunks, bytes, writes, arrivedAt };
    this.#batches.push(batch);
    return batch;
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
    this.#writeOf(seq)?.onApplied(reply);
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
   * Times out writes that arrived before `before`. A write without a sequence number was definitely
   * not executed; otherwise its outcome is unknown. Batches are kept, because a sequence gap would
   * block later writes. `patient` writes time out only if `leaderless`.
   */
  expire(before: number, leaderless: boolean): void {
    while (this.#queue.length > 0 && this.#arrivedAt.peek()! < before) {
      this.#failFirstQueued(CLUSTER_DOWN);
    }
    for (const batch of this.unapplied(0)) {
      if (batch.arrivedAt >= before) break;
      for (let i = 0; i < batch.writes.length; i++) {
        if (leaderless || batch.writes[i]?.patient !== true) {
          answer(batch.writes, i, UNKNOWN_OUTCOME);
        }
      }
    }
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
    this.expire(Number.POSITIVE_INFINITY, true);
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
