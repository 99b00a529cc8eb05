// Opens the functions, jobs, mail, shards and backups that make-more-data.ts wrote with releases.

import { execFileSync } from 'node:child_process';
import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { keySlot } from '../../../src/base/protocol/key-slot.js';
import { JobQueue, RedisJobStore } from '../../../src/client/jobs/jobs.js';
import { largeMessage } from '../../e2e/smtp/client.js';
import { startSink } from '../../e2e/smtp/next-hop.js';
import { startNode } from '../../e2e/smtp/node.js';
import { type Daemon, startAlone } from '../../harness/daemon.js';
import { RELEASES, supportsShards } from '../../harness/releases.js';
import { REPOSITORY } from '../../harness/repository.js';
import { ask } from '../../harness/resp-client.js';
import { sampleOf } from '../../harness/scale.js';
import { valuesAt } from '../../harness/shards.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { at, cli } from '../../integration/cli/run-cli.js';
import { unpackFixture } from './fixtures.js';
import { expectQueuesKept } from './own-prefix.js';
import { EXPIRES_AT, LARGE_MESSAGE_BYTES, SHARDED_KEYS } from './stored-work.js';

const directory = temporaryDirectory();
const releases = sampleOf(RELEASES.filter(supportsShards));
const pathOf = (release: string, name: string): string => join(directory, release, 'more', name);

beforeAll(async () => {
  for (const release of releases) {
    const archive = join(REPOSITORY, `test/releases/fixtures/${release}-more.tgz`);
    mkdirSync(join(directory, release));
    execFileSync('tar', ['-xzf', archive, '-C', join(directory, release)]);
    const target = pathOf(release, 'restored backup');
    const restore = ['restore', '--from', pathOf(release, 'backup'), '--data-dir', target];
    expect(await cli(restore)).toMatchObject({ code: 0 });
  }
});
afterAll(() => rmSync(directory, { recursive: true }));

const directories = releases.flatMap((release) =>
  ['node', 'restored backup'].map((name) => [name, release] as const),
);

describe.each(directories)('a %s of %s', (name, release) => {
  let node: Daemon;
  let redis: Redis;
  beforeAll(async () => {
    node = await startAlone(pathOf(release, name));
    redis = new Redis({ port: node.port, protocol: 2 });
  });
  afterAll(async () => {
    redis.disconnect();
    await node.kill();
    expect(node.errorLines).toEqual([]);
  });

  it.each(['snapshot', 'log'])('loads the functions and values from its %s', async (part) => {
    expect(await redis.call('FCALL', part, 0)).toBe(`from ${part}`);
    const fields = ['FIELDS', 2, 'permanent', 'expiring'];
    expect(await redis.call('HPEXPIRETIME', `${part}:hash`, ...fields)).toEqual([-1, EXPIRES_AT]);
    expect(await redis.pfcount(`${part}:visitors`)).toBe(3);
    const near = `GEOSEARCH ${part}:cities FROMLONLAT 10.75 59.91 BYRADIUS 1 m`;
    expect(await ask(node.port, near)).toBe('Oslo');
  });

  it('has jobs in every state, and they can be completed', async () => {
    const store = new RedisJobStore(redis);
    const queue = new JobQueue(store, 'work');
    onTestFinished(() => queue.close());
    // Leases and delays expire as the fixture ages, so the state of those jobs is not checked.
    const expected = {
      dead: { place: 'dead', reason: 'permanent failure' },
      retried: { tries: 1, reason: 'temporary failure' },
      leased: {},
      delayed: { tries: 0 },
      held: { place: 'held' },
      parent: { children: 1 },
      child: { place: 'ready' },
      ready: { place: 'ready', headers: { trace: '1' }, group: 'tenant' },
    };
    for (const [id, fields] of Object.entries(expected)) {
      expect(await queue.admin.get(id)).toMatchObject({ payload: id, ...fields });
    }
    expect(await queue.result('done')).toBe(42);
    expect(await queue.enqueue({ payload: 0, idempotencyKey: 'only-once' })).toBe('ready');
    expect(await new JobQueue(store, 'reports').slots.all()).toMatchObject([{ name: 'yearly' }]);

    for (const job of await queue.lease({ max: 10 })) await queue.ack(job, `${job.id} is done`);
    const parent = (await queue.lease({ max: 10 })).find(({ id }) => id === 'parent')!;
    expect(await queue.childResults(parent)).toEqual(['child is done']);
  });

  it('delivers queued mail, and delivers held mail after its release', async () => {
    const sink = await startSink();
    const storeUrl = `valkey://127.0.0.1:${node.port}`;
    const mail = await startNode({ id: 'mx-2', storeUrl, nextHopPort: sink.port });
    onTestFinished(() => mail.stop().then(() => sink.close()));
    await sink.until(() => sink.received.length > 0);
    const [, body] = largeMessage(LARGE_MESSAGE_BYTES).split('\r\n\r\n');
    expect(sink.received[0]!.text.endsWith(`\r\n\r\n${body}`)).toBe(true);
    expect((await at(node, 'queue', '--state', 'hold')).out).toContain('held@example.net');
    await at(node, 'queue', 'release', '--all');
    await sink.until(() => sink.received.length > 1);
    expect(sink.received.flatMap(({ to }) => to)).toEqual([
      'large@example.net',
      'held@example.net',
    ]);
  });
});

// The layout of a queue has only been extended, so the oldest and the newest stand for the others.
const layouts = [RELEASES.find(supportsShards)!, RELEASES.at(-1)!];

it.each(layouts)('the jobs, schedules and mail of %s are never evicted', async (release) => {
  const data = join(unpackFixture(release, 'more', directory), 'node');
  const node = await startAlone(data);
  onTestFinished(async () => void (await node.kill()));
  const queues = ['jobs:{work}:', 'jobs:{reports}:', 'mail:{q}:', 'mail:{bodies}:'];
  await expectQueuesKept(node.port, queues);
});

it.each(releases)('the shards of %s keep their slots, keys and users', async (release) => {
  const shards = await Promise.all(
    ['first', 'second'].map((name) => startAlone(pathOf(release, name))),
  );
  onTestFinished(async () => void (await Promise.all(shards.map((shard) => shard.kill()))));
  for (const key of SHARDED_KEYS) {
    const expected = keySlot(key) < 8192 ? [key, 'MOVED'] : ['MOVED', key];
    expect(await valuesAt(shards, key)).toEqual(expected);
  }
  for (const { port } of shards) expect(await ask(port, 'AUTH reader secret')).toBe('OK');
});
