// Catches up members that need entries no longer in memory. It sends the log from disk if that is
// cheaper, and otherwise the newest snapshot. If either is corrupt, it takes a new snapshot. Each
// member has at most one stream.

import { Pacer } from '../../platform/pacer.js';
import { waitUntil } from '../../platform/wait-until.js';
import type { SnapshotFile, SnapshotPosition } from '../../storage/log-store.js';
import { verifyRdb } from '../../storage/rdb/reader.js';
import type { GroupContext } from '../group-context.js';
import { feedHistory } from './history-feeder.js';
import type { Integrity } from './integrity.js';
import type { SnapshotBase } from './snapshot-base.js';
import { type SendOptions, sendSnapshot } from './snapshot-sender.js';
import { REST_MS, SLICE_MS } from './snapshot-walk.js';
import type { Snapshotter } from './snapshotter.js';

/** For this long after receiving a snapshot, a member is sent the log instead of another one. */
const CATCH_UP_MS = 60_000;
/** How long a member may take to install a snapshot that it has loaded, ms. */
const INSTALL_MS_MAX = 10_000;
/** Minimum interval between snapshots taken because the log is unreadable. */
const RENEW_INTERVAL_MS = 10_000;

export interface ServedSnapshotDeps
  extends Pick<
    GroupContext,
    'nodeId' | 'core' | 'store' | 'links' | 'disk' | 'clock' | 'logger' | 'schedule'
  > {
  readonly base: SnapshotBase;
  readonly integrity: Integrity;
  readonly snapshotter: Snapshotter;
  /** Bytes of a snapshot that are read and sent at a time. */
  readonly chunkBytes: number;
  /** How to reach and authenticate a member; null if its address is unknown. */
  readonly routeTo: (id: string) => Pick<SendOptions, 'to' | 'net' | 'self' | 'check'> | null;
  readonly proposeCheckpoint: () => void;
}

export class ServedSnapshots {
  readonly #deps: ServedSnapshotDeps;
  /** Members in quarantine that are being sent a snapshot. */
  readonly #rebuildingPeers = new Set<string>();
  /**
   * The latest stream number for each member. A new stream cancels the previous one, or the two
   * would keep displacing each other at the receiver.
   */
  readonly #latestStreamIds = new Map<string, number>();
  /** The last snapshot that each member accepted, with the time in monotonic ms. */
  readonly #accepted = new Map<string, SnapshotPosition & { readonly at: number }>();
  /** The snapshot last verified after a failed transfer. */
  #lastVerifiedFile: SnapshotFile | null = null;
  /** Earliest time for the next replacement snapshot, in monotonic ms. */
  #nextRenewalAt = Number.NEGATIVE_INFINITY;

  constructor(deps: ServedSnapshotDeps) {
    this.#deps = deps;
    deps.store.neededFrom = () => this.#oldestNeededIndex();
  }

  /** Leader: catches `peer` up, and reports the result to the core. */
  async sendTo(peer: string): Promise<void> {
    const { core, base, logger, schedule } = this.#deps;
    const taken = this.#snapshotAcceptedBy(peer);
    const fed = await feedHistory(this.#deps, peer, taken);
    if (fed === 'done') {
      if (core.role === 'leader') logger.info('Member caught up from the log on disk', { peer });
      return;
    }
    // The log is unreadable, and there is no newer snapshot to send.
    const isUseless = fed === 'cannot' && taken?.index === base.meta?.index;
    if (isUseless) this.#renew(peer);
    const needsIt = fed === 'cannot' && !isUseless;
    const sent = needsIt && (await this.#streamSnapshot(peer, () => core.role === 'leader'));
    if (sent) await this.#awaitInstall(peer);
    core.snapshotSent(peer, sent);
    schedule();
  }

  /** `peer` is in quarantine and needs a snapshot at `index` or later. */
  sendForRebuild(peer: string, index: number): void {
    const { core, base, integrity, snapshotter } = this.#deps;
    if (this.#rebuildingPeers.has(peer) || integrity.quarantined) return;
    if ((base.meta?.index ?? 0) < index) {
      snapshotter.hurry();
      if (core.role === 'leader' && !snapshotter.running) this.#deps.proposeCheckpoint();
      return;
    }
    this.#rebuildingPeers.add(peer);
    void this.#streamSnapshot(peer, () => true).then(() => this.#rebuildingPeers.delete(peer));
  }

  /** Streams the snapshot while `wanted()` holds. Resolves with true if `peer` accepted it. */
  async #streamSnapshot(peer: string, wanted: () => boolean): Promise<boolean> {
    const { core, store, disk, clock, logger, chunkBytes, base, routeTo } = this.#deps;
    const route = routeTo(peer);
    const file = store.snapshot;
    const { meta } = base;
    if (route === null || file === null || meta === null) return false;
    // The base is being replaced: `meta` is still that of the old file.
    if (file.index !== meta.index) return false;
    const begin = { term: core.term, meta, bytes: file.bytes };
    const stream = (this.#latestStreamIds.get(peer) ?? 0) + 1;
    this.#latestStreamIds.set(peer, stream);
    const fault = await sendSnapshot({
      ...route,
      begin,
      path: file.path,
      chunkBytes,
      disk,
      clock,
      wanted: () => !base.closed && wanted() && this.#latestStreamIds.get(peer) === stream,
    });
    if (fault === '') {
      this.#accepted.set(peer, { index: meta.index, term: meta.term, at: clock.monotonic() });
      logger.info('Snapshot sent', { peer, index: meta.index });
      return true;
    }
    logger.warn('Snapshot not sent', { peer, reason: fault });
    void this.#verify(file);
    return false;
  }

  /** Takes a snapshot now, because the next checkpoint may be far off. */
  #renew(peer: string): void {
    const { clock, logger, snapshotter } = this.#deps;
    snapshotter.hurry();
    if (snapshotter.running || clock.monotonic() < this.#nextRenewalAt) return;
    this.#nextRenewalAt = clock.monotonic() + RENEW_INTERVAL_MS;
    logger.warn('Member cannot catch up from the log on disk; taking a snapshot', { peer });
    snapshotter.take(true).catch(() => {});
  }

  /** The snapshot of this node from which the member is catching up; null if there is none. */
  #snapshotAcceptedBy(peer: string): SnapshotPosition | null {
    const { core, clock } = this.#deps;
    const taken = this.#accepted.get(peer);
    if (taken === undefined || clock.monotonic() - taken.at > CATCH_UP_MS) return null;
    return (core.bulkProgress(peer)?.match ?? 0) >= taken.index ? taken : null;
  }

  /** Waits for the peer to install the snapshot, so that the core does not request another. */
  async #awaitInstall(peer: string): Promise<void> {
    const { core, clock } = this.#deps;
    const { index } = this.#accepted.get(peer)!;
    const isInstalled = (): boolean => (core.bulkProgress(peer)?.match ?? index) >= index;
    await waitUntil(clock, INSTALL_MS_MAX, isInstalled);
  }

  /** The oldest entry that a connected member lacks; Infinity unless this node is the leader. */
  #oldestNeededIndex(): number {
    const { core, links } = this.#deps;
    const connected = core.status().peers.filter(({ id, alive }) => alive && links.isUp(id));
    return Math.min(...connected.map(({ match }) => match + 1));
  }

  /** Verifies a snapshot once after a failed transfer, and replaces it if it is corrupt. */
  async #verify(file: SnapshotFile): Promise<void> {
    const { store, disk, clock, logger, base, snapshotter } = this.#deps;
    if (this.#lastVerifiedFile === file || base.closed) return;
    this.#lastVerifiedFile = file;
    try {
      await verifyRdb(disk, file.path, new Pacer(clock, SLICE_MS, REST_MS));
    } catch (error) {
      // A newer snapshot may have replaced the file.
      if (store.snapshot !== file || base.closed) return;
      const fields = { path: file.path, error: String(error) };
      logger.error('Snapshot on disk is damaged; taking a new snapshot', fields);
      snapshotter.renew().catch(() => {});
    }
  }
}
