// Replays released logs whose results depend on details of `apply`. After the snapshot, scripts
// append random and first elements of collections to the list `choices`, a consumer reads three
// events of a change feed, and `maxmemory` refuses part of the new sessions.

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

it.each([
  {
    release: '0.5.0',
    sessions: 2713,
    choices: '5808cdc208987aeb43ad91edeed2005af880fa5d7e07f38e58d12e1621ce1727',
    events: '2219a6df3ef058397327ed786bf28f36b949c81f6cffcad4bdb36371f4b9de17',
  },
  {
    release: '0.6.0',
    sessions: 12066,
    choices: '0151a7b0b7417bc4095d60f0eed225415499bddd30e84ef5a6e1fea3419e611f',
    events: '78d04cc6b6c6a0e04640515fa038759f6643b57ffe67cd945437ca482439c50c',
  },
  {
    release: '0.7.0',
    sessions: 12066,
    choices: '94191ecf9dd49fadf3c223aa81582d277828553af3926edb299b8a8a06749ad3',
    events: 'c4260875358b5d58337fe0762e980867b10c9e1f4465a332074a7ae5073bcd38',
  },
  {
    release: '0.8.0',
    sessions: 12066,
    choices: '0a21b8d6418d2e16aa732b23a49783379fc09519c461318db8bb5cf1ffaba575',
    events: 'de40e78c35d0db247bd1ac222a7ba83c6148bd3d3587a2866540ea5694f4c60c',
  },
  {
    release: '0.9.0',
    sessions: 12066,
    choices: '631df9088fbabdba35028e734def393945db933976c1bd7c4caf89bfa99408e6',
    events: 'c35c75db861d8db940995f40aa69ef511b35163e4c05a441c5e3d345f505e7aa',
  },
  {
    release: '0.10.0',
    sessions: 12066,
    choices: 'b921a36cfa7c5663675cfc582b7704724fa291b2d022800e610dd8e5ef758e13',
    events: '1bcdc769e6219c0a550bd314ce32940d63731b5d725e03cf1cad58df67bda107',
  },
])('a replay of a $release log makes the same choices and refuses the same writes', async (log) => {
  const directory = temporaryDirectory();
  const archive = join(REPOSITORY, `test/releases/fixtures/${log.release}-replay.tgz`);
  execFileSync('tar', ['-xzf', archive, '-C', directory]);
  const node = await startAlone(join(directory, 'replay'));
  const redis = new Redis({ port: node.port, protocol: 2 });
  onTestFinished(async () => {
    redis.disconnect();
    await node.kill();
    rmSync(directory, { recursive: true });
  });
  expect(await redis.keys('session:*')).toHaveLength(log.sessions);
  expect(checksumOf(await redis.lrange('choices', 0, -1))).toBe(log.choices);
  expect(checksumOf((await redis.xrange('events', '-', '+')).flat(2))).toBe(log.events);
  expect((await redis.xpending('events', 'readers')).at(-1)).toEqual([['ann', '3']]);
});
