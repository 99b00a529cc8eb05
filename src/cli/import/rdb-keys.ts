// Reads an RDB file a few keys at a time, so the file may be larger than memory.

import type { ByteSpan } from '../../base/text/latin1.js';
import { systemDisk } from '../../platform/files/disk.js';
import { systemClock } from '../../platform/time/clock.js';
import { DATABASE_COUNT, Keyspace } from '../../store/keyspace/keyspace.js';
import { valueBytes } from '../../store/keyspace/value.js';
import { Pacer } from '../../store/platform/pacer.js';
import { loadRdb } from '../../store/storage/rdb/reader.js';
import { UnsupportedData } from '../../store/storage/rdb/unsupported.js';
import { CliError } from '../frame/errors.js';
import { valueCommands } from './large-values.js';
import type { Part } from './part.js';
import type { KeyCommand } from './stream-parser.js';
import type { ImportTarget } from './target.js';

/** Bytes of keys and values that are loaded before they are passed on. */
const BATCH_BYTES = 256 * 1024;

type BatchConsumer = (keyspace: Keyspace) => Promise<void> | void;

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

/** Passes on the keys of the part under the target's database. Returns the function libraries. */
export async function readInBatches(
  path: string,
  part: Part | null,
  unsupported: UnsupportedData,
  consume: BatchConsumer,
): Promise<readonly string[]> {
  const destinationOf = (db: number, { bytes, start, end }: ByteSpan): number | null => {
    if (part !== null)
      return part.has({ db, key: bytes.latin1Slice(start, end) }) ? part.targetDb : null;
    if (db < DATABASE_COUNT) return db;
    throw new CliError(missingDatabaseText(db));
  };
  const drain = new BatchingPacer(consume);
  const selection = { destinationOf, unsupported };
  const { libraries } = await loadRdb(systemDisk, path, drain.keyspace, drain, selection);
  await drain.rest();
  return libraries;
}

export function missingDatabaseText(db: number): string {
  return (
    `the source uses database ${db}; Helios has 0 to ${DATABASE_COUNT - 1}: import one database ` +
    'at a time, and renumber this one with --to-db'
  );
}

/** Yields the commands that recreate every value of at least `bytesMin` bytes. */
export function* commandsOf(keyspace: Keyspace, bytesMin: number): Generator<KeyCommand> {
  for (const db of keyspace.databases) {
    for (const key of [...db.unorderedKeys(0)]) {
      const value = db.peek(key, 0)!;
      if (valueBytes(value) < bytesMin) continue;
      for (const args of valueCommands(key, value, db.expireAt(key))) yield [db.index, args];
    }
  }
}

export async function sendRdb(
  path: string,
  target: ImportTarget,
  onSent: (keys: number) => void,
): Promise<void> {
  await readInBatches(path, target.part, new UnsupportedData(), async (keyspace) => {
    await target.copy(commandsOf(keyspace, 0));
    onSent(keyspace.size);
  });
}
