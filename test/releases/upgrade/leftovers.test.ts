// States that only a released version could leave behind in its data.

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { afterAll, expect, it, onTestFinished } from 'vitest';
import { keySlot } from '../../../src/base/protocol/key-slot.js';
import { JobQueue, RedisJobStore } from '../../../src/client/jobs/jobs.js';
import { type Daemon, startAlone } from '../../harness/daemon.js';
import { ask } from '../../harness/resp-client.js';
import { addressOf } from '../../harness/shards.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';
import { at } from '../../integration/cli/run-cli.js';
import { unpackFixture } from './fixtures.js';

const directory = temporaryDirectory();
afterAll(() => rmSync(directory, { recursive: true }));

async function start(dataDir: string): Promise<Daemon> {
  const node = await startAlone(dataDir);
  onTestFinished(async () => void (await node.kill()));
  return node;
}

/** Starts two shards on new ports, and tells the first where the second is. */
async function startShards(parent: string, names: [string, string]): Promise<[Daemon, Daemon]> {
  const [first, second] = await Promise.all([
    start(join(parent, names[0])),
    start(join(parent, names[1])),
  ]);
  await waitForReply(first, `CLUSTER MEET ${addressOf(second).replace(':', ' ')}`, /^OK$/);
  return [first, second];
}

function waitForReply({ port }: Daemon, command: string, expected: RegExp): Promise<unknown> {
  return eventually(`${expected} for ${command}`, async () =>
    expected.test(await ask(port, command)),
  );
}

// The target never learned that the source had given it the slot of `key`, and then slot 7.
it('doctor finds a slot that 0.3.0 left without an owner, and its advice works', async () => {
  const data = unpackFixture('0.3.0', 'unowned-slot', directory);
  const [source, target] = await startShards(data, ['source', 'target']);
  const finding = `slots ${keySlot('key')} have no owner`;
  await eventually(finding, async () => (await at(source, 'status')).out.includes(finding));

  const doctor = await at(source, 'doctor');
  expect(doctor.code).toBe(1);
  const advice = /Run "helios-cli (.*?)"/.exec(doctor.out.replace(/\s+/g, ' '))![1]!;
  expect((await at(target, ...advice.split(' '))).error).toBe('');
  expect(await ask(target.port, 'SET key value')).toBe('OK');
  expect((await at(source, 'status')).out).not.toContain(finding);
});

it('shards of 0.3.0 replace the secret that they stored as clear text', async () => {
  const data = unpackFixture('0.3.0', 'more', directory);
  for (const shard of await startShards(data, ['first', 'second'])) {
    await waitForReply(shard, 'GROUPS STATUS', /^secret=sealed/);
  }
});

function openQueue({ port }: Daemon, name: string): JobQueue {
  const redis = new Redis({ port, protocol: 2 });
  const queue = new JobQueue(new RedisJobStore(redis), name);
  onTestFinished(() => {
    queue.close();
    redis.disconnect();
  });
  return queue;
}

// The job `parent` with the child `old` was cancelled.
it("the child of a parent that 0.6.0 cancelled does not start the parent's successor", async () => {
  const queue = openQueue(await start(unpackFixture('0.6.0', 'flows', directory)), 'q');
  await queue.enqueue({ id: 'parent', payload: 1, children: [{ payload: 2, held: true }] });
  const leased = await queue.lease({ max: 10 });
  expect(leased.map(({ id }) => id)).toEqual(['old']);
  await queue.ack(leased[0]!);
  expect(await queue.lease({ max: 10 })).toEqual([]);
});
