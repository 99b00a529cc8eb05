// A client that repeats a command during a benchmark and records its maximum latency. It runs in
// its own thread, so that only the server can delay it.

import { once } from 'node:events';
import { isMainThread, parentPort, Worker, workerData } from 'node:worker_threads';
import { type Command, RespClient } from '../../harness/resp-client.js';
import { sleep } from '../../harness/waiting.js';

const REPLY_MS_MAX = 120_000;

interface ProbeOptions {
  readonly port: number;
  readonly command: Command;
  readonly pauseMs: number;
}

export class LatencyProbe {
  readonly #worker: Worker;

  constructor(port: number, command: Command = ['SET', 'other client', 'x'], pauseMs = 1) {
    const options: ProbeOptions = { port, command, pauseMs };
    this.#worker = new Worker(new URL(import.meta.url), { workerData: options });
  }

  /** Maximum latency in ms since the last call, including any pending command. */
  async longestWait(): Promise<number> {
    this.#worker.postMessage(null);
    const [longest] = (await once(this.#worker, 'message')) as [number];
    return longest;
  }

  async stop(): Promise<void> {
    await this.#worker.terminate();
  }
}

async function repeat({ port, command, pauseMs }: ProbeOptions): Promise<void> {
  const client = await RespClient.connect('127.0.0.1', port, REPLY_MS_MAX);
  let longest = 0;
  let asked = false;
  parentPort!.on('message', () => {
    asked = true;
  });
  for (;;) {
    const begun = performance.now();
    await client.call(command);
    longest = Math.max(longest, performance.now() - begun);
    if (asked) {
      parentPort!.postMessage(longest);
      longest = 0;
      asked = false;
    }
    await sleep(pauseMs);
  }
}

if (!isMainThread) await repeat(workerData as ProbeOptions);
