// Reads committed entries from disk for a backup. Log segments are retained until they are
// archived, unless the backup stops making progress.

import { OperationalError } from '../../../base/errors.js';
import { pause } from '../../../platform/time/deadline.js';
import type { CopiedSegment, LogCopy } from '../../backup/copy.js';
import type { LogPosition } from '../../backup/moment.js';
import type { LoggedRecord } from '../../base/log-entry.js';
import type { Machine } from '../../machine/machine.js';
import { Pacer } from '../../platform/pacer.js';
import { HistoryReader } from '../../storage/log-history.js';
import { segmentHeader } from '../../storage/segment.js';
import type { GroupContext } from '../group-context.js';
import { SLICE_MS } from './snapshot-walk.js';

export interface LogCopyDeps extends Pick<GroupContext, 'store' | 'disk' | 'clock'> {
  readonly machine: Pick<Machine, 'appliedIndex'>;
  /** UUID of this member's data directory. */
  readonly uuid: () => string;
}

/** Target size of an archived segment. */
const SEGMENT_BYTES = 4 * 2 ** 20;
/** How long files are kept without progress, ms. */
const RETENTION_MS_MAX = 15 * 60_000;
/** How long to wait for an applied entry to appear on disk. */
const DISK_WAIT_MS_MAX = 10_000;
const POLL_MS = 5;

export class MemberLog implements LogCopy {
  readonly #deps: LogCopyDeps;
  readonly #reader: HistoryReader;
  /** The last archived index, and the time of the last progress. */
  #archivedIndex: number;
  #progressAt = 0;
  readonly #retentionHold: { readonly from: number };

  constructor(deps: LogCopyDeps, stored: number) {
    const { store, disk, clock } = deps;
    this.#deps = deps;
    this.#reader = new HistoryReader(disk, () => store.files, new Pacer(clock, SLICE_MS));
    this.#archivedIndex = stored;
    const neededFrom = (): number => this.#oldestNeededIndex();
    this.#retentionHold = {
      get from() {
        return neededFrom();
      },
    };
    store.copies.add(this.#retentionHold);
    this.moved();
  }

  get end(): number {
    const { appliedIndex } = this.#deps.machine;
    if (appliedIndex === this.#archivedIndex) this.moved();
    return appliedIndex;
  }

  /** Records progress, which extends the retention of log segments. */
  moved(): void {
    this.#progressAt = this.#deps.clock.monotonic();
  }

  async log(after: LogPosition): Promise<CopiedSegment> {
    if (after.index > this.#archivedIndex) {
      this.#archivedIndex = after.index;
      this.moved();
    }
    const first = after.index + 1;
    const known = await this.#reader.termAt(after.index);
    const records = await this.#readRecords(first);
    // A disaster recovery may have replaced the entries at these indexes.
    const isOther = known !== null && known !== after.term;
    if (isOther || records[0]!.record.term < after.term) throw logGapError(first);
    const { index, term, time } = records.at(-1)!.record;
    const header = segmentHeader(first, this.#deps.uuid());
    const bytes = Buffer.concat([header, ...records.map((record) => record.bytes)]);
    return { first, index, term, time, bytes };
  }

  close(): void {
    this.#deps.store.copies.delete(this.#retentionHold);
    void this.#reader.close();
  }

  #oldestNeededIndex(): number {
    const isUsed = this.#deps.clock.monotonic() - this.#progressAt < RETENTION_MS_MAX;
    return isUsed ? this.#archivedIndex : Number.POSITIVE_INFINITY;
  }

  /** Reads at least one record, or rejects with E_LOG_GAP. */
  async #readRecords(first: number): Promise<readonly LoggedRecord[]> {
    const { machine, clock } = this.#deps;
    const records: LoggedRecord[] = [];
    let bytes = 0;
    const more = async (): Promise<boolean> => {
      const next = first + records.length;
      const found = await this.#reader.read(next, machine.appliedIndex, SEGMENT_BYTES - bytes);
      for (const record of found) bytes += record.bytes.length;
      records.push(...found);
      return found.length > 0;
    };
    const until = clock.monotonic() + DISK_WAIT_MS_MAX;
    while (!(await more())) {
      const isLate = clock.monotonic() > until;
      if (isLate || this.#reader.bytesFrom(first) === null) throw logGapError(first);
      await pause(clock, POLL_MS);
    }
    while (bytes < SEGMENT_BYTES && (await more()));
    return records;
  }
}

function logGapError(index: number): OperationalError {
  const what = `entry ${index} is missing from this member's log, or does not continue the backup`;
  return new OperationalError('E_LOG_GAP', what);
}
