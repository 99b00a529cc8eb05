// Applies entries to the state machine, except those excluded with -skip-entry because they crash
// every member. If applying fails, the error identifies the entry.

import { OperationalError } from '../../../base/errors.js';
import { FLOOR_LEVEL } from '../../../base/feature-levels.js';
import type { Logger } from '../../../observe/logger.js';
import type { LoggedRecord, LogRecord } from '../../base/log-entry.js';
import { MissingValueError } from '../../base/value-storage.js';
import type { Machine, ResultSink } from '../../machine/machine.js';
import type { EntryMark } from '../../settings/entry-mark.js';
import { crcOf } from '../../storage/record.js';
import type { ReloadBackoff } from '../reload-backoff.js';
import { commandPreview, type SuspectEntries } from './suspect-entries.js';

export class EntryApplier {
  /** Index of the last entry that was skipped; 0 for none. */
  lastSkipped = 0;
  /** Index of the entry that raised older data to the floor; 0 if none was applied. */
  raisedAt = 0;
  /** Null in programs that only read a data directory. */
  suspects: SuspectEntries | null = null;
  readonly #machine: Machine;
  readonly #logger: Pick<Logger, 'warn' | 'error'>;
  readonly #crcsToSkip = new Map<number, string>();
  readonly #reloads: Pick<ReloadBackoff, 'failedIndex'>;

  /** Construct this after loading the snapshot and before applying any entry. */
  constructor(
    machine: Machine,
    skips: readonly EntryMark[],
    logger: Pick<Logger, 'warn' | 'error'>,
    reloads: Pick<ReloadBackoff, 'failedIndex'> = { failedIndex: 0 },
  ) {
    this.#reloads = reloads;
    this.#machine = machine;
    this.#logger = logger;
    for (const { index, crc } of skips) {
      if (index > machine.appliedIndex) this.#crcsToSkip.set(index, crc);
      else logger.warn('-skip-entry has no effect: the entry is in the snapshot', { index, crc });
    }
  }

  /** True if the next entry failed on a dropped mail body before a reload, and could fail again. */
  get isBlocked(): boolean {
    const { appliedIndex, keyspace } = this.#machine;
    return appliedIndex + 1 === this.#reloads.failedIndex && keyspace.externalValues.dropped > 0;
  }

  apply(logged: LoggedRecord, sink: ResultSink): void {
    const { record } = logged;
    if (this.#crcsToSkip.size > 0 && this.#isSkipped(logged)) {
      this.#machine.skip(record, sink);
      return;
    }
    this.suspects?.beforeApply(logged);
    try {
      if (record.kind === 'config') this.#applyConfig(record, sink);
      else this.#machine.apply(record, sink);
    } catch (error) {
      if (error instanceof MissingValueError) this.#reloads.failedIndex = record.index;
      if (error instanceof OperationalError) throw error;
      throw this.#reportApplyFailure(logged, error);
    } finally {
      this.suspects?.afterApply();
    }
  }

  #applyConfig(record: LogRecord, sink: ResultSink): void {
    const machine = this.#machine;
    const isOlderData = machine.appliedIndex > 0 && machine.level < FLOOR_LEVEL;
    machine.apply(record, sink);
    if (isOlderData && machine.level >= FLOOR_LEVEL) this.raisedAt = record.index;
  }

  #isSkipped({ record, bytes }: LoggedRecord): boolean {
    const { index } = record;
    const given = this.#crcsToSkip.get(index);
    if (given === undefined) return false;
    const crc = crcOf(bytes);
    if (given !== crc) {
      const event = '-skip-entry has no effect: the entry has another CRC';
      this.#logger.warn(event, { index, crc, given });
      return false;
    }
    this.lastSkipped = index;
    this.#logger.warn('Entry skipped', { index, crc, writes: countWrites(record) });
    return true;
  }

  #reportApplyFailure({ record, bytes }: LoggedRecord, error: unknown): OperationalError {
    const { index } = record;
    const stack = error instanceof Error ? error.stack : undefined;
    this.#logger.error('Bug: an entry cannot be applied', { index, error: String(error), stack });
    const command = this.#machine.lastCommand(record);
    const at = command === null ? record.kind : commandPreview(command);
    const mark = `${index}:${crcOf(bytes)}`;
    return new OperationalError(
      'E_ENTRY',
      `entry ${mark} of the log cannot be applied (${at}): ${String(error)}. If every member crashes ` +
        `here, start all of them with -skip-entry=${mark}, which skips the ` +
        `${countWrites(record)} writes of the entry. If only this member does, start it with empty ` +
        'directories: it gets its data from the others.',
      { cause: error },
    );
  }
}

function countWrites({ runs }: LogRecord): number {
  return runs.reduce((sum, { count }) => sum + count, 0);
}
