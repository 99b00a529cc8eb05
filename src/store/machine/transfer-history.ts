// The finished imports and exports. The side that a part has left keeps an outdated copy, and a
// repeated command would bring it back. The keys cannot show that, since a queue may be empty.

import { EXPORT_LEVEL } from '../../base/feature-levels.js';
import type { FinishedTransfer, TransferHost } from '../commands/spec.js';
import { covers } from '../keyspace/key-part.js';
import type { StatePart } from './parts.js';

/** The oldest record goes first. */
const RECORDS_MAX = 256;

export class TransferHistory implements TransferHost, StatePart {
  readonly name = 'transfers';
  readonly since = EXPORT_LEVEL;
  records: readonly FinishedTransfer[] = [];

  /** Replaces the earlier transfers of its keys in the same direction, with the same peer. */
  add(record: FinishedTransfer): void {
    this.forget(
      (old) => old.kind === record.kind && old.peer === record.peer && covers(record, old),
    );
    this.records = [...this.records, record].slice(-RECORDS_MAX);
  }

  forget(isObsolete: (record: FinishedTransfer) => boolean): void {
    this.records = this.records.filter((record) => !isObsolete(record));
  }

  save(): () => void {
    const { records } = this;
    return () => this.load(records);
  }

  dump(): readonly FinishedTransfer[] {
    return this.records;
  }

  load(records: readonly FinishedTransfer[] | undefined): void {
    this.records = records ?? [];
  }
}
