// Sends a member committed entries that are on disk but not in memory any more, if that costs less
// than a snapshot. They go as ordinary append messages with a limited window. It ends when the
// member has reached the log in memory, from which the core continues.

import { Pacer } from '../../platform/pacer.js';
import type { BulkProgress } from '../../raft/types.js';
import { HistoryReader } from '../../storage/log-history.js';
import type { SnapshotPosition } from '../../storage/log-store.js';
import type { GroupContext } from '../group-context.js';
import { entryOf } from '../writes/core-entry.js';

export type FeederDeps = Pick<
  GroupContext,
  'nodeId' | 'core' | 'store' | 'links' | 'disk' | 'clock'
>;

/** Bytes per append message. Large, because each disk read costs an event-loop turn. */
const APPEND_BYTES = 4 * 2 ** 20;
/** Maximum number of unacknowledged bytes. */
const WINDOW_BYTES = 16 * 2 ** 20;
/** Log of this size is sent even if the snapshot is smaller. */
const SMALL_LOG_BYTES = 8 * 2 ** 20;
/** The attempt ends after this time without an acknowledgement, ms. */
const STALL_MS_MAX = 5000;
/** Unacknowledged entries are sent again after this time, ms. */
const RESEND_MS = 1000;
/** Interval for checking acknowledgements. */
const POLL_MS = 5;
/** After this many refusals, the log on disk probably has no matching entry. */
const REFUSALS_MAX = 16;
const SLICE_MS = 1;

/**
 * `done`: the peer reached the in-memory log, or this node lost leadership. `silent`: the peer does
 * not respond. `cannot`: a snapshot is required or cheaper.
 */
export type FeedOutcome = 'done' | 'silent' | 'cannot';

/**
 * `taken` is the snapshot that the peer has just received, if any. The log after it is then sent
 * regardless of size, because it would grow just as much during another snapshot transfer. Never
 * rejects.
 */
export async function feedHistory(
  deps: FeederDeps,
  peer: string,
  taken: SnapshotPosition | null,
): Promise<FeedOutcome> {
  const { core, store, disk, clock, links } = deps;
  const begun = core.bulkProgress(peer);
  if (begun === null) return 'done';
  if (!links.isUp(peer)) return 'silent';
  const reader = new HistoryReader(disk, () => store.files, new Pacer(clock, SLICE_MS));
  const bytes = reader.bytesFrom(firstToSend(begun));
  if (bytes === null) return 'cannot';
  // The log after the snapshot is needed in any case.
  const instead = bytes - store.logBytes;
  const cheap = instead <= Math.max(SMALL_LOG_BYTES, store.snapshot?.bytes ?? 0);
  if (!cheap && taken === null) return 'cannot';
  try {
    return await new HistoryFeed(deps, peer, reader, begun, taken).run();
  } catch {
    // A file was removed meanwhile or is damaged: the snapshot still works.
    return 'cannot';
  } finally {
    await reader.close();
  }
}

/** Starts after the peer's hint, but always sends at least one entry to detect a mismatch. */
function firstToSend({ hint, base }: BulkProgress): number {
  return Math.max(1, Math.min(hint + 1, base));
}

class HistoryFeed {
  readonly #deps: FeederDeps;
  readonly #peer: string;
  readonly #reader: HistoryReader;
  readonly #peerSnapshot: SnapshotPosition | null;
  readonly #term: number;
  /** The next entry to send, and the term of the one before it if known. */
  #nextIndex: number;
  #prevTerm: number | null = null;
  #matchIndex: number;
  #refusals: number;
  #rewindCount = 0;
  /** Appends that are not acknowledged. */
  readonly #inFlight: { first: number; last: number; bytes: number }[] = [];
  /** Monotonic ms of the last answer, and of the last append. */
  #progressAt: number;
  #sentAt = 0;

  constructor(
    deps: FeederDeps,
    peer: string,
    reader: HistoryReader,
    begun: BulkProgress,
    taken: SnapshotPosition | null,
  ) {
    this.#deps = deps;
    this.#peer = peer;
    this.#reader = reader;
    this.#peerSnapshot = taken;
    this.#term = begun.term;
    this.#nextIndex = firstToSend(begun);
    this.#matchIndex = begun.match;
    this.#refusals = begun.refusals;
    this.#progressAt = deps.clock.monotonic();
  }

  async run(): Promise<FeedOutcome> {
    const { core, clock, links } = this.#deps;
    for (;;) {
      const progress = core.bulkProgress(this.#peer);
      if (progress === null || progress.term !== this.#term) return 'done';
      if (this.#rewindCount > REFUSALS_MAX) return 'cannot';
      const silentMs = this.#handleProgress(progress);
      if (silentMs >= STALL_MS_MAX || !links.isUp(this.#peer)) return 'silent';
      if (this.#nextIndex <= progress.base && this.#inFlightBytes < WINDOW_BYTES) {
        const begun = clock.monotonic();
        if (!(await this.#sendAppend(progress))) return 'cannot';
        // Scanning a large segment takes seconds, which must not count as the peer's silence.
        this.#progressAt += clock.monotonic() - begun;
      } else {
        await new Promise<void>((resolve) => clock.after(POLL_MS, resolve));
      }
    }
  }

  get #inFlightBytes(): number {
    return this.#inFlight.reduce((sum, { bytes }) => sum + bytes, 0);
  }

  /** Returns the time since the peer's last answer, ms. */
  #handleProgress({ match, hint, refusals }: BulkProgress): number {
    const now = this.#deps.clock.monotonic();
    if (match > this.#matchIndex) {
      this.#matchIndex = match;
      this.#progressAt = this.#sentAt = now;
      while (this.#inFlight.length > 0 && this.#inFlight[0]!.last <= match) this.#inFlight.shift();
      // Delayed appends have overtaken this feed. The peer ignores an append that begins within its
      // committed entries, even if the rest is new.
      if ((this.#inFlight[0]?.first ?? this.#nextIndex) <= match) this.#restartAt(match + 1);
    }
    if (refusals > this.#refusals) {
      this.#refusals = refusals;
      this.#rewindCount++;
      this.#progressAt = now;
      // Back up to before the mismatch, or to the end of the peer's log.
      const refused = this.#inFlight[0]?.first ?? this.#nextIndex;
      this.#restartAt(Math.max(match + 1, Math.min(hint + 1, refused - 1)));
    }
    if (this.#inFlight.length > 0 && now - this.#sentAt >= RESEND_MS) {
      this.#restartAt(match + 1);
    }
    return now - this.#progressAt;
  }

  #restartAt(index: number): void {
    this.#inFlight.length = 0;
    this.#nextIndex = index;
    this.#prevTerm = null;
  }

  /** Null if unknown. A snapshot's last entry may already have been compacted. */
  async #termAt(index: number): Promise<number | null> {
    if (index === 0) return 0;
    return index === this.#peerSnapshot?.index
      ? this.#peerSnapshot.term
      : this.#reader.termAt(index);
  }

  /** Returns false if the next entries are not on disk. */
  async #sendAppend({ base }: BulkProgress): Promise<boolean> {
    const next = this.#nextIndex;
    const prevIndex = next - 1;
    const prevTerm = this.#prevTerm ?? (await this.#termAt(prevIndex));
    const records = await this.#reader.read(next, base, APPEND_BYTES);
    const last = records.at(-1)?.record;
    if (prevTerm === null || last === undefined) return false;
    const { core, links, nodeId } = this.#deps;
    const progress = core.bulkProgress(this.#peer);
    // If the peer refused an append during the disk read, handle that before sending more.
    const moved = progress === null || progress.refusals !== this.#refusals;
    if (moved || progress.term !== this.#term) return true;
    links.send({
      type: 'append',
      from: nodeId,
      to: this.#peer,
      term: this.#term,
      prevIndex,
      prevTerm,
      commitIndex: progress.commitIndex,
      entries: records.map(entryOf),
    });
    links.flush();
    const bytes = records.reduce((sum, record) => sum + record.bytes.length, 0);
    this.#sentAt = this.#deps.clock.monotonic();
    this.#inFlight.push({ first: next, last: last.index, bytes });
    this.#nextIndex = last.index + 1;
    this.#prevTerm = last.term;
    return true;
  }
}
