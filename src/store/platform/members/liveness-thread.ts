// Starts and controls the liveness worker thread (liveness.ts).

import { Worker } from 'node:worker_threads';
import { diskCallCounter } from '../../../platform/files/disk-wait.js';
import { packagePath } from '../../../platform/process.js';
import { type LivenessOrder, type LivenessThread, MainThreadTicks } from './liveness.js';
import type { LinkIdentity } from './member-keys.js';

export interface WorkerData {
  readonly words: Int32Array;
  readonly diskCallCounter: Int32Array;
  readonly tickMs: number;
  readonly identity: LinkIdentity;
}

export type WorkerMessage = LivenessOrder | LinkIdentity;

const HEAP_LIMITS = { maxYoungGenerationSizeMb: 1, maxOldGenerationSizeMb: 32 };

export class WorkerLiveness extends MainThreadTicks implements LivenessThread {
  readonly #worker: Worker;

  /** `failed` is called if the thread crashes. */
  constructor(tickMs: number, identity: LinkIdentity, failed: (error: Error) => void) {
    super();
    const workerData: WorkerData = { words: this.words, diskCallCounter, tickMs, identity };
    const program = packagePath('dist/platform/liveness-worker.cjs');
    this.#worker = new Worker(program, { workerData, execArgv: [], resourceLimits: HEAP_LIMITS });
    this.#worker.on('error', failed);
    this.#worker.unref();
  }

  order(order: LivenessOrder): void {
    this.#worker.postMessage(order);
  }

  /** New connections use this identity. */
  identify(identity: LinkIdentity): void {
    this.#worker.postMessage(identity);
  }

  async stop(): Promise<void> {
    await this.#worker.terminate();
  }
}
