// The first copy of the stable store: raft.data_dir/stable.seal. Every save appends one line
// (stable-state.ts) and syncs it; when the file grows too large, it is replaced by the new line. An
// incomplete line is a torn write that was never acknowledged; a complete line with a wrong
// checksum is damage. Invariant: bytes after the last valid line are removed before anything is
// appended.

import { appendTo, type Disk, type DiskFile, syncFile } from '../../platform/files/disk.js';
import { isDiskFull } from '../../platform/files/disk-fault.js';
import { unknownFormat } from './data-format.js';
import { decodeSealed, type SealedState } from './stable-state.js';

export const SEAL_FILE = 'stable.seal';
/** When the file would exceed this size, it is replaced by the new line. */
const BYTES_MAX = 64 * 1024;

/** The defect of a stable store copy; empty if the copy is intact. */
export type CopyFlaw = '' | 'torn' | 'damaged' | 'absent';

export interface SealScan {
  /** The save with the highest counter; null when no line is readable. */
  readonly newest: SealedState | null;
  readonly flaw: CopyFlaw;
  /** There is a damaged line after the newest valid one, which may have been a newer save. */
  readonly tailDamaged: boolean;
}

export class SealFile {
  readonly #disk: Disk;
  readonly #path: string;
  #file: DiskFile | null = null;

  constructor(disk: Disk, directory: string) {
    this.#disk = disk;
    this.#path = `${directory}/${SEAL_FILE}`;
  }

  get path(): string {
    return this.#path;
  }

  /** Rejects with DiskError, or E_FORMAT_VERSION for a line of another format version. */
  async scan(): Promise<SealScan> {
    if (!(await this.#disk.exists(this.#path))) {
      return { newest: null, flaw: 'absent', tailDamaged: false };
    }
    return scanSeal(await this.#disk.readFile(this.#path), this.#path);
  }

  /** Replaces the whole file by `line`. */
  async replace(line: string): Promise<void> {
    await this.close();
    await this.#disk.replaceFile(this.#path, Buffer.from(line, 'utf8'));
    this.#file = await this.#disk.open(this.#path, { create: false });
  }

  /** Resolves when the line is durable. The file must have been scanned and valid, or replaced. */
  async append(line: string): Promise<void> {
    const bytes = Buffer.from(line, 'utf8');
    this.#file ??= await this.#disk.open(this.#path, { create: false });
    const file = this.#file;
    if (file.size + bytes.length > BYTES_MAX) return this.replace(line);
    const length = file.size;
    try {
      await appendTo(file, [bytes]);
    } catch (error) {
      // The write will be retried, so nothing of it may remain.
      if (isDiskFull(error)) await file.truncate(length);
      throw error;
    }
    await syncFile(file);
  }

  async close(): Promise<void> {
    const file = this.#file;
    this.#file = null;
    await file?.close();
  }
}

export function scanSeal(bytes: Buffer, path: string): SealScan {
  let newest: SealedState | null = null;
  let flaw: CopyFlaw = '';
  let tailDamaged = false;
  for (const line of linesOf(bytes)) {
    const found = decodeSealed(line);
    if (found === 'torn') {
      if (flaw === '') flaw = 'torn';
    } else if (found === 'damaged') {
      flaw = 'damaged';
      tailDamaged = true;
    } else if ('format' in found) {
      throw unknownFormat(path, found.format);
    } else if (newest === null || found.counter > newest.counter) {
      newest = found;
      tailDamaged = false;
    }
  }
  // The first line is written by an atomic rename, so no crash leaves a file without one.
  if (newest === null) return { newest, flaw: 'damaged', tailDamaged: true };
  return { newest, flaw, tailDamaged };
}

/** Lines with their line feeds. Zeros at the end were allocated but not written before a crash. */
function linesOf(bytes: Buffer): string[] {
  let end = bytes.length;
  while (end > 0 && bytes[end - 1] === 0) end--;
  const text = bytes.subarray(0, end).toString('utf8');
  return text.match(/[^\n]*\n|[^\n]+$/g) ?? [];
}
