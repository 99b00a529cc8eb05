// Reads an RDB file a few keys at a time, so the file may be larger than memory.

import { systemClock } from '../../platform/clock.js';
import { systemDisk } from '../../platform/disk.js';
import { Pacer } from '../../platform/pacer.js';
import { DataSize } from '../../store/keyspace/data-size.js';
import { Keyspace } from '../../store/keyspace/keyspace.js';
import { valueBytes } from '../../store/keyspace/value.js';
import { type LoadReport, loadRdb } from '../../store/storage/rdb/reader.js';
import { PIECE_BYTES, valueCommands } from './large-values.js';
import type { ImportTarget, KeyCommand } from './target.js';

/** Bytes of keys and values that are loaded before they are passed on. */
const BATCH_BYTES = 256 * 1024;

type BatchConsumer = (keyspace: Keyspace) => Promise<void> | void;

export interface RdbSummary {
  readonly keys: number;
  readonly size: DataSize;
  readonly libraries: readonly string[];
}

/** Interrupts the loader to pass on and drop the keys loaded so far. */
class BatchingPacer extends Pacer {
  readonly keyspace = new Keyspace();
  readonly #consumeBatch: BatchConsumer;

  constructor(consume: BatchConsumer) {
    super(systemClock, 0);
    this.#consumeBatch = consume;
  }

  override get due(): boolean {
    return this.keyspace.bytes > BATCH_BYTES;
  }

  override async rest(): Promise<void> {
    await this.#consumeBatch(this.keyspace);
    for (const db of this.keyspace.databases) if (db.size > 0) db.flush();
  }
}

async function readInBatches(path: string, consume: BatchConsumer): Promise<LoadReport> {
  const drain = new BatchingPacer(consume);
  const report = await loadRdb(systemDisk, path, drain.keyspace, drain);
  await drain.rest();
  return report;
}

/** Yields the commands that recreate every value of at least `bytesMin` bytes. */
function* commandsOf(keyspace: Keyspace, bytesMin: number): Generator<KeyCommand> {
  for (const db of keyspace.databases) {
    for (const key of [...db.unorderedKeys(0)]) {
      const value = db.peek(key, 0)!;
      if (valueBytes(value) < bytesMin) continue;
      for (const args of valueCommands(key, value, db.expireAt(key))) yield [db.index, args];
    }
  }
}

/** A dry run: rejects if the file has an unsupported value, or an element that is too large. */
export async function checkRdb(path: string, target: ImportTarget): Promise<RdbSummary> {
  const size = new DataSize();
  const { keys, libraries } = await readInBatches(path, (keyspace) => {
    size.add(keyspace.total);
    for (const command of commandsOf(keyspace, PIECE_BYTES)) target.checkSize(command);
  });
  return { keys, size, libraries };
}

export async function sendRdb(
  path: string,
  target: ImportTarget,
  onSent: (keys: number) => void,
): Promise<void> {
  await readInBatches(path, async (keyspace) => {
    await target.copy(commandsOf(keyspace, 0));
    onSent(keyspace.databases.reduce((sum, { size }) => sum + size, 0));
  });
}
