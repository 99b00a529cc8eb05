// Replays the logs that replay-data.ts wrote with each release.

import { readFileSync, rmSync } from 'node:fs';
import { Redis } from 'ioredis';
import { expect, it, onTestFinished } from 'vitest';
import { startAlone } from '../../harness/daemon.js';
import { RELEASES } from '../../harness/releases.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { fixturePath, unpackFixture } from './fixtures.js';
import { hasFeeds, summarizeReplayData } from './replay-data.js';

it.each(RELEASES)(
  'a replay of a %s log makes the same choices and refuses the same writes',
  async (release) => {
    const directory = temporaryDirectory();
    const node = await startAlone(unpackFixture(release, 'replay', directory));
    const redis = new Redis({ port: node.port, protocol: 2 });
    onTestFinished(async () => {
      redis.disconnect();
      await node.kill();
      rmSync(directory, { recursive: true });
    });
    const expected = JSON.parse(readFileSync(fixturePath(`${release}-replay.json`), 'utf8'));
    expect(await summarizeReplayData(redis, release)).toEqual(expected);
    if (hasFeeds(release)) {
      expect((await redis.xpending('events', 'readers')).at(-1)).toEqual([['ann', '3']]);
    }
  },
);
