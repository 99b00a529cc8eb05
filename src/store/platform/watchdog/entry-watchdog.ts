// Starts the thread that logs an entry while it blocks the main thread. The liveness thread cannot
// do that, because it exists neither on a single node nor while the log is replayed.

import { Worker } from 'node:worker_threads';
import { packagePath } from '../../../platform/process.js';
import { RunningEntry } from './running-entry.js';

export interface WatchdogOutput {
  /** Empty for standard output. */
  readonly file: string;
  readonly format: 'text' | 'json';
  readonly advice: string;
}

export interface WatchdogData extends WatchdogOutput {
  readonly memory: SharedArrayBuffer;
}

const HEAP_LIMITS = { maxYoungGenerationSizeMb: 1, maxOldGenerationSizeMb: 16 };

export class EntryWatchdog {
  readonly entry = new RunningEntry();
  isStarted = false;

  /** The thread takes a few megabytes, and runs until the process exits. */
  start(output: WatchdogOutput, failed: (error: unknown) => void): void {
    this.isStarted = true;
    const workerData: WatchdogData = { ...output, memory: this.entry.memory };
    try {
      const program = packagePath('dist/platform/watchdog-worker.cjs');
      new Worker(program, { workerData, execArgv: [], resourceLimits: HEAP_LIMITS })
        .on('error', failed)
        .unref();
    } catch (error) {
      failed(error);
    }
  }
}
