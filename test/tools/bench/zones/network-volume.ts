// A real file system on a block device that delays each write and has no volatile cache, like a
// cloud provider's network volume. Needs root, and Debian's nbdkit, libnbd-bin, fuse3 and xfsprogs.

import { execFileSync, spawn } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename } from 'node:path';
import { eventually } from '../../../harness/waiting.js';
import type { Teardown } from './teardown.js';

export type FileSystem = 'ext4' | 'xfs';

export interface NetworkVolume {
  readonly mountPoint: string;
  readonly device: string;
}

/** Otherwise ext4 initializes its tables in the background, during the measurement. */
const FORMAT_OPTIONS = { ext4: ['-E', 'lazy_itable_init=0,lazy_journal_init=0'], xfs: [] };

function run(program: string, ...args: string[]): string {
  return execFileSync(program, args, { encoding: 'utf8' }).trim();
}

export async function mountVolume(
  mountPoint: string,
  fileSystem: FileSystem,
  writeMs: number,
  teardown: Teardown,
): Promise<NetworkVolume> {
  const image = `${mountPoint}.img`;
  run('truncate', '-s', '4G', image);
  run(`mkfs.${fileSystem}`, '-q', ...FORMAT_OPTIONS[fileSystem], image);
  const device = attachDevice(await delayWrites(image, writeMs, teardown), teardown);
  mkdirSync(mountPoint);
  run('mount', device, mountPoint);
  teardown.add(() => run('umount', '--lazy', mountPoint));
  return { mountPoint, device };
}

/** Returns a file with the contents of the image. Its server exits when it is unmounted. */
async function delayWrites(image: string, writeMs: number, teardown: Teardown): Promise<string> {
  const directory = `${image}.fuse`;
  const file = `${directory}/disk`;
  const server = ['nbdkit', '--single', '--filter=delay', 'file', image, `wdelay=${writeMs}ms`];
  mkdirSync(directory);
  // Ctrl-C must not reach the server, because the file system needs it in order to unmount.
  spawn('nbdfuse', [file, '--command', ...server], { stdio: 'inherit', detached: true });
  await eventually('nbdfuse serves the image', () => existsSync(file));
  teardown.add(() => run('umount', '--lazy', directory));
  return file;
}

function attachDevice(file: string, teardown: Teardown): string {
  const device = run('losetup', '--find', '--show', '--direct-io=on', file);
  teardown.add(() => run('losetup', '--detach', device));
  // The setting would outlive the attachment.
  const cacheSetting = `/sys/block/${basename(device)}/queue/write_cache`;
  const previous = readFileSync(cacheSetting);
  writeFileSync(cacheSetting, 'write through');
  teardown.add(() => writeFileSync(cacheSetting, previous));
  return device;
}
