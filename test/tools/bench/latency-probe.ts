// A client that sends small writes during a benchmark and records its maximum latency. It runs in
// its own thread, so that only the server can delay it.

import { once } from 'node:events';
import { isMainThread, parentPort, Worker, workerData } from 'node:worker_threads';
import { RespClient } from '../../harness/resp-client.js';
import { sleep } from '../../harness/waiting.js';

const REPLY_MS_MAX = 120_000;

export class LatencyProbe {
  readonly #worker: Worker;

  constructor(port: number) {
    this.#worker = new Worker(new URL(import.meta.url), { workerData: port });
  }

  /** Maximum latency in ms since the last call, including any pending write. */
  async longestWait(): Promise<number> {
    this.#worker.postMessage(null);
    const [longest] = (await once(this.#worker, 'message')) as [number];
    return longest;
  }

  async stop(): Promise<void> {
    await this.#worker.terminate();
  }
}

async function write(port: number): Promise<void> {
  const client = await RespClient.connect('127.0.0.1', port, REPLY_MS_MAX);
  let longest = 0;
  let asked = false;
  parentPort!.on('message', () => {
    asked = true;
  });
  for (;;) {
    const begun = performance.now();
    await client.call(['SET', 'other client', 'x']);
    longest = Math.max(longest, performance.now() - begun);
    if (asked) {
      parentPort!.postMessage(longest);
      longest = 0;
      asked = false;
    }
    await sleep(1);
  }
}

if (!isMainThread) await write(workerData as number);
