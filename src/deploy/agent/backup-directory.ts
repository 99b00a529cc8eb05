// The backup directory of a host: makes it writable, and reads it for a restore.

import {
  chownSync,
  closeSync,
  mkdirSync,
  openSync,
  readSync,
  realpathSync,
  statSync,
} from 'node:fs';
import { dirname } from 'node:path';
import { reasonOf } from '../../base/errors.js';
import { isBackupFile, isBackupName } from '../../store/backup/names.js';
import type { StoredFile } from '../../store/backup/target.js';
import { SERVICE_USER } from '../hosts/protocol.js';
import { asServiceUser, findAccount } from './service-user.js';
import { listDirectory, readText, runProgram, unlessMissing } from './system.js';

const STAT_TIMEOUT = '20s';
const TIMED_OUT = 124;

/**
 * Null if the directory is missing or inaccessible, or belongs to root. A child process looks,
 * because a dead file server would block the agent while it holds the lock.
 */
export async function ownerOf(directory: string): Promise<number | null> {
  const stat = ['stat', '--dereference', '--format=%u', directory];
  const { status, out } = await runProgram(['timeout', STAT_TIMEOUT, ...stat]);
  if (status !== TIMED_OUT) return Number(out) || null;
  throw new Error(`${directory} does not respond. Check its file server, or add --skip-backup`);
}

/** Returns true if the directory needed a change. Rejects with the remedy if it is unusable. */
export async function prepareBackupDirectory(path: string, isDryRun: boolean): Promise<boolean> {
  refuseMissingMount(path);
  const account = await findAccount();
  if (account === null) return true;
  if ((await runProgram([...(await asServiceUser()), 'test', '-w', path])).status === 0)
    return false;
  const user = `the user ${SERVICE_USER} (ID ${account.uid})`;
  const owner = await ownerOf(path);
  // A read-only file system, for example. The write test reports the cause.
  if (owner === account.uid) return false;
  if (owner !== null) {
    throw new Error(
      `${path} belongs to the user ID ${owner}, so ${user} cannot write there. On shared storage, ` +
        `give ${SERVICE_USER} the same ID on all hosts (usermod --uid). Otherwise use chown`,
    );
  }
  try {
    const isOther = (name: string): boolean =>
      !isBackupName(name) && !/^(?:\.|lost\+found$|before-)/.test(name);
    if (listDirectory(path).some(isOther)) throw new Error('it contains other files');
    if (isDryRun) return true;
    mkdirSync(dirname(path), { recursive: true });
    mkdirSync(path, { recursive: true, mode: 0o700 });
    chownSync(path, account.uid, account.gid);
    return true;
  } catch (error) {
    throw new Error(
      `cannot give ${path} to ${user}: ${reasonOf(error)}. Set backup_to to a directory that ` +
        'this ID owns; on NFS, create it on the server',
    );
  }
}

/** Files below an unmounted mount point would be hidden by the next mount. */
export function refuseMissingMount(path: string): void {
  const mountPoints = (table: string): string[] =>
    [...readText(table).matchAll(/^[ \t]*[^#\s]\S*[ \t]+(\/\S+?)\/?\s/gm)].map(([, at]) => at!);
  const mounted = mountPoints('/proc/self/mounts');
  const missing = mountPoints('/etc/fstab')
    .filter((at) => `${path}/`.startsWith(`${at}/`))
    .find((at) => !mounted.includes(unlessMissing(() => realpathSync(at)) ?? at));
  if (missing === undefined) return;
  throw new Error(`${missing} is in /etc/fstab, but not mounted. Run: mount ${missing}`);
}

export function backupFolders(directory: string): string[] {
  refuseMissingMount(directory);
  return listDirectory(directory).filter(isBackupName);
}

export function backupFiles(directory: string): StoredFile[] {
  return listDirectory(directory)
    .filter(isBackupFile)
    .flatMap(
      (name) => unlessMissing(() => ({ name, bytes: statSync(`${directory}/${name}`).size })) ?? [],
    );
}

export function readRange(path: string, position: number, length: number): string {
  const file = openSync(path, 'r');
  try {
    const room = Buffer.alloc(length);
    return room.toString('base64', 0, readSync(file, room, 0, length, position));
  } finally {
    closeSync(file);
  }
}
