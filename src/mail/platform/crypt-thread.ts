// Verifies passwords against crypt(3) and Argon2 hashes on a worker thread (crypt-worker.ts). The
// libraries are synchronous and would stall every connection. The thread starts on first use.

import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import { concurrencyLimit } from '../../base/async/concurrency-limit.js';
import { packagePath } from '../../platform/process.js';

export type CryptScheme = 'bcrypt' | 'sha-crypt' | 'md5-crypt' | 'argon2';

export interface CryptRequest {
  readonly scheme: CryptScheme;
  readonly password: string;
  readonly hash: string;
}

const workerLock = concurrencyLimit(1);
let worker: Worker | null = null;

/** Rejects if the thread crashes; the next call starts a new one. */
export function verifyCrypt(request: CryptRequest): Promise<boolean> {
  return workerLock(async () => {
    // The path resolves from both src/platform and dist/platform.
    const program = packagePath('dist/platform/crypt-worker.cjs');
    worker ??= new Worker(program, { execArgv: [] });
    worker.ref();
    worker.postMessage(request);
    try {
      const [isMatch] = await once(worker, 'message');
      worker.unref();
      return isMatch === true;
    } catch (error) {
      worker = null;
      throw error;
    }
  });
}
