// Replays a log of 0.5.0 whose results depend on details of `apply`. After its snapshot, scripts
// append random and first elements of collections to the list `choices`, a consumer reads three
// events of a change feed, and `maxmemory` refuses part of 5,000 new sessions.

import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { expect, it, onTestFinished } from 'vitest';
import { startAlone } from '../../harness/daemon.js';
import { REPOSITORY } from '../../harness/repository.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';

/** The same as `redis-cli ... | sha256sum`. */
function checksumOf(lines: readonly string[]): string {
  return createHash('sha256')
    .update(`${lines.join('\n')}\n`)
    .digest('hex');
}

it('a replay of a 0.5.0 log makes the same choices and refuses the same writes', async () => {
  const directory = temporaryDirectory();
  const archive = join(REPOSITORY, 'test/releases/fixtures/0.5.0-replay.tgz');
  execFileSync('tar', ['-xzf', archive, '-C', directory]);
  const node = await startAlone(join(directory, 'replay'));
  const redis = new Redis({ port: node.port, protocol: 2 });
  onTestFinished(async () => {
    redis.disconnect();
    await node.kill();
    rmSync(directory, { recursive: true });
  });
  expect(await redis.keys('session:*')).toHaveLength(2713);
  expect(checksumOf(await redis.lrange('choices', 0, -1))).toBe(
    '5808cdc208987aeb43ad91edeed2005af880fa5d7e07f38e58d12e1621ce1727',
  );
  expect(checksumOf((await redis.xrange('events', '-', '+')).flat(2))).toBe(
    '2219a6df3ef058397327ed786bf28f36b949c81f6cffcad4bdb36371f4b9de17',
  );
  expect((await redis.xpending('events', 'readers')).at(-1)).toEqual([['ann', '3']]);
});
