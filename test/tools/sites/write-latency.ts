// Measures write latency at a fixed rate. A slow reply does not delay the next request.

import { RespClient } from '../../harness/resp-client.js';
import { sleep } from '../../harness/waiting.js';

const WARM_UP_SECONDS = 1;
const MEASURED_SECONDS = 3;

export async function medianWriteMs(port: number, perSecond: number): Promise<number> {
  const client = await RespClient.connect('127.0.0.1', port, 30_000);
  const latencies: Promise<number>[] = [];
  const begun = performance.now();
  while (latencies.length < (WARM_UP_SECONDS + MEASURED_SECONDS) * perSecond) {
    const now = performance.now();
    while (latencies.length < ((now - begun) / 1000) * perSecond) {
      latencies.push(client.call(['SET', 'latency', 'x']).then(() => performance.now() - now));
    }
    await sleep(1);
  }
  const measured = (await Promise.all(latencies)).slice(WARM_UP_SECONDS * perSecond);
  client.close();
  return measured.sort((a, b) => a - b)[Math.floor(measured.length / 2)]!;
}
