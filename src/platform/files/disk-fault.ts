// The error of a failed disk operation.

import { OperationalError } from '../../base/errors.js';

const ADVICE_BY_ERRNO: Readonly<Record<string, string>> = {
  ENOSPC: 'The disk is full: free space or enlarge it.',
  EDQUOT: 'The quota is used up: raise it.',
  EIO: 'The device reports an error: check the kernel log and the disk.',
  EROFS: 'The file system is read-only, often after a device error: check the kernel log.',
  EACCES: 'Give the user of this process read and write permission.',
  EPERM: 'Give the user of this process read and write permission.',
  ENOENT: 'The file or its directory does not exist.',
  EEXIST: 'A file with this name already exists.',
  ENOTDIR: 'A part of the path is a file, not a directory.',
  EISDIR: 'It is a directory, not a file.',
  EMFILE: 'Too many open files: raise the limit (ulimit -n).',
};

/** `E_DISK`. Do not retry a failed write or sync: the file's contents are then unknown. */
export class DiskError extends OperationalError {
  readonly operation: string;
  readonly path: string;
  /** The system's name of the error, such as ENOSPC; empty if there is none. */
  readonly errno: string;

  constructor(operation: string, path: string, cause: Error) {
    const errno = (cause as NodeJS.ErrnoException).code ?? '';
    const advice = ADVICE_BY_ERRNO[errno] ?? '';
    const why = errno === '' ? cause.message : errno;
    super('E_DISK', `${operation} of ${path} failed: ${why}. ${advice}`.trim(), { cause });
    this.operation = operation;
    this.path = path;
    this.errno = errno;
  }
}

const NO_SPACE: ReadonlySet<string> = new Set(['ENOSPC', 'EDQUOT']);

/**
 * True if a write failed for lack of space, which truncating the file can repair. A failed sync
 * never qualifies, because it leaves the on-disk state unknown.
 */
export function isDiskFull(error: unknown): error is DiskError {
  return error instanceof DiskError && error.operation !== 'fdatasync' && NO_SPACE.has(error.errno);
}
