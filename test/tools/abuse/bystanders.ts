// Well-behaved clients, one at each node, that send a small command every 50 ms, now and then on a
// new connection, and note how long they wait for the reply. They run in a thread of their own, so
// that the load of the other clients in this process does not count as waiting.

import { fileURLToPath } from 'node:url';
import { isMainThread, parentPort, Worker, workerData } from 'node:worker_threads';
import { RespClient } from '../../harness/resp-client.js';
import { sleep } from '../../harness/waiting.js';

const PAUSE_MS = 50;
/** Commands per connection. Reconnecting tests clients for which the node has no history. */
const COMMANDS_PER_CONNECTION = 5;
const REPLY_MS_MAX = 120_000;

/** What the client at one node has seen. */
export interface Observation {
  readonly port: number;
  replies: number;
  longestMs: number;
  /** Describes the slowest command, its time and its result. */
  longest: string;
  /** When the first command was answered, counted from the start, ms; null if none was. */
  firstMs: number | null;
  readonly errors: string[];
}

/** Runs `work` with a client at each port. */
export async function withBystanders(
  ports: readonly number[],
  work: () => Promise<void>,
): Promise<Observation[]> {
  const thread = new Worker(fileURLToPath(import.meta.url), { workerData: ports });
  const failed = new Promise<never>((_, reject) => thread.once('error', reject));
  const next = (): Promise<Observation[]> =>
    Promise.race([
      failed,
      new Promise<Observation[]>((resolve) => thread.once('message', resolve)),
    ]);
  await next();
  await work();
  const result = next();
  thread.postMessage('stop');
  return result;
}

let stopped = false;

async function runBystander(port: number): Promise<Observation> {
  const seen: Observation = {
    port,
    replies: 0,
    longestMs: 0,
    longest: '',
    firstMs: null,
    errors: [],
  };
  const start = performance.now();
  let client: RespClient | null = null;
  for (let n = 0; !stopped; n++) {
    const sent = performance.now();
    const name = n % 2 === 0 ? 'INCR' : 'GET';
    let end = 'answered';
    try {
      if (client === null || !client.usable || n % COMMANDS_PER_CONNECTION === 0) {
        client?.close();
        client = await RespClient.connect('127.0.0.1', port, REPLY_MS_MAX);
      }
      await client.call([name, `bystander:${port}`]);
      seen.replies++;
      seen.firstMs ??= performance.now() - start;
    } catch (error) {
      end = (error as Error).message;
      seen.errors.push(end);
    }
    if (performance.now() - sent > seen.longestMs) {
      seen.longestMs = performance.now() - sent;
      seen.longest = `${name} at ${Math.round(sent - start)} ms, ${end}`;
    }
    await sleep(PAUSE_MS);
  }
  client?.close();
  return seen;
}

if (!isMainThread) {
  const all = (workerData as readonly number[]).map(runBystander);
  parentPort!.once('message', () => {
    stopped = true;
  });
  parentPort!.postMessage([]);
  parentPort!.postMessage(await Promise.all(all));
}
