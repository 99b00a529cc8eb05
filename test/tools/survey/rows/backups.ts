// Rows that copy a whole store: backups, restores, imports and slot migrations.

import { strict as assert } from 'node:assert';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { startAlone } from '../../../harness/daemon.js';
import { HAS_REDIS, RedisServer } from '../../../harness/redis-server.js';
import { ask } from '../../../harness/resp-client.js';
import { cli, countOf, onePage } from '../common-rows.js';
import { dataSet, type Row } from '../row.js';
import { Site } from '../site.js';
import { writeKeys } from './keys.js';

async function assertAllKeys({ redis, size }: Site): Promise<void> {
  assert.equal((await redis.keys('app:*')).length, size);
}

const backups = dataSet({
  unit: 'keys',
  size: 1000,
  async prepare(site) {
    await writeKeys(site);
    await site.cli(['backup', '--to', join(site.directory, 'old')]);
  },
  rows: [
    cli('backup create --to DIR/new', /new/),
    cli('backup list --from DIR/old', /\d/, onePage),
    cli('backup verify --from DIR/old', countOf(' keys')),
    {
      interface: 'CLI',
      feature: 'log app:7:name --from a data directory',
      async call(site) {
        const output = await site.cli(['log', 'app:7:name', '--from', site.server.dataDir]);
        assert.match(output, /mset/i);
      },
    },
    cli('restore --from DIR/old --data-dir DIR/restored', countOf(' keys')),
    cli('restore --from DIR/old --match app:* --replace', countOf(' keys')),
  ],
});

function importRow(flag: string): Row<RedisServer> {
  return {
    interface: 'CLI',
    feature: `import ${flag}`,
    before: ({ redis }) => redis.flushall(),
    async call(site, source) {
      await site.cli(['import', '--from', `redis://127.0.0.1:${source.port}`, flag]);
      return () => assertAllKeys(site);
    },
  };
}

const imports = dataSet({
  unit: 'keys',
  size: 1000,
  async prepare(site) {
    const directory = join(site.directory, 'source');
    mkdirSync(directory);
    const source = await RedisServer.start(directory, '--repl-diskless-sync-delay', '0');
    const sourceSite = new Site(source, null, site.size);
    site.defer(() => source.kill());
    await writeKeys(sourceSite).finally(() => sourceSite.close());
    return source;
  },
  rows: [importRow('--scan'), importRow('--cut-over')],
});

const shards = dataSet({
  unit: 'keys',
  size: 1000,
  async prepare(site) {
    await writeKeys(site);
    const node = await startAlone(join(site.directory, 'shard'));
    site.defer(() => node.kill());
    return node.port;
  },
  rows: [
    {
      interface: 'CLI',
      feature: 'shards add, rebalance, drain and remove',
      async call(site, newShardPort) {
        await site.cli(['shards', 'add', `127.0.0.1:${newShardPort}`, '--allow-cross-slot']);
        await site.cli(['shards', 'rebalance']);
        assert.ok(Number(await ask(newShardPort, 'DBSIZE')) > site.size / 3);
        await site.cli(['shards', 'drain', `127.0.0.1:${newShardPort}`]);
        await site.cli(['shards', 'remove', `127.0.0.1:${newShardPort}`]);
        return () => assertAllKeys(site);
      },
    },
  ],
});

export const BACKUPS = [backups, ...(HAS_REDIS ? [imports] : []), shards];
