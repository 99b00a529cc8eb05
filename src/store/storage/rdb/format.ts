// The constants of the RDB format (of Redis 8.8 and Valkey 9), and the error for invalid RDB data.

import { OperationalError } from '../../../base/errors.js';
import type { PackingLimits } from '../../keyspace/packing-limits.js';

/** The version written. Redis 7.0 and 7.2 read it. It has no listpack sets, which came with 11. */
export const RDB_VERSION = 10;
/** Written instead if fields of a hash expire: the first version that has them, of Redis 7.4. */
export const RDB_VERSION_EXPIRING = 12;
/** The last version that Redis and Valkey have in common. */
export const RDB_VERSION_SHARED = 11;
/**
 * The first version of Valkey's own. A later one of either is read as long as all of it is known.
 */
export const RDB_VERSION_VALKEY = 80;

export const OPCODE = {
  /** Metadata of modules in Redis, a move of slots in Valkey. */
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
  /** A value of a module, which can be passed over without it. */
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
  /** With counters and deleted ids. */
  stream2: 19,
  setListpack: 20,
  /** With the times when consumers were active. */
  stream3: 21,
  /** With a time for each field, counted from the first of them. */
  hashExpiring: 24,
  hashExpiringListpack: 25,
  /** With the ids by which producers repeat an entry. */
  stream4: 26,
  /** With the entries that consumers gave back. */
  stream5: 27,
  /** Valkey's 22; see `typeOf`. */
  hashExpiringValkey: 0x116,
} as const;

/**
 * Redis and Valkey give the types after those they share other meanings: the ones of Valkey have
 * 0x100 added. 255, which is no type, for one that came later than the version.
 */
export function typeOf(byte: number, version: number): number {
  if (byte <= TYPE.stream3) return byte;
  if (version <= RDB_VERSION_SHARED) return OPCODE.eof;
  return version < RDB_VERSION_VALKEY ? byte : byte + 0x100;
}

/** Containers of the nodes of a list: a single element, or a listpack. */
export const NODE = { plain: 1, packed: 2 } as const;

/**
 * AUX field before a key, for what does not follow from its RDB type and value: the encoding of a
 * set, when the consumers of a stream were active, or the length of a list with several nodes.
 * Redis ignores it.
 */
export const ENCODING_HINT = 'helios-encoding';

/** What is known of a value besides its RDB type. */
export interface ValueOrigin {
  /** The ENCODING_HINT before the key, or empty. */
  readonly hint: string;
  /** Whether Helios has written it, in a file whose checksum is verified. */
  readonly isOwn: boolean;
  readonly limits: Readonly<PackingLimits>;
  /** Ms since 1970. Fields of hashes that have expired by then are left out. */
  readonly now: number;
}

/**
 * AUX field with the libraries of functions. In a file its value is empty, and they follow
 * the fields as Redis writes them, with OPCODE.function2.
 */
export const FUNCTIONS = 'helios-level-3-functions';

/** AUX field with the cached scripts. In a file its value is a JSON array. */
export const SCRIPTS = 'helios-part-scripts';

/** SCRIPTS and FUNCTIONS can be large, so in memory they are lists that share the cached strings. */
export type AuxValue = string | readonly string[];
export type AuxFields = ReadonlyMap<string, AuxValue>;

/**
 * AUX field after SELECTDB: slot count and free slots of the database's table, each as u32 little
 * endian.
 */
export const LAYOUT = 'helios-layout';

/**
 * AUX field after the last key: digest and number of keys, and the CRC-32 of all bytes before this
 * text, as `%016x N %08x`. Redis ignores it.
 */
export const DIGEST = 'helios-digest';

/**
 * The first AUX field, `crc32`: the file has the CRC-32 in DIGEST. A load relies on it, since the
 * CRC-64 at the end takes ten times as long.
 */
export const CHECKSUM = 'helios-checksum';

export class RdbError extends OperationalError {
  /** Byte offset in the file. */
  readonly offset: number;

  /** Code E_RDB. `what` describes the error. */
  constructor(offset: number, what: string) {
    super('E_RDB', `the RDB data is invalid at offset ${offset}: ${what}`);
    this.offset = offset;
  }
}
