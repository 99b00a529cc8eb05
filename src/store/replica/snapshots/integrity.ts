// Compares this member's data with the others'. At each checkpoint all members compute a digest of
// their data at the same index and exchange it. A member that differs from a majority of voters
// goes into quarantine: it does not vote, lead or acknowledge, refuses clients with a definite
// error, and replaces its data with the snapshot of a member that agreed with the majority. Its log
// is still good. If no majority agrees, it is unknown which data is right, and an error is logged.
// A member that lacks mail bodies uses the same quarantine to fetch the leader's snapshot.

import { assert } from '../../../base/assert.js';
import { type DigestMessage, encodeDigest, encodeSnapshotWanted } from '../../peer/digest-codec.js';
import { allMembers } from '../../raft/membership.js';
import type { DigestVerdict, IntegrityStatus } from '../group.js';
import type { GroupContext } from '../group-context.js';
import { DigestComparison } from './digest-comparison.js';

/**
 * How long to wait for other members' digests. The local snapshot duration is added, because
 * another member may take twice as long.
 */
const DIGEST_WAIT_MS = 5000;
/** Interval between snapshot requests, which rotate among the healthy members. */
const SNAPSHOT_REQUEST_INTERVAL_MS = 1000;
/** Maximum interval between snapshot requests while mail bodies are missing. */
const INCOMPLETE_REQUEST_INTERVAL_MS_MAX = 30_000;

export interface IntegrityDeps
  extends Pick<GroupContext, 'nodeId' | 'core' | 'store' | 'links' | 'clock' | 'logger'> {
  /** The quarantine has begun: fail the requests clients are waiting on. */
  readonly onQuarantine: () => void;
}

export class Integrity {
  readonly #deps: IntegrityDeps;
  readonly #comparison: DigestComparison;
  #quarantineReason = '';
  /** The index at which the quarantine began. */
  #mismatchIndex = 0;
  /** The data is incomplete rather than wrong, so there are no digests to choose a member by. */
  #isIncomplete = false;
  #snapshotRequests = 0;
  #nextRequestAt = 0;
  /** After a rebuild, the index at which the quarantine ends; otherwise 0. */
  #quarantineEndIndex = 0;
  #mismatches = 0;
  #splitVerdictCount = 0;
  #lastSplitIndex = 0;
  /** Callbacks waiting for a verdict, by checkpoint index. */
  readonly #verdictWaiters = new Map<number, (verdict: DigestVerdict) => void>();

  constructor(deps: IntegrityDeps) {
    this.#deps = deps;
    this.#comparison = new DigestComparison(deps.nodeId);
  }

  /** True while clients cannot be served from this member's data. */
  get quarantined(): boolean {
    return this.#quarantineReason !== '';
  }

  status(): IntegrityStatus {
    const checkpoint = this.#comparison.newestOwn;
    return {
      // Missing mail bodies have their own status fields and alert.
      quarantine: this.#isIncomplete ? '' : this.#quarantineReason,
      checkpoint,
      digest: this.#comparison.digestOf(this.#deps.nodeId, checkpoint) ?? '',
      verdict: this.#verdict(checkpoint),
      mismatches: this.#mismatches,
      splits: this.#splitVerdictCount,
    };
  }

  /**
   * Tells the others this member's digest at a checkpoint, which took `walkMs` to compute. Resolves
   * with the verdict, or with `open` if the other digests do not come in time.
   */
  compare(index: number, digest: string, walkMs: number): Promise<DigestVerdict> {
    assert(this.#verdictWaiters.size === 0, 'one snapshot waits for a verdict at a time');
    this.#comparison.note(this.#deps.nodeId, index, digest);
    for (const id of this.#otherMembers()) this.#sendDigest(id, index);
    this.#actOnVerdict(index);
    const verdict = this.#verdict(index);
    if (verdict !== 'open') return Promise.resolve(verdict);
    return new Promise((resolve) => {
      const limitMs = DIGEST_WAIT_MS + walkMs;
      const limit = this.#deps.clock.after(limitMs, () => this.#resolveWaiter(index, 'open'));
      this.#verdictWaiters.set(index, (found) => {
        limit.cancel();
        resolve(found);
      });
    });
  }

  /** Ends all waiting comparisons with `open`. */
  stopWaiting(): void {
    for (const index of [...this.#verdictWaiters.keys()]) this.#resolveWaiter(index, 'open');
  }

  onDigest(from: string, { index, digest, wanted }: DigestMessage): void {
    const members = allMembers(this.#deps.core.membership);
    if (!members.includes(from)) return;
    this.#comparison.forget((id) => id === this.#deps.nodeId || members.includes(id));
    this.#comparison.note(from, index, digest);
    if (wanted) this.#sendDigest(from, index);
    this.#actOnVerdict(index);
  }

  /** Resends the latest digest, which may have been lost while the link was down. */
  onLinkUp(nodeId: string): void {
    this.#sendDigest(nodeId, this.#comparison.newestOwn);
  }

  /** Called often: in quarantine, asks a member for its snapshot. */
  poll(): void {
    const { core, links, clock, store } = this.#deps;
    if (!core.quarantined || clock.monotonic() < this.#nextRequestAt) return;
    const steps = this.#isIncomplete ? this.#snapshotRequests + 1 : 1;
    const ms = Math.min(steps * SNAPSHOT_REQUEST_INTERVAL_MS, INCOMPLETE_REQUEST_INTERVAL_MS_MAX);
    this.#nextRequestAt = clock.monotonic() + ms;
    const right = this.#comparison.majorityDigest(this.#mismatchIndex, core.membership);
    const isHolder = (id: string): boolean =>
      this.#isIncomplete
        ? id === core.leader
        : this.#comparison.digestOf(id, this.#mismatchIndex) === right;
    const holders = this.#otherMembers().filter((id) => links.isUp(id) && isHolder(id));
    const asked = holders[this.#snapshotRequests++ % holders.length];
    if (asked === undefined) return;
    // The entries after the snapshot are applied again, so they must still be in memory. The base
    // of the log never goes back.
    const oldestUsable = Math.max(core.firstIndex - 1, store.snapshot?.index ?? 0);
    links.sendFrame(asked, encodeSnapshotWanted(Math.max(this.#mismatchIndex, oldestUsable)));
  }

  /** Enters quarantine to replace incomplete data with a leader's snapshot at `index` or later. */
  replaceData(reason: string, index: number): void {
    const { logger } = this.#deps;
    logger.warn("Replacing this member's data with the leader's snapshot", { reason });
    this.#isIncomplete = true;
    this.#snapshotRequests = 0;
    this.#beginQuarantine(index, reason);
  }

  /** The data was replaced. Clients are served again when the machine has applied `until`. */
  rebuilt(until: number): void {
    assert(this.quarantined, 'only quarantined data is rebuilt');
    this.#quarantineEndIndex = Math.max(this.#quarantineEndIndex, until);
    this.#comparison.forget((id) => id !== this.#deps.nodeId);
  }

  /** Returns true if this ends the quarantine. */
  applied(index: number): boolean {
    if (this.#quarantineEndIndex === 0 || index < this.#quarantineEndIndex) return false;
    assert(!this.#deps.core.quarantined, 'clients are served only after the data is replaced');
    this.#quarantineEndIndex = 0;
    this.#quarantineReason = '';
    this.#deps.logger.warn('Quarantine over: the data matches the quorum again', { index });
    return true;
  }

  #otherMembers(): string[] {
    return allMembers(this.#deps.core.membership).filter((id) => id !== this.#deps.nodeId);
  }

  #verdict(index: number): DigestVerdict {
    return this.#comparison.verdict(index, this.#deps.core.membership);
  }

  #sendDigest(to: string, index: number): void {
    const digest = this.#comparison.digestOf(this.#deps.nodeId, index);
    if (digest === null) return;
    const wanted = this.#comparison.digestOf(to, index) === null;
    this.#deps.links.sendFrame(to, encodeDigest({ index, digest, wanted }));
  }

  #actOnVerdict(index: number): void {
    const verdict = this.#verdict(index);
    if (verdict === 'split' && index > this.#lastSplitIndex) this.#reportSplit(index);
    if (verdict === 'differs' && !this.quarantined) this.#enterQuarantine(index);
    if (verdict !== 'open') this.#resolveWaiter(index, verdict);
  }

  #resolveWaiter(index: number, verdict: DigestVerdict): void {
    const resolve = this.#verdictWaiters.get(index);
    this.#verdictWaiters.delete(index);
    resolve?.(verdict);
  }

  #reportSplit(index: number): void {
    this.#lastSplitIndex = index;
    this.#splitVerdictCount++;
    this.#deps.logger.error(
      "The members' data differs and no majority agrees: it is unknown which data is right",
      { index, digests: this.#describeDigests(index) },
    );
  }

  #enterQuarantine(index: number): void {
    this.#mismatches++;
    this.#isIncomplete = false;
    this.#deps.logger.error(
      "QUARANTINE: this member's data differs from the majority's; refusing clients until the data is replaced",
      { index, digests: this.#describeDigests(index) },
    );
    this.#beginQuarantine(index, `data differs from the majority's at index ${index}`);
  }

  #beginQuarantine(index: number, reason: string): void {
    const { core, onQuarantine } = this.#deps;
    this.#quarantineReason = reason;
    this.#mismatchIndex = index;
    this.#nextRequestAt = 0;
    core.quarantine();
    onQuarantine();
  }

  #describeDigests(index: number): string {
    const ids = allMembers(this.#deps.core.membership);
    return ids.map((id) => `${id}=${this.#comparison.digestOf(id, index) ?? '?'}`).join(' ');
  }
}
