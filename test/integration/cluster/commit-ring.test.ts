// The commit ring in real processes: who reads it, who must not start without it, and copies of a
// directory in use. The simulator's profile `ring` and the power-cut drill test its recovery.

import {
  cpSync,
  existsSync,
  readFileSync,
  renameSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { beforeEach, expect, it, onTestFinished } from 'vitest';
import { summarizeData } from '../../../src/deploy/restore/data-summary.js';
import { PART_BYTES } from '../../../src/mail/queue/queue.js';
import { incrName } from '../../../src/store/storage/manifest.js';
import { RING_BYTES } from '../../../src/store/storage/ring/commit-ring.js';
import { decodeSector, RING_NAME, SECTOR_BYTES } from '../../../src/store/storage/ring/frame.js';
import { DETACHED_RING_WARNING } from '../../../src/store/storage/ring/log-view.js';
import { type RingContents, scanRing } from '../../../src/store/storage/ring/scan-ring.js';
import { type Daemon, startAlone } from '../../harness/daemon.js';
import { shell } from '../../harness/programs.js';
import { HAS_REDIS, RedisServer } from '../../harness/redis-server.js';
import { REPOSITORY } from '../../harness/repository.js';
import { ask } from '../../harness/resp-client.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';
import { cli } from '../cli/run-cli.js';

const VALUE = 'x'.repeat(40_000);
const WRITES_PER_WRAP = Math.ceil(RING_BYTES / VALUE.length);

let directory: string;
let log: string;
let ring: string;
let node: Daemon;
let count: number;

async function start(name: string): Promise<Daemon> {
  const started = await startAlone(join(directory, name));
  onTestFinished(async () => void (await started.kill()));
  return started;
}

async function writeUntilFramed(): Promise<void> {
  await eventually('a write is framed', async () => {
    count = Number(await ask(node.port, 'INCR n'));
    return existsSync(ring) && typeof scanRing(readFileSync(ring)) === 'object';
  });
}

async function writeAcrossWrap(): Promise<void> {
  const client = new Redis(node.port);
  for (let i = 0; i < WRITES_PER_WRAP; i++, count++) {
    await client.multi().set('value', VALUE).incr('n').exec();
  }
  client.disconnect();
}

function largestFrameBytes(): number {
  const bytes = readFileSync(ring);
  const length = bytes.length / SECTOR_BYTES;
  return Math.max(...Array.from({ length }, (_, at) => decodeSector(bytes, at)?.length ?? 0));
}

/** Leaves only the synced part of the segment. */
async function cutPower(): Promise<void> {
  await node.kill();
  const { segment, synced } = scanRing(readFileSync(ring)) as RingContents;
  truncateSync(join(log, incrName(segment)), synced.size);
}

async function restore(from: string): Promise<{ output: string; count: number }> {
  const output = await shell(
    `${REPOSITORY}/bin/helios-cli restore --from ${from} --data-dir ${directory}/restored 2>&1`,
  );
  return { output, count: Number(await ask((await start('restored')).port, 'GET n')) };
}

beforeEach(async () => {
  directory = temporaryDirectory();
  onTestFinished(() => rmSync(directory, { recursive: true }));
  node = await start('data');
  log = join(node.dataDir, 'appendonlydir');
  ring = join(log, RING_NAME);
  await writeUntilFramed();
});

it('writes the part of a mail body twice, but not a large batch of smaller values', async () => {
  const client = new Redis(node.port);
  onTestFinished(() => client.disconnect());
  const batch = Array.from({ length: 30 }, () => 'v'.repeat(10_000));
  await client.rpush('batch', ...batch);
  expect(largestFrameBytes()).toBeLessThanOrEqual(64 * 1024);
  await client.rpush('mixed', ...batch, 'v'.repeat(PART_BYTES));
  expect(largestFrameBytes()).toBeGreaterThan(300_000 + PART_BYTES);
});

it('restore and deploy see the writes that only the ring has', async () => {
  await writeAcrossWrap();
  const paths = { data: node.dataDir, raft: join(node.dataDir, 'raft') };
  const summary = await summarizeData(paths);
  await cutPower();
  expect(await summarizeData(paths)).toEqual(summary);
  expect(await restore(node.dataDir)).toMatchObject({ count });
});

it.each(['data', 'data/appendonlydir/.'])('restore from %s refuses a lost ring', async (from) => {
  await cutPower();
  rmSync(ring);
  const args = ['restore', '--from', `${directory}/${from}`, '--data-dir', `${directory}/refused`];
  expect(await cli(args)).toMatchObject({ code: 1, error: expect.stringContaining('is missing') });
  expect((await restore(`${directory}/${from} --accept-older`)).output).toContain('is missing');
});

it('restore does not miss the ring after a clean shutdown', async () => {
  await node.end('SIGTERM');
  const output = expect.not.stringContaining(DETACHED_RING_WARNING);
  expect(await restore(node.dataDir)).toEqual({ output, count });
});

it('a damaged frame is reported, and the advice keeps the earlier writes', async () => {
  await cutPower();
  const bytes = readFileSync(ring);
  bytes[100]! ^= 1;
  writeFileSync(ring, bytes);
  node.launch();
  await expect(node.prints('Entering leader state')).rejects.toThrow(/ring is damaged.*delete/);
  rmSync(ring);
  expect((await restore(`${log} --accept-older`)).count).toBeLessThan(count);
});

it('a single node does not start without its ring after a power cut', async () => {
  await cutPower();
  renameSync(ring, `${directory}/ring`);
  node.launch();
  const advice = `restore --from ${log} --data-dir NEW --accept-older`;
  await expect(node.prints('Entering leader state')).rejects.toThrow(advice);
  renameSync(`${directory}/ring`, ring);
  await node.start();
  expect(await ask(node.port, 'GET n')).toBe(String(count));
});

it('a copy whose ring has wrapped meanwhile gives its segments, with a warning', async () => {
  const copy = join(directory, 'copy');
  const copiedCount = count;
  cpSync(log, copy, { recursive: true });
  await writeAcrossWrap();
  cpSync(ring, join(copy, RING_NAME));
  const output = expect.stringContaining(DETACHED_RING_WARNING);
  expect(await restore(copy)).toEqual({ output, count: copiedCount });

  await node.end('SIGTERM');
  rmSync(log, { recursive: true });
  cpSync(copy, log, { recursive: true });
  await node.start();
  expect(await ask(node.port, 'GET n')).toBe(String(copiedCount));
  expect(node.output).toEqual(output);
});

it("the manual's recipe copies a directory under load", async () => {
  await shell(`cp -rl ${log} ${directory}/links`);
  await writeAcrossWrap();
  const acknowledged = count;
  await Promise.all([shell(`cp -r ${directory}/links ${directory}/copy`), writeAcrossWrap()]);
  expect((await restore(`${directory}/copy`)).count).toBeGreaterThanOrEqual(acknowledged);
});

it('a deleted ring is replaced', async () => {
  rmSync(ring);
  await writeUntilFramed();
  await cutPower();
  await node.start();
  expect(await ask(node.port, 'GET n')).toBe(String(count));
});

it('a frame counts for WAITAOF', async () => {
  const client = new Redis(node.port);
  onTestFinished(() => client.disconnect());
  await client.incr('n');
  expect(await client.call('WAITAOF', 1, 0, 1000)).toEqual([1, 0]);
});

it.skipIf(!HAS_REDIS).each(['SIGTERM', 'SIGKILL'] as const)(
  'Redis reads the files after %s',
  async (signal) => {
    await node.end(signal);
    expect(existsSync(ring)).toBe(signal === 'SIGKILL');
    const redis = await RedisServer.start(node.dataDir, '--appendonly', 'yes');
    onTestFinished(async () => void (await redis.kill()));
    expect(await redis.client.get('n')).toBe(String(count));
  },
);
