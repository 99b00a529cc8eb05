// Eviction keeps up with pipelined writes to all members of a cache at maxmemory.

import { afterEach, expect, it } from 'vitest';
import { parseInfo } from '../../../src/base/protocol/info-reply.js';
import { Cluster } from '../../harness/cluster.js';
import { RespClient } from '../../harness/resp-client.js';
import { eventually } from '../../harness/waiting.js';

const MIB = 2 ** 20;
const CLIENTS = 4;
const WRITES = 4000;
const VALUE = 'x'.repeat(500);

let cluster: Cluster;
afterEach(() => cluster?.stop());

it('a pipelined load above maxmemory gets no error, and all members evict the same keys', async () => {
  cluster = await Cluster.start(3, [`-maxmemory=${4 * MIB}`, '-maxmemory-policy=allkeys-lru']);
  const connect = (port: number): Promise<RespClient> =>
    RespClient.connect('127.0.0.1', port, 30_000);
  let peakBytes = 0;
  const datasetBytes = async (client: RespClient): Promise<number> => {
    const bytes = Number(parseInfo(String(await client.call(['INFO']))).used_memory_dataset);
    peakBytes = Math.max(peakBytes, bytes);
    return bytes;
  };
  const load = async (port: number, name: string): Promise<void> => {
    const client = await connect(port);
    const replies: Promise<unknown>[] = [];
    for (let i = 0; i < WRITES; i++) {
      replies.push(client.call(['SET', `${name}:${i}`, VALUE]));
      if (i % 500 === 0) replies.push(datasetBytes(client));
    }
    await Promise.all(replies);
    client.close();
  };
  const { ports } = cluster;
  await Promise.all(
    Array.from({ length: CLIENTS }, (_, i) => load(ports[i % ports.length]!, `c${i}`)),
  );
  expect(peakBytes).toBeGreaterThan(4 * MIB);
  expect(peakBytes).toBeLessThan(10 * MIB);
  const [first, ...others] = await cluster.digests();
  expect(others).toEqual([first, first]);
  const client = await connect(ports[0]!);
  await eventually('data below the limit', async () => (await datasetBytes(client)) <= 4 * MIB);
  client.close();
});
