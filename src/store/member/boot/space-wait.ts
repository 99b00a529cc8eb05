// Makes a starting member wait while its disk has no room for the first writes. If it exited, its
// supervisor would restart it in a loop.

import type { Logger } from '../../../observe/logger.js';
import { isDiskFull } from '../../../platform/files/disk-fault.js';
import { pause } from '../../../platform/time/deadline.js';
import type { Platform } from '../../platform/platform.js';
import type { Config } from '../../settings/load.js';

const POLL_MS = 500;
/** Quotas and inodes do not show in the free bytes, so this many polls end in a retry anyway. */
const POLLS_MAX = 60;

export interface SpaceWaitOptions {
  readonly config: Pick<Config, 'dataDir' | 'raftDataDir'>;
  readonly platform: Pick<Platform, 'clock' | 'disk'>;
  readonly logger: Logger;
}

export class SpaceWait {
  isWaiting = false;
  readonly #options: SpaceWaitOptions;
  #freeBytes = 0;

  constructor(options: SpaceWaitOptions) {
    this.#options = options;
  }

  /** Repeats `open` while it fails for lack of space. Null if the wait is cancelled first. */
  async retry<T>(open: () => Promise<T>, isCancelled: () => boolean): Promise<T | null> {
    for (let attempt = 1; !isCancelled(); attempt++) {
      try {
        return await open();
      } catch (error) {
        if (!isDiskFull(error)) throw error;
        if (attempt === 1) {
          this.#options.logger.warn('Cannot start until the disk has space', { error });
        }
        this.isWaiting = true;
        await this.#awaitFreeSpace(isCancelled);
        this.isWaiting = false;
      }
    }
    return null;
  }

  /** An attempt may load all the data, so it is not repeated at each poll. */
  async #awaitFreeSpace(isCancelled: () => boolean): Promise<void> {
    for (let polls = 0; polls < POLLS_MAX && !isCancelled(); polls++) {
      await pause(this.#options.platform.clock, POLL_MS);
      const before = this.#freeBytes;
      this.#freeBytes = await this.#measureFreeBytes();
      if (this.#freeBytes > before) return;
    }
  }

  async #measureFreeBytes(): Promise<number> {
    const { config, platform } = this.#options;
    // The disk may have been too full to create the directory.
    const measure = (path: string) => platform.disk.freeBytes(path).catch(() => 0);
    return Math.min(await measure(config.dataDir), await measure(config.raftDataDir));
  }
}
