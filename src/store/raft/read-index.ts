// Reads that wait for a confirmed read index (Raft thesis 6.4), on the leader and on other members.
//
// The leader starts one round for all requests of a turn. A round is confirmed by responses to its
// own or later heartbeats, so that an earlier response never confirms a later read. Other members
// send the leader one request for all reads of a turn, and refuse them when the leader changes.

import { RingBuffer } from '../../base/collections/ring-buffer.js';

/** Limit for each queue; further reads are refused. */
export const PENDING_READS_MAX = 65_536;

export interface ReadRequest {
  /** The member that asked, or the leader itself. */
  readonly from: string;
  readonly id: number;
}

interface ReadRound {
  readonly number: number;
  readonly index: number;
  readonly requests: readonly ReadRequest[];
}

/** Reads on the leader, for one term. */
export class LeaderReads {
  /** The latest round, sent with each heartbeat. 0 is reserved for "no response needed". */
  round = 1;
  #roundAtLastTick = 0;
  #nextBatch: ReadRequest[] = [];
  readonly #rounds = new RingBuffer<ReadRound>();
  #pendingCount = 0;

  get collecting(): boolean {
    return this.#nextBatch.length > 0;
  }

  get waiting(): boolean {
    return this.#rounds.length > 0;
  }

  /** Call once per tick. True if a round has been open since the previous tick. */
  isLate(): boolean {
    const oldest = this.#rounds.peek()?.number ?? Number.POSITIVE_INFINITY;
    const late = oldest <= this.#roundAtLastTick;
    this.#roundAtLastTick = this.round;
    return late;
  }

  /** Returns false if the queue is full. */
  add(request: ReadRequest): boolean {
    if (this.#pendingCount >= PENDING_READS_MAX) return false;
    this.#nextBatch.push(request);
    this.#pendingCount++;
    return true;
  }

  /** Starts a round without reads. */
  openRound(): void {
    this.round++;
  }

  /** Answers the collected requests without a round. */
  takeCollected(answer: (request: ReadRequest) => void): void {
    const requests = this.#nextBatch;
    this.#nextBatch = [];
    this.#pendingCount -= requests.length;
    for (const request of requests) answer(request);
  }

  /** Starts a round for the collected requests, with the leader's current read index. */
  startRound(index: number): void {
    this.round++;
    this.#rounds.push({ number: this.round, index, requests: this.#nextBatch });
    this.#nextBatch = [];
  }

  /** Answers all requests of rounds up to `round`. */
  confirm(round: number, answer: (request: ReadRequest, index: number) => void): void {
    let first = this.#rounds.peek();
    while (first !== undefined && first.number <= round) {
      this.#rounds.shift();
      this.#pendingCount -= first.requests.length;
      for (const request of first.requests) answer(request, first.index);
      first = this.#rounds.peek();
    }
  }

  /** Refuses all requests, because the leader steps down. */
  refuseAll(refuse: (request: ReadRequest) => void): void {
    this.confirm(Number.POSITIVE_INFINITY, refuse);
    for (const request of this.#nextBatch) refuse(request);
    this.#nextBatch = [];
    this.#pendingCount = 0;
  }
}

interface ForwardedRequest {
  readonly id: number;
  readonly reads: readonly number[];
  /** Tick at which the request times out. */
  readonly deadline: number;
}

/** Reads on a member that is not the leader. */
export class ForwardedReads {
  #nextBatch: number[] = [];
  readonly #sentRequests = new RingBuffer<ForwardedRequest>();
  #nextId: number;
  #pendingCount = 0;

  /** `firstId` is random, so that answers to requests from before a restart are ignored. */
  constructor(firstId: number) {
    this.#nextId = firstId;
  }

  get collecting(): boolean {
    return this.#nextBatch.length > 0;
  }

  /** Returns false if the queue is full. */
  add(read: number): boolean {
    if (this.#pendingCount >= PENDING_READS_MAX) return false;
    this.#nextBatch.push(read);
    this.#pendingCount++;
    return true;
  }

  /** Returns the id of one request for all collected reads. */
  forward(deadline: number): number {
    const id = this.#nextId++;
    this.#sentRequests.push({ id, reads: this.#nextBatch, deadline });
    this.#nextBatch = [];
    return id;
  }

  /** Removes and returns the reads of request `id`; empty if unknown. */
  take(id: number): readonly number[] {
    const count = this.#sentRequests.length;
    let taken: readonly number[] = [];
    for (let i = 0; i < count; i++) {
      const forward = this.#sentRequests.shift()!;
      if (forward.id === id) taken = forward.reads;
      else this.#sentRequests.push(forward);
    }
    this.#pendingCount -= taken.length;
    return taken;
  }

  /** Removes and returns the reads of the next request that timed out; null if there is none. */
  takeExpired(now: number): readonly number[] | null {
    const first = this.#sentRequests.peek();
    if (first === undefined || first.deadline > now) return null;
    this.#sentRequests.shift();
    this.#pendingCount -= first.reads.length;
    return first.reads;
  }

  refuseAll(refuse: (read: number) => void): void {
    let first = this.#sentRequests.shift();
    while (first !== undefined) {
      for (const read of first.reads) refuse(read);
      first = this.#sentRequests.shift();
    }
    for (const read of this.#nextBatch) refuse(read);
    this.#nextBatch = [];
    this.#pendingCount = 0;
  }
}
