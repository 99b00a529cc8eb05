// Records until when an archived log is complete. Without that, a restore could not tell an idle
// cluster from one whose later writes were never archived.

import { currentMarkerName } from './names.js';
import { pathIn, writeWhole } from './target.js';
import type { GrowingBackup } from './write-backup.js';

/** The previous marker stays, for a listing that misses the newest one. */
const MARKERS_KEPT = 2;
const INTERVAL_MS_MIN = 1_000;

export class CurrentMarkers {
  /** The markers that this member has written and not removed, oldest first. */
  readonly #paths: string[] = [];
  #writtenAt = 0;

  /** `backup` has every write that was acknowledged before `time`, a Unix time in ms. */
  async write({ place, folder, last }: GrowingBackup, time: number): Promise<void> {
    if (last.time >= time || Math.abs(time - this.#writtenAt) < INTERVAL_MS_MIN) return;
    const path = pathIn(folder, currentMarkerName({ index: last.index, time }));
    await writeWhole(place, path, Buffer.alloc(0));
    this.#writtenAt = time;
    this.#paths.push(path);
    for (const old of this.#paths.splice(0, this.#paths.length - MARKERS_KEPT)) {
      // A bucket may forbid deletions. The marker then goes with its backup.
      if (old.startsWith(folder)) await place.removeFile?.(old).catch(() => {});
    }
  }
}
