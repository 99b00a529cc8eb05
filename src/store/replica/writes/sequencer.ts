// The writes of all origins that wait for the leader's next entry. Each origin's writes stay in
// order, and each write is taken once per leadership. The machine makes the final decision about
// repeats and gaps; the sequencer only keeps most of them out of the log.

import { assert } from '../../../base/assert.js';
import type { LogRecord, OriginRun, WriteRun } from '../../base/log-entry.js';
import type { GatheredPayload } from '../../machine/payload.js';

export interface OriginBatch extends GatheredPayload {
  readonly node: string;
  readonly incarnation: number;
  /** Unknown for a forwarded batch, whose writes then count as script calls. */
  readonly cost?: number;
}

/** What goes into one entry. */
export interface EntryContent {
  readonly runs: readonly OriginRun[];
  readonly chunks: readonly Buffer[];
  readonly bytes: number;
  readonly writes: number;
}

/** `expectedSeq` tells the origin where to begin again. */
export type OfferResult = { taken: true } | { taken: false; expectedSeq: number };

/** Maximum payload of an entry. A single larger batch is still accepted. */
export const ENTRY_BYTES_MAX = 8 * 2 ** 20;
/** Maximum number of runs per entry, which keeps the header small. */
const ENTRY_RUNS_MAX = 512;
/** No further batch joins an entry of this cost, because an entry is applied without a pause. */
export const FULL_ENTRY_COST = 32;

const TAKEN: OfferResult = { taken: true };

export class Sequencer {
  #waiting: OriginBatch[] = [];
  /** Number of waiting batches that the last peek() included. */
  #peekedCount = 0;
  /** Bytes of payload waiting. */
  bytes = 0;
  /** Highest logged or waiting sequence number, by node and incarnation. */
  readonly #lastSeq = new Map<string, number>();
  #appliedSeq: (node: string, incarnation: number) => number = () => 0;
  readonly #fullCost: number;

  constructor(fullCost = FULL_ENTRY_COST) {
    this.#fullCost = fullCost;
  }

  /**
   * Call on becoming the leader. `appliedSeq` queries the state machine; `tail` is the unapplied
   * log.
   */
  begin(
    appliedSeq: (node: string, incarnation: number) => number,
    tail: Iterable<LogRecord>,
  ): void {
    this.clear();
    this.#appliedSeq = appliedSeq;
    for (const record of tail) {
      for (const run of record.runs) this.#recordLoggedRun(run, run.node, run.incarnation);
    }
  }

  /**
   * Call when the leader steps down. Origins resend the writes whose clients still wait. The rest
   * must not reach the log in a later term, where they could overwrite newer data.
   */
  clear(): void {
    this.#waiting = [];
    this.#peekedCount = 0;
    this.bytes = 0;
    this.#lastSeq.clear();
  }

  get empty(): boolean {
    return this.#waiting.length === 0;
  }

  /** Accepts writes unless there is a sequence gap. Duplicates are accepted and dropped. */
  offer(contribution: OriginBatch): OfferResult {
    const { node, incarnation, runs } = contribution;
    const key = originKey(node, incarnation);
    const last = this.#lastSeq.get(key) ?? this.#appliedSeq(node, incarnation);
    if (runs[0]!.firstSeq > last + 1) return { taken: false, expectedSeq: last + 1 };
    const end = runs[runs.length - 1]!;
    if (end.firstSeq + end.count - 1 <= last) return TAKEN;
    this.#waiting.push(contribution);
    this.bytes += contribution.bytes;
    this.#lastSeq.set(key, end.firstSeq + end.count - 1);
    return TAKEN;
  }

  /** The next entry's content, or null. It stays until drop(), since the core may refuse it. */
  peek(): EntryContent | null {
    if (this.#waiting.length === 0) return null;
    const runs: OriginRun[] = [];
    const chunks: Buffer[] = [];
    let bytes = 0;
    let writes = 0;
    let cost = 0;
    let used = 0;
    for (const waiting of this.#waiting) {
      const { node, incarnation, runs: proposed } = waiting;
      const full = bytes + waiting.bytes > ENTRY_BYTES_MAX;
      if (used > 0 && (full || runs.length + proposed.length > ENTRY_RUNS_MAX)) break;
      for (const run of proposed) appendRun(runs, run, node, incarnation);
      for (const chunk of waiting.chunks) chunks.push(chunk);
      bytes += waiting.bytes;
      const count = proposed.reduce((sum, run) => sum + run.count, 0);
      writes += count;
      cost += waiting.cost ?? count;
      used++;
      if (cost >= this.#fullCost) break;
    }
    this.#peekedCount = used;
    return { runs, chunks, bytes, writes };
  }

  /** Removes the writes that peek() returned, once they are in the log. */
  drop(): void {
    assert(this.#peekedCount > 0, 'only writes that went into an entry are dropped');
    const gone = this.#waiting.splice(0, this.#peekedCount);
    for (const { bytes } of gone) this.bytes -= bytes;
    assert(!this.empty || this.bytes === 0, 'an empty sequencer holds no bytes');
    this.#peekedCount = 0;
  }

  #recordLoggedRun(run: WriteRun, node: string, incarnation: number): void {
    const key = originKey(node, incarnation);
    const last = this.#lastSeq.get(key) ?? this.#appliedSeq(node, incarnation);
    if (run.firstSeq === last + 1) this.#lastSeq.set(key, last + run.count);
  }
}

function originKey(node: string, incarnation: number): string {
  return `${incarnation}/${node}`;
}

/** Appends a run, merging it with the previous run if they are contiguous. */
function appendRun(runs: OriginRun[], run: WriteRun, node: string, incarnation: number): void {
  const { firstSeq, count, watchIndex, user } = run;
  const last = runs[runs.length - 1];
  if (
    last !== undefined &&
    last.node === node &&
    last.incarnation === incarnation &&
    last.watchIndex === 0 &&
    watchIndex === 0 &&
    last.user === user &&
    last.firstSeq + last.count === firstSeq
  ) {
    runs[runs.length - 1] = { ...last, count: last.count + count };
    return;
  }
  runs.push({ node, incarnation, firstSeq, count, watchIndex, user });
}
