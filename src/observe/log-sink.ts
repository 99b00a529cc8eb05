// Non-blocking log output to a file, standard output or standard error. Lines are buffered while a
// pipe is full, and dropped if the buffer overflows or the write fails.

import { closeSync, constants, fstatSync, openSync, writeSync } from 'node:fs';
import { dirname } from 'node:path';
import { OperationalError } from '../base/errors.js';
import { DiskError } from '../platform/disk-fault.js';
import { makeDirectory } from '../platform/make-directory.js';

/** Buffer limit in characters. Further lines are dropped. */
const WAITING_MAX = 4 * 1024 * 1024;
/** Retry delay after EAGAIN. */
const RETRY_MS = 100;
const NOTHING = Buffer.alloc(0);

export class LogSink {
  readonly #file: string;
  #fd: number;
  #waiting = '';
  /** The unwritten remainder of a partial write. */
  #rest: Buffer = NOTHING;
  #retries = false;

  /**
   * An empty `file` selects the descriptor `standard`. Throws E_LOG_FILE if it cannot be opened.
   */
  constructor(file: string, standard: 1 | 2 = 1) {
    this.#file = file;
    this.#fd = file === '' ? openStandard(standard) : openFile(file);
  }

  write(lines: string): void {
    if (this.#waiting.length + lines.length > WAITING_MAX) return;
    this.#waiting += lines;
    if (!this.#retries) this.#writeOrRetry();
  }

  /** Reopens the file after log rotation. On E_LOG_FILE, the old file stays in use. */
  reopen(): void {
    if (this.#file === '') return;
    const old = this.#fd;
    this.#fd = openFile(this.#file);
    closeSync(old);
  }

  /** Writes as much as possible without blocking. Call it before the process exits. */
  flush(): void {
    this.#writeSome();
  }

  #writeOrRetry(): void {
    this.#writeSome();
    this.#retries = this.#rest.length > 0;
    if (this.#retries) setTimeout(() => this.#writeOrRetry(), RETRY_MS).unref();
  }

  #writeSome(): void {
    try {
      while (this.#rest.length > 0 || this.#waiting !== '') {
        if (this.#rest.length === 0) {
          this.#rest = Buffer.from(this.#waiting);
          this.#waiting = '';
        }
        this.#rest = this.#rest.subarray(writeSync(this.#fd, this.#rest));
      }
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EAGAIN') this.#rest = NOTHING;
    }
  }
}

const { O_WRONLY, O_APPEND, O_CREAT, O_NONBLOCK, O_NOCTTY } = constants;
const FLAGS = O_WRONLY | O_APPEND | O_NONBLOCK | O_NOCTTY;

function openFile(file: string): number {
  try {
    makeDirectory(dirname(file));
    return openSync(file, FLAGS | O_CREAT, 0o644);
  } catch (error) {
    const fault = error instanceof DiskError ? error : new DiskError('open', file, error as Error);
    throw new OperationalError('E_LOG_FILE', `-log-file: ${fault.message}`);
  }
}

/**
 * Reopens a pipe or terminal as non-blocking, so that a stalled reader cannot block the process.
 * Sockets cannot be reopened. Files must not be, because stdout and stderr may share an offset.
 */
function openStandard(fd: number): number {
  try {
    return fstatSync(fd).isFile() ? fd : openSync(`/dev/fd/${fd}`, FLAGS);
  } catch {
    return fd;
  }
}
