// Reads and writes hashes with field expiry, in the Redis format (which Helios uses) and the Valkey
// format. Imports skip expired fields.

import type { Steps } from '../../base/steps.js';
import { HashValue } from '../../keyspace/hash.js';
import { NAME, VALUE } from '../../keyspace/row-block.js';
import { countEdits } from '../../keyspace/work.js';
import type { ValueOrigin } from './format.js';
import { once, type RdbInput, type ResumableRead, repeat } from './input.js';
import { type RdbOutput, writeRows } from './output.js';
import { decodeBlob, readListpack } from './packed-input.js';

/** Valkey stores -1 for a field without an expiry. */
const NO_EXPIRY_BYTES = '\xff'.repeat(8);

class HashBuilder {
  readonly #hash: HashValue;
  readonly #now: number;

  constructor({ limits, now, isOwn }: ValueOrigin) {
    this.#hash = new HashValue(limits);
    this.#hash.convertToHashtable();
    this.#now = isOwn ? 0 : now;
  }

  /** `expireAt`: ms since 1970, or 0 or less for never. */
  add(field: string, value: string, expireAt: number): void {
    if (expireAt > 0 && expireAt <= this.#now) return;
    this.#hash.set(field, value);
    if (expireAt > 0) this.#hash.setExpireAt(field, expireAt);
  }

  /** Null if all fields have expired. */
  finish(): HashValue | null {
    countEdits(this.#hash.size);
    return this.#hash.size === 0 ? null : this.#hash;
  }
}

/** Redis format: the earliest expiry, then each field preceded by its offset from that time. */
export function* readExpiringFields(
  input: RdbInput,
  origin: ValueOrigin,
): ResumableRead<HashValue | null> {
  const fields = new HashBuilder(origin);
  const { first, count } = yield* once(input, () => ({
    first: input.int64(),
    count: input.count(3),
  }));
  yield* repeat(input, count, () => {
    const distance = Number(input.wideLength());
    const expireAt = distance === 0 ? 0 : first + distance - 1;
    fields.add(input.string(), input.string(), expireAt);
  });
  return fields.finish();
}

/** Writes the Redis or the Valkey format, depending on `out`. */
export function writeExpiringFields(out: RdbOutput, hash: HashValue): Steps {
  if (out.isForValkey) return writeValkeyFields(out, hash);
  const first = hash.nextExpiry;
  out.time(first);
  out.length(hash.size);
  return writeRows(out, hash.rows!, (block, row) => {
    const expireAt = block.number(row);
    out.length(expireAt === 0 ? 0 : expireAt - first + 1);
    out.cell(block, row, NAME);
    out.cell(block, row, VALUE);
  });
}

function writeValkeyFields(out: RdbOutput, hash: HashValue): Steps {
  out.length(hash.size);
  return writeRows(out, hash.rows!, (block, row) => {
    const expireAt = block.number(row);
    out.cell(block, row, NAME);
    out.cell(block, row, VALUE);
    if (expireAt === 0) out.raw(NO_EXPIRY_BYTES);
    else out.uint64(expireAt);
  });
}

/** Redis format: the earliest expiry, then a listpack of fields, values and expiries. */
export function readExpiringListpack(input: RdbInput, origin: ValueOrigin): HashValue | null {
  input.int64();
  const items = decodeBlob(input, readListpack);
  if (items.length % 3 !== 0) throw input.fail('a field has no value or no time');
  const fields = new HashBuilder(origin);
  for (let i = 0; i < items.length; i += 3) {
    fields.add(items[i]!, items[i + 1]!, Number(items[i + 2]));
  }
  return fields.finish();
}

/** Valkey: each field and value is followed by its time. */
export function* readValkeyFields(
  input: RdbInput,
  origin: ValueOrigin,
): ResumableRead<HashValue | null> {
  const fields = new HashBuilder(origin);
  const count = yield* once(input, () => input.count(10));
  yield* repeat(input, count, () => fields.add(input.string(), input.string(), input.int64()));
  return fields.finish();
}
