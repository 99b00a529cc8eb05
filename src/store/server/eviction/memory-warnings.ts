// Logs a warning when maxmemory cannot be honoured, and when the data nears or reaches its limit.

import type { Logger } from '../../../observe/logger.js';
import { effectiveMaxmemory } from '../info/memory-limit.js';
import type { Server } from '../server.js';

const NEARLY_FULL_SHARE = 0.8;
/** Warnings repeat only after the kept data has dropped below this share of the limit. */
const RECOVERED_SHARE = 0.7;

export class MemoryWarnings {
  readonly #server: Server;
  readonly #logger: Pick<Logger, 'info' | 'warn'>;
  #lastWarning: 'nothing' | 'nearly full' | 'full' = 'nothing';
  #checkedMaxmemory = 0;

  constructor(server: Server, logger: Pick<Logger, 'info' | 'warn'>) {
    this.#server = server;
    this.#logger = logger;
  }

  /** Called periodically. */
  tick(): void {
    this.#checkSetting();
    if (!this.#server.readiness.loading) this.#checkData();
  }

  #checkSetting(): void {
    const { maxmemory } = this.#server.settings.values;
    const capacity = this.#server.group.capacities.own;
    if (maxmemory !== this.#checkedMaxmemory && maxmemory > capacity) {
      this.#logger.warn('maxmemory exceeds the capacity of this node; the lower limit applies', {
        maxmemory,
        capacity,
      });
    }
    this.#checkedMaxmemory = maxmemory;
  }

  #checkData(): void {
    const { group, settings } = this.#server;
    const { maxmemory } = settings.values;
    const { bytes, externalBytes, diskLimit } = group.machine.keyspace;
    const limit = effectiveMaxmemory(this.#server);
    const kept = Math.min(bytes, this.#server.instruments.keptBytesMax);
    const remedy = limit === maxmemory ? 'raise maxmemory' : 'give the smallest voter more memory';
    const exceedsDisk = diskLimit > 0 && externalBytes > diskLimit;
    const cause = exceedsDisk
      ? 'drain the mail queue, which exceeds the disk limit'
      : 'delete keys';
    const fields = { bytes, limit, next: `${cause}, or ${remedy}` };
    if (group.entries.outOfMemory) {
      if (this.#lastWarning === 'full') return;
      this.#logger.warn('Memory is full; writes that add data are refused', fields);
      this.#lastWarning = 'full';
    } else if (this.#lastWarning === 'nothing' && kept > NEARLY_FULL_SHARE * limit) {
      this.#logger.warn('Memory is nearly full', fields);
      this.#lastWarning = 'nearly full';
    } else if (this.#lastWarning !== 'nothing' && kept < RECOVERED_SHARE * limit) {
      this.#logger.info('Memory use is back to normal', { bytes, limit });
      this.#lastWarning = 'nothing';
    }
  }
}
