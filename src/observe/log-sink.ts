// Where the lines of the log go: a file, standard output or standard error. Nothing waits for it:
// lines that the reader of a pipe is not ready for are written later, and dropped if there are too
// many. Lines that the system refuses, as on a full disk, are dropped.

import { closeSync, constants, fstatSync, openSync, writeSync } from 'node:fs';
import { dirname } from 'node:path';
import { OperationalError } from '../base/errors.js';
import { DiskError } from '../platform/disk-fault.js';
import { makeDirectory } from '../platform/make-directory.js';

/** Characters that wait before lines are dropped. */
const WAITING_MAX = 4 * 1024 * 1024;
/** Pause after the reader of a pipe was not ready, ms. */
const RETRY_MS = 100;
const NOTHING = Buffer.alloc(0);

export class LogSink {
  readonly #file: string;
  #fd: number;
  #waiting = '';
  /** What the system has not taken of the lines before those that wait. */
  #rest: Buffer = NOTHING;
  #retries = false;

  /** `file`: empty for `standard`. Throws E_LOG_FILE if it cannot be written. */
  constructor(file: string, standard: 1 | 2 = 1) {
    this.#file = file;
    this.#fd = file === '' ? openStandard(standard) : openFile(file);
  }

  write(lines: string): void {
    if (this.#waiting.length + lines.length > WAITING_MAX) return;
    this.#waiting += lines;
    if (!this.#retries) this.#writeOrRetry();
  }

  /** Opens the file again by its name. Throws as the constructor does, and keeps the old one. */
  reopen(): void {
    if (this.#file === '') return;
    const old = this.#fd;
    this.#fd = openFile(this.#file);
    closeSync(old);
  }

  /** Writes what the reader is ready for, before the process ends. */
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
 * A pipe or terminal whose reader has stopped would block this process, unless it is opened again
 * for itself. A socket cannot be opened, and a file must not be: standard output and standard error
 * may share their position in it.
 */
function openStandard(fd: number): number {
  try {
    return fstatSync(fd).isFile() ? fd : openSync(`/dev/fd/${fd}`, FLAGS);
  } catch {
    return fd;
  }
}
