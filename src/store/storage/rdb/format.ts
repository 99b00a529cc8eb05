// The constants of the RDB format (of Redis 8.8 and Valkey 9), and the error for invalid RDB data.

import { OperationalError } from '../../../base/errors.js';
import type { PackingLimits } from '../../keyspace/packing-limits.js';

/** The version written. Redis 7.0 and 7.2 read it. It has no listpack sets, which came with 11. */
export const RDB_VERSION = 10;
/** Written instead if any hash field has an expiry. Requires Redis 7.4. */
export const RDB_VERSION_EXPIRING = 12;
/** In the DUMP of a stream with idempotent IDs. Requires Redis 8.6. */
export const RDB_VERSION_IDEMPOTENT = 13;
/** The last version that Redis and Valkey have in common. */
export const RDB_VERSION_SHARED = 11;
/** The first Valkey-only version. Newer files load if all their types and opcodes are known. */
export const RDB_VERSION_VALKEY = 80;

export const OPCODE = {
  /** Module metadata in Redis; a slot migration in Valkey. */
  keyMeta: 243,
  slotInfo: 244,
  function2: 245,
  functionPre: 246,
  moduleAux: 247,
  idle: 248,
  freq: 249,
  aux: 250,
  resizeDb: 251,
  expireMs: 252,
  expireSeconds: 253,
  selectDb: 254,
  eof: 255,
} as const;

export const TYPE = {
  string: 0,
  list: 1,
  set: 2,
  zset: 3,
  hash: 4,
  zset2: 5,
  /** A module value, which can be skipped without the module. */
  module: 7,
  hashZipmap: 9,
  listZiplist: 10,
  setIntset: 11,
  zsetZiplist: 12,
  hashZiplist: 13,
  listQuicklist: 14,
  stream: 15,
  hashListpack: 16,
  zsetListpack: 17,
  listQuicklist2: 18,
  /** Adds counters and the highest deleted id. */
  stream2: 19,
  setListpack: 20,
  /** Adds each consumer's active time. */
  stream3: 21,
  /** Stores each field's expiry relative to the earliest expiry. */
  hashExpiring: 24,
  hashExpiringListpack: 25,
  /** Adds the producers' idempotency ids. */
  stream4: 26,
  /** Adds the entries released with XNACK. */
  stream5: 27,
  /** Valkey's 22; see `typeOf`. */
  hashExpiringValkey: 0x116,
} as const;

/**
 * Maps a type byte to TYPE. Redis and Valkey number their newer types differently, so Valkey's get
 * 0x100 added. Returns the invalid type 255 if the type is too new for `version`.
 */
export function typeOf(byte: number, version: number): number {
  if (byte <= TYPE.stream3) return byte;
  if (version <= RDB_VERSION_SHARED) return OPCODE.eof;
  return version < RDB_VERSION_VALKEY ? byte : byte + 0x100;
}

/** Containers of the nodes of a list: a single element, or a listpack. */
export const LIST_CONTAINER = { plain: 1, packed: 2 } as const;

/**
 * AUX field before a key, for what does not follow from its RDB type and value: the encoding of a
 * set, a stream's idempotent IDs and when its consumers were active, or the length of a list with
 * several nodes. Redis ignores it.
 */
export const ENCODING_HINT = 'helios-encoding';

/** In a stream's hint, precedes the idempotent IDs. */
export const IDEMPOTENCY_MARK = ',;';

/** The context for decoding a value. */
export interface ValueOrigin {
  /** The ENCODING_HINT before the key, or empty. */
  readonly hint: string;
  /** True if the value comes from a checksummed file that Helios wrote. */
  readonly isOwn: boolean;
  readonly limits: Readonly<PackingLimits>;
  /** Unix ms. Hash fields that have expired by then are skipped. */
  readonly now: number;
}

/** AUX field for function libraries. On disk it is empty: they follow as OPCODE.function2. */
export const FUNCTIONS = 'helios-level-3-functions';

/** AUX field with the cached scripts. In a file its value is a JSON array. */
export const SCRIPTS = 'helios-part-scripts';

/** AUX field with the popped elements that await their confirmation, also as a JSON array. */
export const KEPT_POPS = 'helios-level-8-kept-pops';

export function isJsonList(field: string): boolean {
  return field === SCRIPTS || field === KEPT_POPS;
}

/** These three fields can be large, so in memory they are lists that share the state's strings. */
export type AuxValue = string | readonly string[];
export type AuxFields = ReadonlyMap<string, AuxValue>;

/** AUX field after SELECTDB: the key table's slot count and free slots, as little-endian u32. */
export const LAYOUT = 'helios-layout';

/**
 * AUX field after the last key: digest and number of keys, and the CRC-32 of all bytes before this
 * text, as `%016x N %08x`. Redis ignores it.
 */
export const DIGEST = 'helios-digest';

export function crc32Text(crc: number): string {
  return crc.toString(16).padStart(8, '0');
}

/** The first AUX field. It announces a CRC-32 in DIGEST, ten times faster than the CRC-64. */
export const CHECKSUM = 'helios-checksum';

export class RdbError extends OperationalError {
  /** Code E_RDB. `offset` is the position in the file, and `what` describes the error. */
  constructor(offset: number, what: string) {
    super('E_RDB', `the RDB data is invalid at offset ${offset}: ${what}`);
  }
}
