// Notices that the data directory of a running member was deleted or replaced. Writes to its open
// files still succeed, but a restart would not find them, so the member must stop acknowledging.

import type { GroupContext } from './group-context.js';

export interface DirectoryWatchDeps
  extends Pick<GroupContext, 'store' | 'disk' | 'clock' | 'logger' | 'fatal'> {
  /** The file with the term and the vote, which may be on another volume than the log. */
  readonly sealPath: string;
  readonly onDeleted: () => void;
}

const CHECK_INTERVAL_MS = 1000;
/** The interval while the log does not grow. */
const IDLE_CHECK_INTERVAL_MS = 5000;

export class DirectoryWatch {
  isDeleted = false;
  readonly #deps: DirectoryWatchDeps;
  /** Monotonic ms. Infinity during a check, so that a hanging disk blocks only one thread. */
  #checkedAt = 0;
  #lastIndexAtCheck = 0;

  constructor(deps: DirectoryWatchDeps) {
    this.#deps = deps;
  }

  poll(now: number): void {
    const { store, fatal } = this.#deps;
    const isIdle = store.lastIndex === this.#lastIndexAtCheck;
    if (now - this.#checkedAt < (isIdle ? IDLE_CHECK_INTERVAL_MS : CHECK_INTERVAL_MS)) return;
    this.#checkedAt = Number.POSITIVE_INFINITY;
    this.#lastIndexAtCheck = store.lastIndex;
    this.#check().catch(fatal);
  }

  /** A deletion is final: files that were copied back would lack the latest writes. */
  async #check(): Promise<void> {
    const { store, disk, clock, logger, sealPath, onDeleted } = this.#deps;
    // Other errors are left to the next write.
    const hasSeal = await disk.exists(sealPath).catch(() => true);
    if (hasSeal && !(await store.isDeleted())) {
      await store.dropDeletedRing();
      this.#checkedAt = clock.monotonic();
      return;
    }
    this.isDeleted = true;
    logger.error('The data directory was deleted; refusing writes', { next: 'helios-cli doctor' });
    onDeleted();
  }
}
