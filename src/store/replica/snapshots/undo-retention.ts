// Keeps point-in-time recovery from the data directory possible for an hour after a mass deletion,
// unless the disk needs the space. A failure here never stops a snapshot.

import type { Logger } from '../../../observe/logger.js';
import type { Disk } from '../../../platform/files/disk.js';
import type { Clock } from '../../../platform/time/clock.js';
import {
  createUndoCopy,
  listUndoCopies,
  type UndoCopy,
  type UndoLabel,
} from '../../storage/undo-copies.js';

export const UNDO_RETENTION_MS = 3_600_000;
/** Bounds the disk use of workloads that delete in bulk all the time. The largest deletions stay. */
const UNDO_COPIES_MAX = 4;
const RETRY_MS = 60_000;

export interface UndoRetentionDeps {
  readonly disk: Disk;
  readonly clock: Pick<Clock, 'now'>;
  readonly logger: Pick<Logger, 'info' | 'warn'>;
  readonly dataDirectory: string;
  readonly onSpaceFreed: () => void;
}

export class UndoRetention {
  readonly #deps: UndoRetentionDeps;
  /** When `prune` next has work, in Unix ms. The first call finds the copies of an earlier run. */
  #pruneAt = 0;
  #hasCopies = false;
  /** Disk operations run one at a time. */
  #queue: Promise<void> = Promise.resolve();

  constructor(deps: UndoRetentionDeps) {
    this.#deps = deps;
  }

  /** Call just before a snapshot replaces the log. Never rejects. */
  keep(label: UndoLabel): Promise<void> {
    const { disk, dataDirectory, logger } = this.#deps;
    return this.#enqueue(async () => {
      try {
        const path = await createUndoCopy(disk, dataDirectory, label);
        logger.info('Keeping an undo copy of a mass deletion for an hour', { path });
      } catch (error) {
        logger.warn('Cannot keep an undo copy of a mass deletion', { error: String(error) });
      }
      this.#pruneAt = 0;
    });
  }

  /** Removes expired and surplus copies in the background, or all if `needsSpace`. Call it often. */
  prune(needsSpace: boolean): void {
    const { clock, logger } = this.#deps;
    if (clock.now() < this.#pruneAt && !(needsSpace && this.#hasCopies)) return;
    this.#pruneAt = Number.POSITIVE_INFINITY;
    this.#hasCopies = false;
    void this.#enqueue(() =>
      this.#removeCopies(needsSpace).catch((error: unknown) => {
        logger.warn('Cannot remove an undo copy', { error: String(error) });
        this.#pruneAt = clock.now() + RETRY_MS;
      }),
    );
  }

  idle(): Promise<void> {
    return this.#queue;
  }

  #enqueue(work: () => Promise<void>): Promise<void> {
    this.#queue = this.#queue.then(work);
    return this.#queue;
  }

  async #removeCopies(needsSpace: boolean): Promise<void> {
    const { disk, dataDirectory, clock, logger, onSpaceFreed } = this.#deps;
    const copies = await listUndoCopies(disk, dataDirectory);
    const kept = copies
      .filter((copy) => copy.isComplete && clock.now() < expiryOf(copy))
      .sort((a, b) => b.deletedBytes - a.deletedBytes || b.time - a.time)
      .slice(0, needsSpace ? 0 : UNDO_COPIES_MAX);
    for (const { path } of copies.filter((copy) => !kept.includes(copy))) {
      await disk.removeDirectory(path);
      logger.info(needsSpace ? 'Disk space is low; removed an undo copy' : 'Removed an undo copy', {
        path,
      });
    }
    if (kept.length < copies.length) onSpaceFreed();
    this.#hasCopies = kept.length > 0;
    this.#pruneAt = Math.min(...kept.map(expiryOf));
  }
}

function expiryOf({ time }: UndoCopy): number {
  return time + UNDO_RETENTION_MS;
}
