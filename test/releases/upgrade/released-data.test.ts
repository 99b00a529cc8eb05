// Checks that data directories written by released versions load without loss. `npm run tool --
// record` generates them.

import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { afterAll, describe, expect, it, onTestFinished } from 'vitest';
import { startSink } from '../../e2e/smtp/next-hop.js';
import { startNode } from '../../e2e/smtp/node.js';
import { allocateNodes, Cluster } from '../../harness/cluster.js';
import { startAlone } from '../../harness/daemon.js';
import { RELEASES } from '../../harness/releases.js';
import { REPOSITORY } from '../../harness/repository.js';
import { ask } from '../../harness/resp-client.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';
import { cli } from '../../integration/cli/run-cli.js';
import { fixturePath, unpackFixture } from './fixtures.js';
import { expectQueuesKept, keyRulesAt } from './own-prefix.js';
import { createMember } from './released-nodes.js';
import { hasScript, readSampleData } from './stored-data.js';

interface ExpectedContents {
  readonly one: string[];
  readonly three: string[];
}

const directory = temporaryDirectory();
afterAll(() => rmSync(directory, { recursive: true }));

async function contentsAt(port: number): Promise<string[]> {
  const redis = new Redis({ port, protocol: 2 });
  expect(await hasScript(redis)).toBe(true);
  const lines = await readSampleData(redis);
  redis.disconnect();
  return lines;
}

describe.each(RELEASES)('data of version %s', (release) => {
  const file = fixturePath(`${release}.json`);
  const expected = JSON.parse(readFileSync(file, 'utf8')) as ExpectedContents;

  it('loads on a single node, and its mail is delivered once', async () => {
    const node = await startAlone(unpackFixture(release, 'one', directory));
    expect(await contentsAt(node.port)).toEqual(expected.one);
    const sink = await startSink();
    const storeUrl = `valkey://127.0.0.1:${node.port}`;
    const mail = await startNode({ id: 'mx-2', storeUrl, nextHopPort: sink.port });
    await sink.until(() => sink.received.length === 3);
    await mail.stop();
    await sink.close();
    expect(sink.received.flatMap(({ to }) => to).sort()).toEqual(
      [1, 2, 3].map((n) => `bob${n}@example.net`),
    );
    await node.end('SIGTERM');
    expect(node.errorLines).toEqual([]);
  });

  it('loads on a three-node cluster that was killed', async () => {
    const data = unpackFixture(release, 'three', directory);
    const places = await allocateNodes(data, 3);
    // In 0.1.0, operators set the memory limit on each node. Members from 0.13.0 on have a record
    // of their configuration, and take the limit for an edit.
    const limit = '-maxmemory=500mb';
    const members = places.map((place) => createMember(REPOSITORY, place, places, limit));
    const cluster = new Cluster(data, members);
    await cluster.startAll();
    await cluster.ready();
    for (const port of cluster.ports) {
      expect(await contentsAt(port)).toEqual(expected.three);
      await eventually('the memory limit applies', async () => {
        return (await ask(port, 'CONFIG GET maxmemory')) === 'maxmemory,524288000';
      });
    }
    expect(new Set(await cluster.digests()).size).toBe(1);
    await cluster.stop();
  });

  it('can be restored, and its mail queue is never evicted', async () => {
    const target = join(directory, `restored-${release}`);
    const restore = [
      'restore',
      '--from',
      unpackFixture(release, 'one', directory),
      '--data-dir',
      target,
    ];
    const { code, out } = await cli(restore);
    expect([code, out]).toEqual([0, expect.stringContaining('keys')]);
    const node = await startAlone(target);
    expect(await contentsAt(node.port)).toEqual(expected.one);
    await expectQueuesKept(node.port, ['mail:{q}:']);
    await node.kill();
  });
});

// The libraries of 0.12.0 declared nothing. The fixture has their job queue under the prefix
// `own:`, and a key of an application.
it.each(['opened', 'restored'])('a queue of 0.12.0 gets a key rule when it is %s', async (way) => {
  const data = unpackFixture('0.12.0', 'own-prefix', directory);
  const dataDir = way === 'opened' ? data : `${data}-restored`;
  if (way === 'restored') await cli(['restore', '--from', data, '--data-dir', dataDir]);
  const node = await startAlone(dataDir);
  onTestFinished(async () => void (await node.kill()));
  await eventually('the queue and its list have rules', async () => {
    const declared = (await keyRulesAt(node.port)).filter(({ source }) => source === 'declared');
    const rules = declared.map(({ kind, name }) => `${kind} ${name}`).sort();
    return rules.join() === 'queue own:{work}:,queue-key own:queues';
  });
});

// The segment ends in a torn record, as after a power cut. The ring has wrapped, and holds the last
// 150 increments, a value of several blocks, a transaction and a write to database 3.
it('keeps the commits that only the ring of 0.9.0 holds, in two starts and a restore', async () => {
  const data = unpackFixture('0.9.0', 'ring', directory);
  const restored = `${data}-restored`;
  expect(await cli(['restore', '--from', data, '--data-dir', restored])).toMatchObject({ code: 0 });
  const numbers = Array.from({ length: 5000 }, (_, at) => `${at + 1}\n`).join('');
  for (const dataDir of [data, data, restored]) {
    const node = await startAlone(dataDir);
    const redis = new Redis({ port: node.port, protocol: 2 });
    expect(await redis.mget('count', 'deleted', 'several-blocks')).toEqual(['550', null, numbers]);
    expect(await redis.lrange('places', 0, -1)).toEqual(['in-snapshot', 'in-log', 'in-ring']);
    await redis.select(3);
    expect(await redis.pexpiretime('last')).toBe(Date.UTC(2100, 0));
    redis.disconnect();
    await node.kill();
    expect(node.errorLines).toEqual([]);
  }
});

it('loads the latest users from 0.2.0 data, even without a leader', async () => {
  const data = unpackFixture('0.2.0', 'three', directory);
  const places = await allocateNodes(data, 3);
  const member = createMember(REPOSITORY, places[0]!, places, '-write-timeout=500ms');
  member.launch();
  await member.prints('Listening');
  expect(await ask(member.port, 'AUTH reader changed')).toBe('OK');
  for (const wrong of ['reader secret', 'gone secret']) {
    // The node needs the leader's current state before it rejects a login.
    expect(await ask(member.port, `AUTH ${wrong}`)).toMatch(/^CLUSTERDOWN/);
  }
  await member.kill();
});
