// Background work on the value file: retries failed writes, returns unused space, and recovers the
// values that were dropped on a full disk (keyspace/external-values.ts).

import { pause } from '../../platform/time/deadline.js';
import type { ExternalValues } from '../keyspace/external-values.js';
import type { DiskSpace } from '../storage/disk-space.js';
import type { ValueFile } from '../storage/value-file.js';
import { DrainWatch } from './drain-watch.js';
import type { GroupContext } from './group-context.js';
import type { ReloadBackoff } from './reload-backoff.js';
import type { Integrity } from './snapshots/integrity.js';
import type { SnapshotLoader } from './snapshots/snapshot-loader.js';
import type { Applier } from './writes/applier.js';

export interface ValueMaintenanceDeps
  extends Pick<GroupContext, 'machine' | 'store' | 'clock' | 'logger' | 'fatal'> {
  readonly file: ValueFile;
  readonly space: Pick<DiskSpace, 'spareBytes'>;
  readonly integrity: Pick<Integrity, 'quarantined' | 'replaceData'>;
  readonly applier: Pick<Applier, 'isBlocked'>;
  /** True if the other voters could sustain a leader without this node. */
  readonly othersCanLead: () => boolean;
  /** Restarts the member within the process, from its own snapshot and log. */
  readonly reload: (reason: string) => void;
  readonly reloadBackoff: ReloadBackoff;
}

const SPILL_STEP_BYTES = 2 ** 20;
const REST_MS = 10;
/** The file shrinks while its unused space exceeds this multiple of its used space. */
const SLACK_FACTOR = 3;
const LOW_DISK_SLACK_FACTOR = 1 / 16;
/** The disk is low if its free space is below this multiple of the file's size. */
const LOW_DISK_FACTOR = 2;
/** The delay after a failed attempt to shrink, and how long writes must work before a recovery. */
const SETTLE_MS = 2000;

export class ValueMaintenance {
  readonly #deps: ValueMaintenanceDeps;
  readonly #values: ExternalValues;
  readonly #drain: DrainWatch;
  #isWorking = false;
  #isStopped = false;
  #shrinkAfter = 0;
  /** When a write last failed, in monotonic ms. Null once writes have worked for SETTLE_MS. */
  #failedAt: number | null = null;
  #hadDropped = false;

  constructor(deps: ValueMaintenanceDeps) {
    this.#deps = deps;
    this.#drain = new DrainWatch(deps.clock);
    this.#values = deps.machine.keyspace.externalValues;
  }

  get fileBytes(): number {
    return this.#deps.file.bytes;
  }

  /** Recovery waits while `loader` is receiving or loading another member's snapshot. */
  poll(loader: Pick<SnapshotLoader, 'isBusy'>): void {
    this.#trackFailures();
    this.#trackDropped(loader);
    this.#values.trimSlabs();
    if (this.#isWorking || !(this.#values.spill(SPILL_STEP_BYTES) || this.#shouldShrink)) return;
    this.#work().catch(this.#deps.fatal);
  }

  /**
   * Call when the applier is blocked. The data cannot advance any more, so its remaining values
   * are dropped to make room for the snapshot that replaces it.
   */
  requestSnapshot(): void {
    const { integrity, machine } = this.#deps;
    integrity.replaceData('a write needs a mail body that was dropped', machine.appliedIndex + 1);
    machine.keyspace.dropExternalValues();
  }

  stop(): void {
    this.#isStopped = true;
  }

  async #work(): Promise<void> {
    const { clock, file } = this.#deps;
    this.#isWorking = true;
    for (;;) {
      await pause(clock, REST_MS);
      if (this.#isStopped) return;
      if (this.#values.spill(SPILL_STEP_BYTES)) continue;
      if (!this.#shouldShrink) break;
      if (!(await file.shrink())) this.#shrinkAfter = clock.monotonic() + SETTLE_MS;
    }
    this.#isWorking = false;
  }

  get #shouldShrink(): boolean {
    const { file, space, clock } = this.#deps;
    const isLow = space.spareBytes < LOW_DISK_FACTOR * file.bytes;
    const slack = (isLow ? LOW_DISK_SLACK_FACTOR : SLACK_FACTOR) * file.usedBytes;
    const hasSlack = file.bytes > file.usedBytes + slack;
    const isDue = isLow ? hasSlack : this.#drain.shouldReclaim(hasSlack, file.usedBytes);
    return isDue && clock.monotonic() >= this.#shrinkAfter;
  }

  #trackFailures(): void {
    const { clock, logger, file } = this.#deps;
    if (this.#values.isFailing) {
      if (this.#failedAt === null) {
        logger.warn('Cannot write to the value file; keeping mail bodies in memory', {
          reason: file.lastFailure,
        });
      }
      this.#failedAt = clock.monotonic();
    } else if (this.#failedAt !== null && clock.monotonic() - this.#failedAt > SETTLE_MS) {
      logger.info('Writes to the value file no longer fail');
      this.#failedAt = null;
    }
  }

  #trackDropped(loader: Pick<SnapshotLoader, 'isBusy'>): void {
    const { logger, reloadBackoff } = this.#deps;
    const hasDropped = this.#values.dropped > 0;
    if (hasDropped && !this.#hadDropped) {
      reloadBackoff.noteFailure();
      logger.error('The mail queue fits neither on disk nor in memory; refusing clients', {
        next: 'free disk space; this node then recovers by itself',
      });
    } else if (this.#hadDropped && !hasDropped) {
      logger.info('This node holds the whole mail queue again');
    }
    this.#hadDropped = hasDropped;
    if (!hasDropped || this.#failedAt !== null || loader.isBusy) return;
    if (!reloadBackoff.isWaiting) this.#recoverDropped();
  }

  /** The member's own files are preferred. Another member's snapshot helps if the queue shrank. */
  #recoverDropped(): void {
    const { space, file, store, machine, integrity, othersCanLead, reload } = this.#deps;
    const { totalBytes, externalBytes } = machine.keyspace;
    if (this.#deps.applier.isBlocked) {
      // There may be no leader, or its snapshot may not fit.
      this.#deps.reloadBackoff.failedIndex = 0;
      reload('retrying a write that needs a dropped mail body');
      return;
    }
    if (integrity.quarantined) return;
    const storedBytes = (store.snapshot?.bytes ?? 0) + store.logBytes;
    if (space.spareBytes + file.bytes > Math.max(storedBytes, externalBytes)) {
      reload('the disk has room for the mail queue again');
    } else if (space.spareBytes > totalBytes + externalBytes && othersCanLead()) {
      integrity.replaceData('mail bodies did not fit on the disk', machine.appliedIndex);
    }
  }
}
