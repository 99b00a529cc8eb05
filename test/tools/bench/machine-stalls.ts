// Finds the moments in which the machine itself stops all processes, so that a benchmark of latency
// can leave them out. A virtual machine may run DAMON (kernel thread kdamond), which walks the page
// tables of all memory in use: measured here, 30 to 55 ms each half second with 1.5 GB in use.

import { readdirSync, readFileSync } from 'node:fs';

/** Minimum run time of the thread between two polls that counts as a stall. */
const RUN_NS = 2e6;
/** Extends each stall by the time needed to serve the backlog. */
const AFTER_MS = 20;

function kernelThreads(prefix: string): string[] {
  return readdirSync('/proc').filter((pid) => {
    try {
      return /^[0-9]+$/.test(pid) && readFileSync(`/proc/${pid}/comm`, 'latin1').startsWith(prefix);
    } catch {
      return false; // The process has exited.
    }
  });
}

export class MachineStalls {
  /** The stalls in chronological order, in performance.now() time. */
  readonly spans: Array<readonly [from: number, to: number]> = [];
  readonly #files = kernelThreads('kdamond').map((pid) => `/proc/${pid}/schedstat`);
  #ran = 0;
  #looked = performance.now();

  constructor() {
    this.#ran = this.#runTime();
  }

  /** False where no such thread runs. */
  get possible(): boolean {
    return this.#files.length > 0;
  }

  /** Records a stall if one occurred since the last call. Call this every few milliseconds. */
  poll(): void {
    const now = performance.now();
    const ran = this.#runTime();
    if (ran - this.#ran > RUN_NS) this.spans.push([this.#looked, now + AFTER_MS]);
    this.#ran = ran;
    this.#looked = now;
  }

  /** True if a stall overlaps [from, to], in performance.now() time. */
  overlaps(from: number, to: number): boolean {
    let low = 0;
    let high = this.spans.length;
    while (low < high) {
      const medianOf = (low + high) >>> 1;
      if (this.spans[medianOf]![1] < from) low = medianOf + 1;
      else high = medianOf;
    }
    return low < this.spans.length && this.spans[low]![0] <= to;
  }

  #runTime(): number {
    return this.#files.reduce(
      (sum, file) => sum + Number(readFileSync(file, 'latin1').split(' ')[0]),
      0,
    );
  }
}
