// Non-blocking log output to a file, standard output or standard error. Lines are buffered while a
// pipe is full, and dropped if the buffer overflows or the write fails.

import { closeSync, constants, fstatSync, openSync, writeSync } from 'node:fs';
import { dirname } from 'node:path';
import { OperationalError } from '../base/errors.js';
import { DiskError } from '../platform/files/disk-fault.js';
import { waitForDisk } from '../platform/files/disk-wait.js';
import { makeDirectory } from '../platform/files/make-directory.js';

const BUFFERED_CHARS_MAX = 4 * 1024 * 1024;
/** Retry delay after EAGAIN. */
const RETRY_MS = 100;
const EMPTY_BUFFER = Buffer.alloc(0);

export class LogSink {
  readonly #file: string;
  #fd: number;
  #bufferedText = '';
  /** The unwritten remainder of a partial write. */
  #unwritten: Buffer = EMPTY_BUFFER;
  #isRetryScheduled = false;

  /** Writes to `file`, or to the descriptor `standard` if `file` is empty. Throws E_LOG_FILE. */
  constructor(file: string, standard: 1 | 2 = 1) {
    this.#file = file;
    this.#fd = file === '' ? openStandardStream(standard) : openFile(file);
  }

  write(lines: string): void {
    if (this.#bufferedText.length + lines.length > BUFFERED_CHARS_MAX) return;
    this.#bufferedText += lines;
    if (!this.#isRetryScheduled) this.#writeOrRetry();
  }

  /** Reopens the file after log rotation. On E_LOG_FILE, the old file stays in use. */
  reopen(): void {
    if (this.#file === '') return;
    const old = this.#fd;
    this.#fd = waitForDisk(() => openFile(this.#file));
    closeSync(old);
  }

  /** Writes as much as possible without blocking. Call it before the process exits. */
  flush(): void {
    this.#writeUntilBlocked();
  }

  #writeOrRetry(): void {
    this.#writeUntilBlocked();
    this.#isRetryScheduled = this.#unwritten.length > 0;
    if (this.#isRetryScheduled) setTimeout(() => this.#writeOrRetry(), RETRY_MS).unref();
  }

  #writeUntilBlocked(): void {
    try {
      while (this.#unwritten.length > 0 || this.#bufferedText !== '') {
        if (this.#unwritten.length === 0) {
          this.#unwritten = Buffer.from(this.#bufferedText);
          this.#bufferedText = '';
        }
        const written = waitForDisk(() => writeSync(this.#fd, this.#unwritten));
        this.#unwritten = this.#unwritten.subarray(written);
      }
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EAGAIN') this.#unwritten = EMPTY_BUFFER;
    }
  }
}

const { O_WRONLY, O_APPEND, O_CREAT, O_NONBLOCK, O_NOCTTY } = constants;
const OPEN_FLAGS = O_WRONLY | O_APPEND | O_NONBLOCK | O_NOCTTY;

function openFile(file: string): number {
  try {
    makeDirectory(dirname(file));
    return openSync(file, OPEN_FLAGS | O_CREAT, 0o640);
  } catch (error) {
    const fault = error instanceof DiskError ? error : new DiskError('open', file, error as Error);
    throw new OperationalError('E_LOG_FILE', `-log-file: ${fault.message}`);
  }
}

/**
 * Reopens a pipe or terminal as non-blocking, so that a stalled reader cannot block the process.
 * Sockets cannot be reopened. Files must not be, because stdout and stderr may share an offset.
 */
function openStandardStream(fd: number): number {
  try {
    return fstatSync(fd).isFile() ? fd : openSync(`/dev/fd/${fd}`, OPEN_FLAGS);
  } catch {
    return fd;
  }
}
