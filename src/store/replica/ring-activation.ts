// Decides when the log starts to use a commit ring (storage/ring/). Without one, each commit syncs
// the segment, which is slower but just as safe.

import { FLOOR_LEVEL } from '../../base/feature-levels.js';
import { DiskError } from '../../platform/files/disk-fault.js';
import type { GroupContext } from './group-context.js';

export interface RingActivationDeps
  extends Pick<GroupContext, 'store' | 'machine' | 'clock' | 'logger' | 'fatal'> {
  readonly ringBytes: number;
  /** False if a file of this size would make disk space low. */
  readonly canSpare: (bytes: number) => boolean;
}

const RETRY_MS = 10 * 60_000;

export class RingActivation {
  readonly #deps: RingActivationDeps;
  /** Monotonic ms; Infinity during an attempt. */
  #nextAttemptAt = Number.NEGATIVE_INFINITY;

  constructor(deps: RingActivationDeps) {
    this.#deps = deps;
  }

  poll(now: number): void {
    const { store, machine, ringBytes, canSpare, fatal } = this.#deps;
    if (store.hasRing || store.fsync !== 'every' || now < this.#nextAttemptAt) return;
    // Until older data has risen to the floor, the program that wrote it must be able to start.
    if (machine.level < FLOOR_LEVEL || !canSpare(ringBytes)) return;
    this.#nextAttemptAt = Number.POSITIVE_INFINITY;
    this.#activate().catch(fatal);
  }

  async #activate(): Promise<void> {
    const { store, ringBytes, clock, logger } = this.#deps;
    try {
      await store.createRing(ringBytes);
      this.#nextAttemptAt = clock.monotonic();
    } catch (error) {
      if (!(error instanceof DiskError)) throw error;
      logger.warn('Cannot create the commit ring; writes are slower', { error: error.message });
      this.#nextAttemptAt = clock.monotonic() + RETRY_MS;
    }
  }
}
