// Watches the recipient file. While it is missing, empty or half written, the previous list stays
// in use. If most addresses disappear at once, they get 450 instead of 550 for an hour.

import { statSync } from 'node:fs';
import { reasonOf } from '../../base/errors.js';
import { decodeText } from '../../base/text/text-encoding.js';
import type { Logger } from '../../observe/logger.js';
import { readSmallFile } from '../../platform/files/small-file.js';
import type { Clock, Timer } from '../../platform/time/clock.js';
import { formatWarnings } from '../list-file.js';
import { type RecipientTable, readRecipients } from './recipient-table.js';

/** About two million addresses. */
const FILE_BYTES_MAX = 64 * 1024 * 1024;
const POLL_MS = 1_000;
/** A file without a final newline is accepted once it is unchanged for this many polls. */
const UNTERMINATED_POLLS = 10;
const MASS_REMOVAL_GRACE_MS = 3_600_000;
/** Removing up to this many addresses is never treated as truncation. */
const MASS_REMOVAL_MIN = 10;

export interface FileContents {
  readonly table: RecipientTable;
  /** Warnings about skipped or ambiguous lines, as `path:line: message`. */
  readonly warnings: readonly string[];
  readonly isEnded: boolean;
  /** The file's fingerprint when it was read. */
  readonly state: string;
}

/** Throws if the file is unreadable or contains no address. */
export function readRecipientFile(path: string): FileContents {
  const state = fileFingerprint(path);
  const bytes = readSmallFile(path, FILE_BYTES_MAX);
  if (bytes === null) throw new Error(`is larger than ${FILE_BYTES_MAX} bytes`);
  const text = decodeText(bytes);
  const { table, warnings } = readRecipients(text);
  if (table.size === 0) {
    const [first] = warnings;
    const why = first === undefined ? 'expected one per line' : `line ${first.line}: ${first.what}`;
    throw new Error(`has no address; ${why}`);
  }
  return { table, warnings: formatWarnings(path, warnings), isEnded: /[\r\n]$/.test(text), state };
}

function fileFingerprint(path: string): string {
  try {
    const { mtimeMs, size, ino } = statSync(path);
    return `${mtimeMs} ${size} ${ino}`;
  } catch (error) {
    return reasonOf(error);
  }
}

export class RecipientFile {
  readonly #path: string;
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #timer: Timer;
  #table: RecipientTable;
  /** The previous list, kept while the file appears to be truncated. */
  #previousTable: RecipientTable | null = null;
  #graceUntil = 0;
  #lastReadFingerprint: string;
  #lastPollFingerprint: string;
  #stablePolls = 0;
  /** The last contents that were accepted. */
  contents: FileContents;
  /** The last reload error; empty if there is none. */
  problem = '';

  constructor(path: string, contents: FileContents, clock: Clock, log: Logger) {
    this.#path = path;
    this.#clock = clock;
    this.#log = log;
    this.contents = contents;
    this.#lastReadFingerprint = contents.state;
    this.#lastPollFingerprint = contents.state;
    this.#table = this.#warnAndGetTable(contents);
    this.#timer = clock.every(POLL_MS, () => this.look());
  }

  close(): void {
    this.#timer.cancel();
  }

  /** Null if the domain is not listed; `unsure` if the address vanished in a mass removal. */
  has(address: string): boolean | 'unsure' | null {
    const answer = this.#table.has(address);
    return answer !== true && this.#graceTable?.has(address) === true ? 'unsure' : answer;
  }

  /** Reloads a changed file once it has been stable for one poll. */
  look(): void {
    const state = fileFingerprint(this.#path);
    this.#stablePolls = state === this.#lastPollFingerprint ? this.#stablePolls + 1 : 0;
    this.#lastPollFingerprint = state;
    if (
      state === this.#lastReadFingerprint ||
      (this.#stablePolls !== 1 && this.#stablePolls !== UNTERMINATED_POLLS)
    )
      return;
    try {
      const contents = readRecipientFile(this.#path);
      if (!contents.isEnded && this.#stablePolls === 1) return;
      this.#detectMassRemoval(contents.table);
      this.#table = this.#warnAndGetTable(contents);
      this.contents = contents;
      this.problem = '';
      this.#log.info('Recipient file reloaded', { file: this.#path, count: this.#table.size });
    } catch (error) {
      const reason = reasonOf(error);
      this.problem = `still using the previous recipient list: ${this.#path}: ${reason}`;
      this.#log.warn('Recipient file reload failed; keeping the previous list', {
        file: this.#path,
        reason,
      });
    }
    this.#lastReadFingerprint = state;
  }

  #warnAndGetTable({ table, warnings }: FileContents): RecipientTable {
    for (const what of warnings) this.#log.warn('Unclear line in the recipient file', { what });
    return table;
  }

  get #graceTable(): RecipientTable | null {
    return this.#clock.monotonic() < this.#graceUntil ? this.#previousTable : null;
  }

  #detectMassRemoval(next: RecipientTable): void {
    const before = this.#graceTable ?? this.#table;
    const lost = before.countWithout(next);
    const isMost = lost > MASS_REMOVAL_MIN && lost > before.size / 2;
    this.#previousTable = isMost ? before : null;
    if (!isMost) return;
    this.#graceUntil = this.#clock.monotonic() + MASS_REMOVAL_GRACE_MS;
    const text =
      'Most recipients were removed from the file: they get 450 for an hour, or until SIGHUP, then 550';
    this.#log.warn(text, { file: this.#path, count: lost });
  }
}
