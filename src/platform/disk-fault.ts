// The error of a failed disk operation.

import { OperationalError } from '../base/errors.js';

const ADVICE: Readonly<Record<string, string>> = {
  ENOSPC: 'The disk is full: free space or enlarge it.',
  EDQUOT: 'The quota is used up: raise it.',
  EIO: 'The device reports an error: check the kernel log and the disk.',
  EROFS: 'The file system is read-only, often after a device error: check the kernel log.',
  EACCES: 'Give the user of this process read and write permission.',
  EPERM: 'Give the user of this process read and write permission.',
  ENOENT: 'The file or its directory does not exist.',
  EEXIST: 'There is a file of this name.',
  ENOTDIR: 'A part of the path is a file, not a directory.',
  EISDIR: 'It is a directory, not a file.',
  EMFILE: 'Too many open files: raise the limit (ulimit -n).',
};

/**
 * Has code E_DISK and is final: after a failed write or sync the contents of the file are unknown.
 */
export class DiskError extends OperationalError {
  readonly operation: string;
  readonly path: string;
  /** The system's name of the error, such as ENOSPC; empty if there is none. */
  readonly errno: string;

  constructor(operation: string, path: string, cause: Error) {
    const errno = (cause as NodeJS.ErrnoException).code ?? '';
    const advice = ADVICE[errno] ?? '';
    const why = errno === '' ? cause.message : errno;
    super('E_DISK', `${operation} of ${path} failed: ${why}. ${advice}`.trim(), { cause });
    this.operation = operation;
    this.path = path;
    this.errno = errno;
  }
}

const NO_ROOM: ReadonlySet<string> = new Set(['ENOSPC', 'EDQUOT']);

/**
 * A write failed because the disk is full. This is the only error that can be repaired, by
 * truncating the file. A failed sync never qualifies, since nobody knows what is on the disk after
 * it.
 */
export function isDiskFull(error: unknown): error is DiskError {
  return error instanceof DiskError && error.operation !== 'fdatasync' && NO_ROOM.has(error.errno);
}
