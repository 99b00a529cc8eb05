// Real members restart from a log that is longer than the tail that they keep in memory.

import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { silentLogger } from '../../../../../src/observe/logger.js';
import { restoreBackup } from '../../../../../src/store/offline/restore.js';
import { systemPlatform } from '../../../../../src/store/platform/platform.js';
import { allCommands } from '../../../../../src/store/server/commands/registry.js';
import { Cluster } from '../../../../harness/cluster.js';
import { ask } from '../../../../harness/resp-client.js';
import { eventually } from '../../../../harness/waiting.js';
import { strictClient } from '../../../cluster/load.js';

const WRITES = 80;
const PADDING = 'x'.repeat(2 ** 20);

let cluster: Cluster;

beforeAll(async () => {
  cluster = await Cluster.start(3, ['-snapshot-interval-cmds=0', '-snapshot-interval-time=0']);
  await cluster.ready();
  const client = strictClient((await cluster.leader()).port);
  for (let i = 1; i <= WRITES; i++) {
    await eventually('a write', () => client.mset('padding', PADDING, `key:${i}`, i));
  }
  client.disconnect();
  await cluster.digests();
  await cluster.killAll();
});

afterAll(() => cluster.stop());

it('a restore streams the log of a data directory', async () => {
  const { keys } = await restoreBackup({
    from: cluster.daemons[0]!.dataDir,
    dataDir: join(cluster.directory, 'restored'),
    platform: systemPlatform,
    nodeId: 'node-1',
    skipEntry: [],
    env: () => undefined,
    moment: null,
    commands: allCommands,
    logger: silentLogger,
  });
  expect(keys).toBe(WRITES + 1);
});

it('members stream their logs after all of them were killed', async () => {
  await cluster.startAll();
  await cluster.ready();
  for (const daemon of cluster.daemons) {
    await daemon.prints('Log replayed from disk');
    await eventually(
      'all keys are back',
      async () => Number(await ask(daemon.port, 'DBSIZE')) === WRITES + 1,
    );
  }
  expect(new Set(await cluster.digests()).size).toBe(1);
});
