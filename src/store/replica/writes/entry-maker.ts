// Encodes a new entry on the leader, with the values that must be identical on all members: the
// time, the random seed and the memory limits.

import type { Entropy } from '../../../platform/crypto/entropy.js';
import type { LoggedRecord, LogRecord } from '../../base/log-entry.js';
import { encodeRecord } from '../../storage/record.js';
import type { ClusterTime } from '../cluster-time.js';

const EMPTY: Uint8Array = Buffer.alloc(0);

export type EntryHead = Omit<LogRecord, 'time' | 'seed' | 'payload'>;

export class EntryMaker {
  readonly #time: ClusterTime;
  readonly #entropy: Entropy;

  constructor(time: ClusterTime, entropy: Entropy) {
    this.#time = time;
    this.#entropy = entropy;
  }

  make(
    head: EntryHead,
    chunks: readonly Uint8Array[],
    allocate?: (length: number) => Buffer,
  ): LoggedRecord {
    const { index, term, kind, outOfMemory, memoryLimits, commitIndex, runs } = head;
    const time = this.#time.forEntry();
    const seed = this.#entropy.seed48();
    const record = {
      index,
      term,
      kind,
      time,
      seed,
      outOfMemory,
      memoryLimits,
      commitIndex,
      runs,
      payload: EMPTY,
    };
    const bytes = encodeRecord(record, chunks, allocate);
    record.payload = chunks[0] ?? EMPTY;
    if (kind === 'batch') {
      let length = 0;
      for (const chunk of chunks) length += chunk.length;
      record.payload = bytes.subarray(bytes.length - length);
    }
    return { record, bytes };
  }
}
