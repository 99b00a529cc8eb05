// Checks histories in a separate thread, so that this does not disturb the timing of the next
// epoch.

import { fileURLToPath } from 'node:url';
import { isMainThread, parentPort, Worker, workerData } from 'node:worker_threads';
import { type CheckResult, checkHistory, type History } from './check/verdict.js';

export function checkInThread(history: History): Promise<CheckResult> {
  return new Promise((resolve, reject) => {
    const worker = new Worker(fileURLToPath(import.meta.url), { workerData: history });
    worker.once('message', resolve);
    worker.once('error', reject);
  });
}

if (!isMainThread) parentPort!.postMessage(checkHistory(workerData as History));
