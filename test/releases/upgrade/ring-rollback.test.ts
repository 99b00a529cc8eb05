// After a power cut, the previous release recovers large writes that only this version's ring has.

import { existsSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { expect, it, onTestFinished } from 'vitest';
import { featureLevelOf } from '../../../src/base/feature-levels.js';
import { incrName } from '../../../src/store/storage/manifest.js';
import { RING_NAME } from '../../../src/store/storage/ring/frame.js';
import { scanRing } from '../../../src/store/storage/ring/scan-ring.js';
import { startAlone } from '../../harness/daemon.js';
import { hasRelease, PREVIOUS_RELEASE, versionOptions } from '../../harness/releases.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';

const MB = 2 ** 20;

it.skipIf(!hasRelease(PREVIOUS_RELEASE))(
  `${PREVIOUS_RELEASE} recovers frames of 1 MB after a power cut`,
  async () => {
    const directory = temporaryDirectory();
    onTestFinished(() => rmSync(directory, { recursive: true }));
    const config = join(directory, 'atlasd.yaml');
    writeFileSync(config, `atlas: { max_feature_level: ${featureLevelOf(PREVIOUS_RELEASE)} }`);
    const node = await startAlone(join(directory, 'data'), [`-config=${config}`]);
    onTestFinished(async () => void (await node.kill()));
    const client = new Redis({ port: node.port, protocol: 2 }).on('error', () => {});
    onTestFinished(() => client.disconnect());
    const log = join(node.dataDir, 'appendonlydir');
    await eventually('the node has a ring', () => existsSync(join(log, RING_NAME)));

    const values: string[] = [];
    const ring = await eventually('the ring has a large frame', async () => {
      values.push(String(values.length).padEnd(MB, 'v'));
      await client.set(`key:${values.length}`, values.at(-1)!);
      const found = scanRing(readFileSync(join(log, RING_NAME)));
      if (typeof found === 'string' || values.length < 4) return false;
      return found.frames.some(({ bytes }) => bytes.length > MB) && found;
    });
    await node.kill();
    truncateSync(join(log, incrName(ring.segment)), ring.synced.size);

    writeFileSync(config, 'atlas: {}');
    await node.restartAs(versionOptions(PREVIOUS_RELEASE));
    for (const [at, value] of values.entries()) {
      expect((await client.get(`key:${at + 1}`)) === value, `key:${at + 1}`).toBe(true);
    }
  },
);
