// Reads that wait for a confirmed read index (Raft thesis 6.4), on the leader and on other members.
//
// The leader starts one round for all requests of a turn. A round is confirmed by responses to its
// own or later heartbeats, so that an earlier response never confirms a later read. Other members
// send the leader one request for all reads of a turn, and refuse them when the leader changes.

import { RingBuffer } from '../../base/ring-buffer.js';

/** Limit for each queue; further reads are refused. */
export const PENDING_READS_MAX = 65_536;

export interface ReadRequest {
  /** The member that asked, or the leader itself. */
  readonly from: string;
  readonly id: number;
}

interface Round {
  readonly number: number;
  readonly index: number;
  readonly requests: readonly ReadRequest[];
}

/** Reads on the leader, for one term. */
export class LeaderReads {
  /**
   * The latest round, sent with each heartbeat. Starts at 1, since 0 stands for a heartbeat without
   * an answer.
   */
  round = 1;
  /** The latest round at the last tick. */
  #roundAtTick = 0;
  #collecting: ReadRequest[] = [];
  readonly #rounds = new RingBuffer<Round>();
  #pending = 0;

  get collecting(): boolean {
    return this.#collecting.length > 0;
  }

  get waiting(): boolean {
    return this.#rounds.length > 0;
  }

  /** Call once per tick. True if a round has been open since the previous tick. */
  isLate(): boolean {
    const oldest = this.#rounds.peek()?.number ?? Number.POSITIVE_INFINITY;
    const late = oldest <= this.#roundAtTick;
    this.#roundAtTick = this.round;
    return late;
  }

  /** Returns false if the queue is full. */
  add(request: ReadRequest): boolean {
    if (this.#pending >= PENDING_READS_MAX) return false;
    this.#collecting.push(request);
    this.#pending++;
    return true;
  }

  /** Starts a round without reads. */
  openRound(): void {
    this.round++;
  }

  /** Answers the collected requests without a round. */
  takeCollected(answer: (request: ReadRequest) => void): void {
    const requests = this.#collecting;
    this.#collecting = [];
    this.#pending -= requests.length;
    for (const request of requests) answer(request);
  }

  /**
   * Starts a round for the collected requests. Their read index is `index`, the current commit
   * index.
   */
  startRound(index: number): void {
    this.round++;
    this.#rounds.push({ number: this.round, index, requests: this.#collecting });
    this.#collecting = [];
  }

  /** Answers all requests of rounds up to `round`. */
  confirm(round: number, answer: (request: ReadRequest, index: number) => void): void {
    let first = this.#rounds.peek();
    while (first !== undefined && first.number <= round) {
      this.#rounds.shift();
      this.#pending -= first.requests.length;
      for (const request of first.requests) answer(request, first.index);
      first = this.#rounds.peek();
    }
  }

  /** Refuses all requests, because the leader steps down. */
  refuseAll(refuse: (request: ReadRequest) => void): void {
    this.confirm(Number.POSITIVE_INFINITY, refuse);
    for (const request of this.#collecting) refuse(request);
    this.#collecting = [];
    this.#pending = 0;
  }
}

interface Forward {
  readonly id: number;
  readonly reads: readonly number[];
  /** Tick at which the request times out. */
  readonly deadline: number;
}

/** Reads on a member that is not the leader. */
export class ForwardedReads {
  #collecting: number[] = [];
  readonly #forwards = new RingBuffer<Forward>();
  #nextId: number;
  #pending = 0;

  /** `firstId` is random, so that answers to requests from before a restart are ignored. */
  constructor(firstId: number) {
    this.#nextId = firstId;
  }

  get collecting(): boolean {
    return this.#collecting.length > 0;
  }

  /** Returns false if the queue is full. */
  add(read: number): boolean {
    if (this.#pending >= PENDING_READS_MAX) return false;
    this.#collecting.push(read);
    this.#pending++;
    return true;
  }

  /** Returns the id of one request for all collected reads. */
  forward(deadline: number): number {
    const id = this.#nextId++;
    this.#forwards.push({ id, reads: this.#collecting, deadline });
    this.#collecting = [];
    return id;
  }

  /** Removes and returns the reads of request `id`; empty if unknown. */
  take(id: number): readonly number[] {
    const count = this.#forwards.length;
    let taken: readonly number[] = [];
    for (let i = 0; i < count; i++) {
      const forward = this.#forwards.shift()!;
      if (forward.id === id) taken = forward.reads;
      else this.#forwards.push(forward);
    }
    this.#pending -= taken.length;
    return taken;
  }

  /** Removes and returns the reads of the next request that timed out; null if there is none. */
  takeExpired(now: number): readonly number[] | null {
    const first = this.#forwards.peek();
    if (first === undefined || first.deadline > now) return null;
    this.#forwards.shift();
    this.#pending -= first.reads.length;
    return first.reads;
  }

  refuseAll(refuse: (read: number) => void): void {
    let first = this.#forwards.shift();
    while (first !== undefined) {
      for (const read of first.reads) refuse(read);
      first = this.#forwards.shift();
    }
    for (const read of this.#collecting) refuse(read);
    this.#collecting = [];
    this.#pending = 0;
  }
}
