// Writes a snapshot in time slices while the state machine keeps running, then reads it back to
// verify it.

import { assert } from '../../../base/assert.js';
import { Pacer } from '../../platform/pacer.js';
import type { SnapshotMeta } from '../../raft/types.js';
import type { AuxFields } from '../../storage/rdb/format.js';
import { verifyRdb } from '../../storage/rdb/reader.js';
import { SnapshotWriter } from '../../storage/rdb/snapshot-writer.js';
import type { SnapshotSink } from '../../storage/snapshot-sink.js';
import type { SnapshotBacklog } from '../group.js';
import type { GroupContext } from '../group-context.js';
import { auxOf, checkWritten, withState } from './snapshot-aux.js';

/** Keys written between clock checks, which takes tens of microseconds. */
const KEYS_PER_STEP = 16;
/** How long a snapshot works without a pause, ms. A command may have to wait this long. */
export const SLICE_MS = 0.3;
/**
 * The pause between slices of a background snapshot, which limits it to 5% of a core. With three
 * members on two cores, p99 latency rose 1.5 times with pauses, and 4 to 6 times without.
 */
export const REST_MS = 6;
/** Bytes of a file written in one call. */
const WRITE_BYTES = 128 * 1024;
/** A slice also ends at this size, so that it copies only one large value at a time. */
const SLICE_BYTES_MAX = 2 * 2 ** 20;
/**
 * The pauses end when old values of changed keys take this many bytes, or when the log has grown by
 * this share of its limit.
 */
const SAVED_BYTES_MAX = 12 * 2 ** 20;
const LOG_SHARE_MAX = 1 / 4;
/** Slice length once the pauses have ended. Shorter slices would fall behind a busy event loop. */
const CATCH_UP_SLICE_MS = 4;
/** The pauses protect clients, so they are skipped after a period with at most so many requests. */
const IDLE_PERIOD_MS = 1000;
const IDLE_REQUESTS_MAX = 20;

export interface WalkPorts extends Pick<GroupContext, 'machine' | 'disk' | 'clock'> {
  /** The present size of the log. */
  readonly logBytes: () => number;
  /** The size of the log at which a snapshot is due. */
  readonly logBytesMax: number;
  /** See SnapshotBacklog. */
  readonly logGrowthMax: number;
}

/** The snapshot has the machine's state at the moment of construction. */
export class SnapshotWalk {
  readonly meta: SnapshotMeta;
  /** True once writes have begun to outrun the snapshot. */
  isOutrun = false;
  readonly #ports: WalkPorts;
  readonly #aux: AuxFields;
  readonly #writer: SnapshotWriter;
  readonly #pacer: Pacer;
  readonly #logBytesAtStart: number;
  #digest = '';
  #isHurried: boolean;
  /** The time and the request count at the start of the period that may turn out idle. */
  #periodStart: { readonly at: number; readonly requests: number };

  /** `meta` describes the machine's present state. `hurried`: without pauses. */
  constructor(ports: WalkPorts, meta: SnapshotMeta, hurried: boolean) {
    const { machine } = ports;
    assert(meta.index === machine.appliedIndex, 'a snapshot starts at the applied index');
    this.meta = meta;
    this.#ports = ports;
    this.#logBytesAtStart = ports.logBytes();
    this.#isHurried = hurried;
    this.#periodStart = { at: ports.clock.monotonic(), requests: this.#requests };
    this.#pacer = new Pacer(ports.clock, SLICE_MS, hurried ? 0 : REST_MS);
    this.#aux = auxOf(meta, machine.dumpState());
    this.#writer = new SnapshotWriter(machine.keyspace, this.#aux);
    machine.keyspace.dirty = 0;
  }

  /** Digest of the whole state, as 16 hex digits; empty until write() completes. */
  get digest(): string {
    return this.#digest;
  }

  /** The size of the file so far. */
  get bytes(): number {
    return this.#writer.bytes;
  }

  /** Null once the file is written and verified. */
  get backlog(): SnapshotBacklog | null {
    if (this.#digest !== '') return null;
    const logBytes = this.#ports.logBytes() - this.#logBytesAtStart;
    return {
      copiedBytes: this.#writer.savedBytes,
      logBytes,
      logGrowthMax: this.#ports.logGrowthMax,
    };
  }

  hurry(): void {
    this.#isHurried = true;
    this.#pacer.restMs = 0;
  }

  /** write() rejects at the next slice. */
  cancel(): void {
    this.hurry();
    this.#pacer.cancel();
  }

  /** Resolves with the verified file. Rejects, with the file removed, if anything fails. */
  async write(makeSink: () => Promise<SnapshotSink>): Promise<SnapshotSink> {
    let sink: SnapshotSink | null = null;
    try {
      sink = await makeSink();
      await writeInSlices(this.#writer, sink, this.#pacer, () => this.keepUp());
      await sink.finish();
      const report = await verifyRdb(this.#ports.disk, sink.path, this.#pacer);
      checkWritten(report, this.meta, this.#writer.digest);
      this.#digest = withState(this.#writer, this.#aux);
      return sink;
    } catch (error) {
      this.#writer.abort();
      await sink?.abort();
      throw error;
    }
  }

  /** Speeds up if writes are outrunning the snapshot. Called often, also during verification. */
  keepUp(): void {
    if (!this.#isHurried) this.#pauseOnlyForClients();
    const { copiedBytes = 0, logBytes = 0 } = this.backlog ?? {};
    const logBytesMax = LOG_SHARE_MAX * this.#ports.logBytesMax;
    if (copiedBytes <= SAVED_BYTES_MAX && logBytes <= logBytesMax) return;
    this.hurry();
    this.isOutrun = true;
    this.#pacer.sliceMs = CATCH_UP_SLICE_MS;
  }

  #pauseOnlyForClients(): void {
    const at = this.#ports.clock.monotonic();
    const requests = this.#requests;
    const isBusy = requests - this.#periodStart.requests > IDLE_REQUESTS_MAX;
    if (!isBusy && at - this.#periodStart.at < IDLE_PERIOD_MS) return;
    this.#pacer.restMs = isBusy ? REST_MS : 0;
    this.#periodStart = { at, requests };
  }

  /** Writes and key lookups so far. */
  get #requests(): number {
    const { writes, keyspace } = this.#ports.machine;
    return writes + keyspace.stats.hits + keyspace.stats.misses;
  }
}

/** `onSlice` is called after each slice. */
export async function writeInSlices(
  writer: SnapshotWriter,
  sink: SnapshotSink,
  pacer: Pacer,
  onSlice: () => void,
): Promise<void> {
  // The construction of the writer has taken time in this turn already.
  await pacer.rest();
  let chunks: Buffer[] = [];
  let bytes = 0;
  for (let done = false; !done;) {
    const sliceEnd = writer.bytes + SLICE_BYTES_MAX;
    do {
      const prefetch = writer.prefetch();
      if (prefetch !== null) await prefetch;
      done = writer.step(KEYS_PER_STEP);
    } while (!done && !pacer.due && writer.bytes < sliceEnd);
    for (const chunk of writer.drain()) {
      chunks.push(chunk);
      bytes += chunk.length;
    }
    if (done || bytes >= WRITE_BYTES) {
      await sink.write(chunks);
      writer.reuse();
      chunks = [];
      bytes = 0;
    }
    onSlice();
    await pacer.rest();
  }
}
