// On a full disk, writes that need space are refused with a definite error, everything else works,
// and writes work again once there is space. Runs real daemons on small file systems; skipped where
// none can be mounted (disk-faults.test.ts needs none).

import { rmSync } from 'node:fs';
import type { Redis } from 'ioredis';
import { afterEach, describe, expect, it } from 'vitest';
import { withRole } from '../../../src/base/protocol/script-role.js';
import { type Daemon, startAlone } from '../../harness/daemon.js';
import { ask } from '../../harness/resp-client.js';
import { eventually } from '../../harness/waiting.js';
import { at } from '../cli/run-cli.js';
import { replyOrError, strictClient } from '../cluster/load.js';
import { SmallDisk } from './small-disk.js';

const BIG = 'v'.repeat(100_000);
const clients: Redis[] = [];
const disks: SmallDisk[] = [];
const daemons: Daemon[] = [];

afterEach(async () => {
  for (const client of clients.splice(0)) client.disconnect();
  for (const daemon of daemons.splice(0)) {
    await daemon.kill();
    rmSync(daemon.logFile);
  }
  for (const disk of disks.splice(0)) disk.release();
});

function connect(port: number): Redis {
  const client = strictClient(port);
  clients.push(client);
  return client;
}

function smallDisk(megabytes: number): SmallDisk | null {
  const disk = SmallDisk.mount(megabytes);
  if (disk !== null) disks.push(disk);
  return disk;
}

/** Starts a daemon on the small disk, with its log elsewhere. */
async function start(disk: SmallDisk, flags: readonly string[]): Promise<Daemon> {
  const logFile = `${disk.directory}.log`;
  const daemon = await startAlone(`${disk.directory}/data`, flags, { logFile });
  daemons.push(daemon);
  return daemon;
}

/** Writes large values until one is refused. Returns the error and the number accepted. */
async function writeUntilRefused(client: Redis): Promise<{ accepted: number; refusal: string }> {
  for (let accepted = 0; accepted < 1000; accepted++) {
    const reply = await replyOrError(client.set(`big:${accepted}`, BIG));
    if (reply !== 'OK') return { accepted, refusal: reply };
  }
  throw new Error('no write was refused');
}

describe('a single node with a full disk', () => {
  it('serves a mail backlog that exceeds its memory after a restart', async ({ skip }) => {
    const disk = smallDisk(200) ?? skip();
    const daemon = await start(disk, ['-disk-capacity=60mb', '-memory-capacity=12mb']);
    const part = 'x'.repeat(2 ** 16);
    const client = connect(daemon.port);
    for (let i = 0; i < 400; i++) await client.set(`{bodies}:job:${i}:0`, part);
    disk.fill(20 * 2 ** 20);
    await daemon.restartAs({});
    await daemon.prints('Ready to accept connections');
    expect(await ask(daemon.port, 'SET a 1')).toMatch(/^MISCONF/);
    expect(await ask(daemon.port, 'GET {bodies}:job:0:0')).toBe(part);
    expect(await ask(daemon.port, 'DEL {bodies}:job:1:0')).toBe('1');
  });

  it('refuses writes that need space, allows reads, deletes and expiry, and recovers', async ({
    skip,
  }) => {
    const disk = smallDisk(60);
    if (disk === null) return skip('no small file system can be mounted');
    disk.fill(40_000_000);
    const daemon = await start(disk, [
      '-disk-free-min=16mb',
      '-disk-reserve=2mb',
      '-log-segment-size=2mb',
      '-snapshot-interval-cmds=0',
    ]);
    const client = connect(daemon.port);
    await client.set('history', 'to be');
    await client.save();
    expect(await client.info('persistence')).toMatch(/log_history_size:[1-9]/);
    await client.set('short', 'lived', 'PX', 1500);
    const { accepted, refusal } = await writeUntilRefused(client);
    expect(refusal).toMatch(/^MISCONF The disk is full.*not executed/);
    expect(accepted).toBeGreaterThan(50);
    expect(await client.get('big:0')).toBe(BIG);
    expect(await replyOrError(client.multi().set('a', '1').exec())).toMatch(/EXECABORT/);
    expect(await replyOrError(client.eval("return redis.call('set','a','1')", 0))).toMatch(
      /^MISCONF/,
    );
    // A consumer's script runs only on the keys of a queue.
    const consumer = withRole("redis.call('DEL', KEYS[1]) return 'ran'", 'drains');
    expect(await replyOrError(client.eval(consumer, 1, 'app:{a}:seq'))).toMatch(/^MISCONF/);
    expect(await client.eval(consumer, 1, 'helios:jobs:{a}:seq')).toBe('ran');
    expect(await client.multi().del('big:0').get('big:1').exec()).toEqual([
      [null, 1],
      [null, BIG],
    ]);
    await eventually('a key expires', async () => (await client.exists('short')) === 0);
    const info = await client.info('persistence');
    expect(info).toMatch(/helios_disk_full:1\r\n/);
    expect(info).toMatch(/aof_last_write_status:err\r\n/);
    await eventually('the history is deleted', async () =>
      (await client.info('persistence')).includes('log_history_size:0\r\n'),
    );

    // Other files fill the disk. Deletes then use the reserve.
    disk.fill(0);
    for (let i = 1; i < 20; i++) expect(await client.del(`big:${i}`)).toBe(1);
    // The last page of the log may still have some space, depending on its size.
    await eventually('the reserve is used', async () => {
      await client.del('big:1');
      return daemon.output.includes('Disk space reserve released');
    });
    disk.fill(0);
    // Once the reserve is used, every write is refused, also deletes. Reads still work.
    const last = await eventually('a delete finds no space', async () => {
      const reply = await replyOrError(client.set('x', '1'));
      const deleted = await Promise.race([
        replyOrError(client.del('big:20')),
        eventually('blocked', () => (daemon.output.includes('stalled') ? 'blocked' : null)),
      ]);
      return deleted === '1' || deleted === '0' ? null : reply;
    });
    expect(last).toMatch(/^MISCONF/);
    const other = connect(daemon.port);
    expect(await replyOrError(other.del('big:21'))).toMatch(/^MISCONF.*no room left at all/);
    expect(await other.get('big:30')).toBe(BIG);

    // A start waits, says why, and can be stopped. Once there is space, everything works again.
    await daemon.kill();
    daemon.launch();
    await daemon.prints('Cannot start until the disk has space');
    expect(daemon.output).toMatch(/ENOSPC.*The disk is full: free space/);
    expect(await daemon.end('SIGTERM')).toBe(0);
    daemon.launch();
    await daemon.prints('Cannot start until the disk has space');
    expect(await ask(daemon.port, 'GET big:30')).toMatch(/LOADING .* waiting for disk space/);
    const doctor = await at(daemon, 'doctor');
    expect(doctor).toMatchObject({ code: 1, error: expect.stringContaining('disk space') });
    disk.empty();
    await daemon.prints('Listening');
    await eventually('a write', async () => (await replyOrError(other.set('after', 'x'))) === 'OK');
    await eventually('the reserve is back', async () =>
      (await other.info('persistence')).includes('helios_disk_full:0'),
    );
    const digest = await ask(daemon.port, 'DEBUG DIGEST');
    expect(await daemon.end('SIGKILL')).toBeNull();
    await daemon.start();
    expect(await ask(daemon.port, 'DEBUG DIGEST')).toBe(digest);
    expect(await daemon.end('SIGTERM')).toBe(0);
  });

  it('compacts a log that would fill the disk', async ({ skip }) => {
    const disk = smallDisk(48);
    if (disk === null) return skip('no small file system can be mounted');
    const daemon = await start(disk, ['-disk-free-min=8mb', '-disk-reserve=1mb']);
    const client = connect(daemon.port);
    for (let i = 0; i < 1000; i++) await client.set(`big:${i % 10}`, `${i}${BIG}`);
    await daemon.kill();
    await daemon.start();
    expect(await eventually('a read', () => client.get('big:9'))).toBe(`999${BIG}`);
  });

  it('accepts writes again once the data that filled the disk is deleted', async ({ skip }) => {
    const disk = smallDisk(24);
    if (disk === null) return skip('no small file system can be mounted');
    const daemon = await start(disk, ['-disk-free-min=8mb', '-disk-reserve=1mb']);
    const client = connect(daemon.port);
    const { accepted } = await writeUntilRefused(client);
    expect(daemon.output).not.toContain('compacting the log');
    for (let i = 10; i < accepted; i++) await client.del(`big:${i}`);
    await eventually(
      'a write',
      async () => (await replyOrError(client.set('after', 'x'))) === 'OK',
    );
  });

  it('deletes a snapshot that finds no space, and writes it later', async ({ skip }) => {
    const disk = smallDisk(24);
    if (disk === null) return skip('no small file system can be mounted');
    const flags = ['-disk-free-min=0', '-disk-reserve=0', '-snapshot-interval-cmds=0'];
    const daemon = await start(disk, flags);
    const client = connect(daemon.port);
    for (let i = 0; i < 60; i++) await client.set(`big:${i}`, `${i}${BIG}`);
    disk.fill(2_000_000);
    await client.bgsave();
    await eventually('the snapshot failed', async () =>
      (await client.info('persistence')).includes('rdb_last_bgsave_status:err'),
    );
    expect(disk.freeBytes).toBeGreaterThan(1_500_000);
    expect(await client.set('still', 'here')).toBe('OK');
    disk.empty();
    await client.bgsave();
    await eventually('the snapshot is written', async () =>
      (await client.info('persistence')).includes('rdb_last_bgsave_status:ok'),
    );
    expect(await daemon.end('SIGTERM')).toBe(0);
  });
});
