// Ensures that only one process uses a data directory. Node has no flock, so the lock is a file
// that is created exclusively and names its owner by pid, start time and boot id. If that process
// no longer exists, the file is stale and gets replaced. It is first renamed and checked again, so
// that only one of several starting processes can replace it.

import { execFile } from 'node:child_process';
import { promises as fsp } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { OperationalError } from '../../base/errors.js';
import { DiskError } from './disk-fault.js';

const LOCK_ATTEMPTS_MAX = 5;
/**
 * How long to wait for the owner to exit. A daemon stops answering shortly before it releases the
 * lock, so its successor may already be starting.
 */
const OWNER_EXIT_WAIT_MS = 3000;
const POLL_MS = 50;
/** Positions in the result of procStatFields. */
const STATE_FIELD = 0;
const THREAD_COUNT_FIELD = 17;
const START_TIME_FIELD = 19;

/** Paths that this process has locked. The lock file alone cannot distinguish its callers. */
const lockedPaths = new Set<string>();

/** Takes the lock, or rejects with E_LOCKED and the owner's pid, or with a DiskError. */
export async function lockFile(path: string): Promise<{ release(): Promise<void> }> {
  const self = await processIdentity(process.pid);
  if (lockedPaths.has(path)) throw lockedError(path, String(process.pid));
  const deadline = performance.now() + OWNER_EXIT_WAIT_MS;
  while (performance.now() < deadline && (await isAlive(await readOrEmpty(path)))) {
    await sleep(POLL_MS);
  }
  for (let attempt = 0; attempt < LOCK_ATTEMPTS_MAX; attempt++) {
    if (lockedPaths.has(path)) throw lockedError(path, String(process.pid));
    lockedPaths.add(path);
    try {
      if (await createExclusively(path, self)) return createLockHandle(path);
      const found = await readOrEmpty(path);
      const holder = found.split(' ')[0]!;
      if (found !== '' && (await isAlive(found))) throw lockedError(path, holder);
      await removeStale(path, found);
    } catch (error) {
      lockedPaths.delete(path);
      if (error instanceof OperationalError) throw error;
      throw new DiskError('lock', path, error as Error);
    }
    lockedPaths.delete(path);
  }
  throw lockedError(path, 'unknown');
}

/** Writes another file and links it, so that the lock file is never empty. */
async function createExclusively(path: string, self: string): Promise<boolean> {
  const tempPath = `${path}.${process.pid}`;
  await fsp.writeFile(tempPath, self);
  try {
    await fsp.link(tempPath, path);
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EEXIST') return false;
    throw error;
  } finally {
    await fsp.rm(tempPath, { force: true });
  }
}

/** Removes the file, or restores it if it is not the one found to be stale. */
async function removeStale(path: string, staleContent: string): Promise<void> {
  const tempPath = `${path}.stale.${process.pid}`;
  try {
    await fsp.rename(path, tempPath);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return;
    throw error;
  }
  if ((await readOrEmpty(tempPath)) !== staleContent) {
    await fsp.link(tempPath, path).catch(() => undefined);
  }
  await fsp.rm(tempPath, { force: true });
}

/** Releasing twice is harmless, even if another process has the lock by then. */
function createLockHandle(path: string): { release(): Promise<void> } {
  let mine = true;
  return {
    async release() {
      if (!mine) return;
      mine = false;
      await fsp.rm(path, { force: true });
      lockedPaths.delete(path);
    },
  };
}

/** `pid starttime bootid`; the boot id is empty without /proc. */
async function processIdentity(pid: number): Promise<string> {
  const boot = (await readOrEmpty('/proc/sys/kernel/random/boot_id')).trim();
  const startTime =
    boot === '' ? await psColumn(pid, 'lstart') : (await procStatFields(pid))[START_TIME_FIELD];
  return `${pid} ${startTime ?? ''} ${boot}`;
}

async function isAlive(description: string): Promise<boolean> {
  const pid = Number(description.split(' ')[0]);
  if (!Number.isSafeInteger(pid) || pid <= 0) return false;
  try {
    process.kill(pid, 0);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ESRCH') return false;
  }
  const current = await processIdentity(pid);
  // If a start time is unknown, only the pid can be compared.
  if ([current, description].includes(`${pid}  `)) return pid !== process.pid;
  return current === description && !(await isZombie(pid));
}

/** The pid of the running process that holds a lock; null if there is none. */
export async function lockHolder(path: string): Promise<number | null> {
  const description = await readOrEmpty(path);
  return (await isAlive(description)) ? Number.parseInt(description, 10) : null;
}

/** True if the process has exited, but its parent has not reaped it yet. */
async function isZombie(pid: number): Promise<boolean> {
  const fields = await procStatFields(pid);
  if (fields.length === 0) return (await psColumn(pid, 'stat')).startsWith('Z');
  // The main thread can exit while another thread is still writing to the disk.
  return fields[STATE_FIELD] === 'Z' && Number(fields[THREAD_COUNT_FIELD]) <= 1;
}

/** For systems without /proc, such as macOS. Empty if `ps` fails. */
async function psColumn(pid: number, column: 'lstart' | 'stat'): Promise<string> {
  const env = { PATH: '/bin:/usr/bin', LC_ALL: 'C', TZ: 'UTC' };
  return new Promise((resolve) => {
    execFile('ps', ['-o', `${column}=`, '-p', String(pid)], { env }, (_, output) => {
      resolve(output.trim().replace(/\s+/g, '-'));
    });
  });
}

/** The fields of /proc/PID/stat after the process name, which may contain spaces. */
async function procStatFields(pid: number): Promise<string[]> {
  const stat = await readOrEmpty(`/proc/${pid}/stat`);
  return stat === '' ? [] : stat.slice(stat.lastIndexOf(')') + 2).split(' ');
}

async function readOrEmpty(path: string): Promise<string> {
  try {
    return await fsp.readFile(path, 'latin1');
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    // A file in /proc gives ESRCH if its process exits between the open and the read.
    if (code === 'ENOENT' || code === 'ESRCH') return '';
    throw error;
  }
}

function lockedError(path: string, holder: string): OperationalError {
  return new OperationalError(
    'E_LOCKED',
    `${path} is held by process ${holder}: another daemon uses this data directory. ` +
      'Stop it, or give this one a directory of its own.',
  );
}
