// A process returns to its original memory usage after a large data set is deleted.

import { rmSync } from 'node:fs';
import { expect, it } from 'vitest';
import { startAlone } from '../../harness/daemon.js';
import { ask, infoAt, RespClient } from '../../harness/resp-client.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';

const MB = 2 ** 20;

it('gives memory back after large values and FLUSHALL', { timeout: 60_000 }, async () => {
  const directory = temporaryDirectory();
  // The slow log retains a prefix of each value.
  const flags = ['-slowlog-log-slower-than=0', '-slowlog-max-len=100000'];
  const server = await startAlone(`${directory}/data`, flags);
  const used = async (): Promise<number> =>
    Number((await infoAt(server.port, 'memory')).allocator_allocated);
  try {
    const before = await used();
    const client = await RespClient.connect('127.0.0.1', server.port, 30_000);
    const value = 'x'.repeat(2 * MB);
    for (let i = 0; i < 60; i++) await client.call(['SET', `key:${i}`, value]);
    client.close();
    expect(await used()).toBeGreaterThan(before + 100 * MB);
    await ask(server.port, 'FLUSHALL');
    await eventually('little is used', async () => (await used()) < before + 20 * MB);
  } finally {
    await server.kill();
    rmSync(directory, { recursive: true });
  }
});
