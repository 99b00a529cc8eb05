// The write path's only interface to its paces, which decide when a turn runs, when an entry is
// appended, and when followers learn of its commit. Paces affect cost and latency, never results.

import type { GroupContext } from '../group-context.js';
import { EntryPace } from './entry-pace.js';
import { LongLinkPace } from './long-link-pace.js';
import { NoticePace } from './notice-pace.js';
import { OwnDiskPace } from './own-disk-pace.js';

/** Requests count as serial after this many in a row have found no other request pending. */
const SERIAL_REQUESTS_MIN = 16;

type PaceContext = Pick<GroupContext, 'core' | 'clock' | 'schedule'>;

export class WritePace {
  readonly #context: PaceContext;
  readonly #entries = new EntryPace();
  readonly #longLink: LongLinkPace;
  readonly #notices: NoticePace;
  readonly #ownDisk: OwnDiskPace;
  #serialRequests = SERIAL_REQUESTS_MIN;
  #isGathering = false;

  constructor(context: PaceContext) {
    this.#context = context;
    this.#longLink = new LongLinkPace(context.clock, context.schedule);
    this.#notices = new NoticePace(context.clock, context.schedule);
    this.#ownDisk = new OwnDiskPace(context.core);
  }

  /** True while requests arrive one at a time. They share nothing, so empty turns are skipped. */
  get isSerial(): boolean {
    return this.#serialRequests >= SERIAL_REQUESTS_MIN;
  }

  /** `overlaps`: another request is pending. */
  noteRequest(overlaps: boolean): void {
    if (overlaps) this.#serialRequests = 0;
    else if (!this.isSerial) this.#serialRequests++;
  }

  /** Call for a slow or forwarded write, whose commit followers must learn without delay. */
  noteUrgentWrite(): void {
    this.#entries.expediteCommits();
  }

  /** A follower waits for the commit index. The caller must flush the links. */
  noteFollowerRead(): void {
    this.#notices.expedite();
  }

  noteRoundTrip(ms: number): void {
    this.#longLink.roundTripMs = ms;
  }

  noteEntry(writes: number, bytes: number, now: number): void {
    this.#entries.made(writes, bytes);
    this.#longLink.made(bytes, now);
    this.#notices.made(now);
  }

  /** Call in each turn. True to wait for the next writes of clients that were just answered. */
  gathers(waitingBytes: number, now: number): boolean {
    const { core, schedule } = this.#context;
    this.#isGathering = core.membership.voters.length > 1 && this.#ownDisk.awaitsApply(now);
    if (this.#isGathering || core.commitIndex < core.lastIndex) return this.#isGathering;
    this.#isGathering = this.#entries.awaitsMore(waitingBytes, now);
    if (this.#isGathering) schedule();
    return this.#isGathering;
  }

  /** True if another entry may follow the uncommitted ones. */
  admitsEntry(waitingBytes: number): boolean {
    const { core } = this.#context;
    const inFlight = core.lastIndex - core.commitIndex;
    if (this.#entries.allows(inFlight, waitingBytes)) return true;
    return waitingBytes > 0 && this.#longLink.admits(inFlight);
  }

  /** Call in each turn. True if an entry should follow soon enough to carry the commit index. */
  holdsNotices(now: number, hasRemoteSubscribers: boolean): boolean {
    const { role, commitIndex, lastIndex, isAlone } = this.#context.core;
    const isIdleLeader = role === 'leader' && !isAlone && commitIndex >= lastIndex;
    const mayHold = this.isSerial && !hasRemoteSubscribers && this.#entries.areEntriesCheap;
    if (isIdleLeader && mayHold && this.#notices.holds(now)) return true;
    return this.#isGathering && this.#entries.commitsMayWait;
  }

  /** True if commit notifications are held between turns. */
  get isHoldingNotices(): boolean {
    return this.#notices.isHolding;
  }

  stop(): void {
    this.#notices.stop();
    this.#longLink.stop();
  }
}
