// The real disk and the lock file. test/harness/disk-conformance.ts has the tests that every Disk
// must pass.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  existsSync,
  promises as fsp,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { systemDisk } from '../../../src/platform/files/disk.js';
import { DiskError } from '../../../src/platform/files/disk-fault.js';
import { lockHolder } from '../../../src/platform/files/lock-file.js';
import { append, diskConformance } from '../../harness/disk-conformance.js';
import { HAS_DEV_FULL, HAS_PROC } from '../../harness/system-features.js';

const directories: string[] = [];
function makeTempDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), 'helios-disk-'));
  directories.push(directory);
  return directory;
}
afterEach(() => {
  for (const path of directories.splice(0)) rmSync(path, { recursive: true, force: true });
});

describe('the real disk', () => {
  diskConformance(async () => ({ disk: systemDisk, directory: makeTempDirectory() }));

  it.skipIf(!HAS_DEV_FULL)('reports a full device with advice', async () => {
    const file = await systemDisk.open('/dev/full', { create: false });
    const writing = append(file, 'x');
    await expect(writing).rejects.toBeInstanceOf(DiskError);
    await expect(writing).rejects.toMatchObject({
      code: 'E_DISK',
      operation: 'write',
      errno: 'ENOSPC',
      message: expect.stringMatching(/write of \/dev\/full failed: ENOSPC.*free space/),
    });
    await file.close();
  });
});

describe('the lock file', () => {
  it('is taken over from a killed process that has not been reaped', async () => {
    const path = `${makeTempDirectory()}/lock`;
    // The parent becomes `sleep`, which never waits for its child.
    const parent = spawn('sh', [
      '-c',
      '"$@" & exec sleep 600',
      'sh',
      process.execPath,
      '-e',
      lockHolderScript(),
      path,
    ]);
    onTestFinished(() => void parent.kill());
    await once(parent.stdout, 'data');
    const pid = (await lockHolder(path))!;
    process.kill(pid, 'SIGKILL');
    await (await systemDisk.lock(path)).release();
    expect(() => process.kill(pid, 0)).not.toThrow();
  });

  it('is replaced if its process has ended', async () => {
    const path = `${makeTempDirectory()}/lock`;
    const child = spawn('true');
    await new Promise((resolve) => child.once('exit', resolve));
    writeFileSync(path, `${child.pid} 123 some-boot`);
    await (await systemDisk.lock(path)).release();
  });

  it('is replaced if its pid belongs to another process now', async () => {
    const path = `${makeTempDirectory()}/lock`;
    writeFileSync(path, `${process.ppid} 1 another-boot`);
    const lock = await systemDisk.lock(path);
    await lock.release();
    expect(readdirSync(path.slice(0, -5))).toEqual([]);
  });

  it('is kept if its process is running, which the error names', async () => {
    const path = `${makeTempDirectory()}/lock`;
    const child = spawn(process.execPath, ['-e', lockHolderScript(), path], { stdio: 'pipe' });
    try {
      await new Promise((resolve) => child.stdout.once('data', resolve));
      await expect(systemDisk.lock(path)).rejects.toMatchObject({
        code: 'E_LOCKED',
        message: expect.stringContaining(`process ${child.pid}`),
      });
    } finally {
      child.kill('SIGKILL');
    }
  });

  it('is waited for if its process is ending', async () => {
    const path = `${makeTempDirectory()}/lock`;
    const child = spawn(process.execPath, ['-e', lockHolderScript(), path], { stdio: 'pipe' });
    await new Promise((resolve) => child.stdout.once('data', resolve));
    setTimeout(() => child.kill('SIGKILL'), 100);
    await (await systemDisk.lock(path)).release();
  });

  it.skipIf(!HAS_PROC)('is taken if its process exits while its /proc entry is open', async () => {
    const path = `${makeTempDirectory()}/lock`;
    const child = spawn(process.execPath, ['-e', lockHolderScript(), path], { stdio: 'pipe' });
    await once(child.stdout, 'data');
    const statPath = `/proc/${child.pid}/stat`;
    const stat = await fsp.open(statPath);
    const { readFile } = fsp;
    const spy = vi.spyOn(fsp, 'readFile').mockImplementation(async (file, options) => {
      if (file !== statPath) return readFile(file, options);
      child.kill('SIGKILL');
      await once(child, 'exit');
      return readFile(stat, options);
    });
    onTestFinished(async () => {
      spy.mockRestore();
      child.kill('SIGKILL');
      await stat.close();
    });
    const lock = await systemDisk.lock(path);
    expect(readFileSync(path, 'latin1').split(' ')[0]).toBe(String(process.pid));
    await lock.release();
  });

  it.skipIf(!existsSync('/bin/ps'))('detects a reused pid without /proc', async () => {
    const path = `${makeTempDirectory()}/lock`;
    const { readFile } = fsp;
    const spy = vi
      .spyOn(fsp, 'readFile')
      .mockImplementation((file, options) =>
        readFile(String(file).replace(/^\/proc/, `${path}.none`), options),
      );
    onTestFinished(() => spy.mockRestore());
    const lock = await systemDisk.lock(path);
    expect(readFileSync(path, 'latin1')).toMatch(/^\d+ \S+ $/);
    expect(await lockHolder(path)).toBe(process.pid);
    writeFileSync(path, `${process.ppid} Thu-Jan-1-00:00:00-1970 `);
    expect(await lockHolder(path)).toBeNull();
    // Released versions record no start time.
    writeFileSync(path, `${process.ppid}  `);
    expect(await lockHolder(path)).toBe(process.ppid);
    await lock.release();
  });

  it('is replaced if it is damaged or empty', async () => {
    for (const text of ['', 'garbage', '-5 x y']) {
      const path = `${makeTempDirectory()}/lock`;
      writeFileSync(path, text);
      await (await systemDisk.lock(path)).release();
    }
  });

  it('is taken by only one of many processes that find it stale', async () => {
    const path = `${makeTempDirectory()}/lock`;
    writeFileSync(path, '999999999 1 x');
    const tries = await Promise.allSettled(Array.from({ length: 8 }, () => systemDisk.lock(path)));
    const won = tries.filter((result) => result.status === 'fulfilled');
    expect(won.length).toBe(1);
    await won[0]!.value.release();
  });
});

/** A process that creates a lock file for itself and keeps running. */
function lockHolderScript(): string {
  const fromProc = `
    const stat = fs.readFileSync('/proc/self/stat', 'latin1');
    const start = stat.slice(stat.lastIndexOf(')') + 2).split(' ')[19];
    const boot = fs.readFileSync('/proc/sys/kernel/random/boot_id', 'latin1').trim();`;
  const fromPs = `
    const ps = 'LC_ALL=C TZ=UTC ps -o lstart= -p ' + process.pid;
    const start = String(require('node:child_process').execSync(ps)).trim().replace(/ +/g, '-');
    const boot = '';`;
  return `
    const fs = require('node:fs');
    ${HAS_PROC ? fromProc : fromPs}
    fs.writeFileSync(process.argv[1], process.pid + ' ' + start + ' ' + boot);
    console.log('held');
    setInterval(() => {}, 1000);`;
}
