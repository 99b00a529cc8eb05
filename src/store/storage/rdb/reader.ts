// Reads an RDB file: the opcodes around the values, the digest of the keys and the checksum at the
// end. The keys are loaded into an empty keyspace, or only verified. Invalid data rejects with
// RdbError (E_RDB with the offset); the keyspace is then incomplete and must be discarded.

import type { ByteSpan } from '../../../base/text/latin1.js';
import type { FilesToRead } from '../../../platform/files/disk.js';
import { newSpan } from '../../keyspace/cell.js';
import { Digest } from '../../keyspace/digest.js';
import type { ByteKind, KeyTable } from '../../keyspace/key-table.js';
import { DATABASE_COUNT, type Keyspace } from '../../keyspace/keyspace.js';
import { DEFAULT_LIMITS } from '../../keyspace/packing-limits.js';
import { isLarge, type Value } from '../../keyspace/value.js';
import type { Pacer } from '../../platform/pacer.js';
import { damagedSnapshot } from '../storage-errors.js';
import { readMagic } from './aux-fields.js';
import {
  type AuxFields,
  type AuxValue,
  CHECKSUM,
  crc32Text,
  DIGEST,
  ENCODING_HINT,
  FUNCTIONS,
  isJsonList,
  LAYOUT,
  OPCODE,
  RDB_VERSION_SHARED,
  RdbError,
  TYPE,
  typeOf,
  type ValueOrigin,
} from './format.js';
import { NEED_MORE, type RdbInput, type ResumableRead } from './input.js';
import { JsonListReader } from './json-list.js';
import { RdbSource } from './source.js';
import { keyName, readModuleData, UnsupportedData, UnsupportedValueError } from './unsupported.js';
import { checkValue } from './value-check.js';
import { isKnownType, readRecord, readValue } from './value-reader.js';

export interface LoadReport {
  /** Scripts and libraries are empty if the file was only verified. */
  readonly aux: AuxFields;
  readonly keys: number;
  /** Digest of the keys, if the file was only verified: a load relies on the checksum. */
  readonly digest: Digest | null;
  readonly bytes: number;
  /** Size of the RDB part. Smaller than the file if an AOF follows (aof-use-rdb-preamble). */
  readonly rdbBytes: number;
  /** The code of each library of functions; latin1. */
  readonly libraries: readonly string[];
}

/** Loads only some keys, and collects their unsupported values instead of rejecting. */
export interface RdbSelection {
  /** The database that gets this key, or null if the key is skipped. */
  destinationOf(db: number, key: ByteSpan): number | null;
  readonly unsupported: UnsupportedData;
}

/** Loads the file. Lets the event loop run between chunks, or when the pacer requires it. */
export function loadRdb(
  disk: FilesToRead,
  path: string,
  keyspace: Keyspace,
  pacer: Pacer | null = null,
  selection: RdbSelection | null = null,
): Promise<LoadReport> {
  return readRdb(disk, path, keyspace, pacer, 0, selection);
}

/** Like loadRdb, but errors name the file. Imports skip hash fields that expired by `now`. */
export async function loadRdbFile(
  disk: FilesToRead,
  path: string,
  keyspace: Keyspace,
  now = 0,
): Promise<LoadReport> {
  try {
    return await readRdb(disk, path, keyspace, null, now);
  } catch (error) {
    throw error instanceof RdbError ? damagedSnapshot(path, error) : error;
  }
}

/**
 * Reads the whole file without keeping its keys. Rejects for the same errors as loadRdb, except for
 * a duplicate key, which changes the digest.
 */
export function verifyRdb(disk: FilesToRead, path: string, pacer: Pacer): Promise<LoadReport> {
  return readRdb(disk, path, null, pacer, 0);
}

async function readRdb(
  disk: FilesToRead,
  path: string,
  keyspace: Keyspace | null,
  pacer: Pacer | null,
  now: number,
  selection: RdbSelection | null = null,
): Promise<LoadReport> {
  const source = await RdbSource.open(disk, path);
  try {
    const loader = new RdbLoader(source.input, keyspace, now, selection);
    await source.run(() => loader.step(), pacer);
    if (selection === null) loader.unsupported.refuse(path);
    const { aux, keys, digest, libraries } = loader;
    const rdbBytes = source.input.offset;
    return { aux, keys, digest, bytes: source.size, rdbBytes, libraries };
  } finally {
    await source.close();
  }
}

/** The smallest encoded key: a type byte, two lengths, and one byte each of key and value. */
const KEY_BYTES_MIN = 5;
const CRC64_BYTES = 8;
/** New types are numbered upwards from 0, and new opcodes downwards from 255. */
const NEWER_OPCODES_MIN = 128;
/** Bytes skipped per step. */
const SKIP_BYTES = 64 * 1024;
const HELIOS_AUX_FIELD = 'helios-index';

class RdbLoader {
  readonly aux = new Map<string, AuxValue>();
  readonly digest: Digest | null;
  keys = 0;
  readonly libraries: string[] = [];
  readonly unsupported: UnsupportedData;
  readonly #selection: RdbSelection | null;
  readonly #input: RdbInput;
  /** Null when the file is only verified. */
  readonly #keyspace: Keyspace | null;
  readonly #now: number;
  #version = 0;
  /** Whether Helios has written the file, whose checksum is verified at the end. */
  #isHeliosFile = false;
  #db = 0;
  /** The database that gets the current key; null if the key is skipped. */
  #destination: number | null = 0;
  /** Values of the opcodes before the current key. */
  #expireAt = 0;
  #hint = '';
  readonly #keySpan = newSpan();
  readonly #valueSpan = newSpan();
  #pendingRead: ResumableRead<Value | null> | null = null;
  #listReader: JsonListReader | null = null;

  constructor(
    input: RdbInput,
    keyspace: Keyspace | null,
    now: number,
    selection: RdbSelection | null,
  ) {
    this.#selection = selection;
    this.unsupported = selection?.unsupported ?? new UnsupportedData();
    this.#input = input;
    this.#keyspace = keyspace;
    this.#now = now;
    this.digest = keyspace === null ? new Digest() : null;
  }

  /**
   * Reads one opcode or key, or goes on with a large value; false after the end. It may be repeated
   * with more input, so it changes nothing until it has read everything it needs.
   */
  step(): boolean {
    const input = this.#input;
    if (this.#version === 0) {
      this.#version = readMagic(input);
      return true;
    }
    if (this.#listReader?.step()) return true;
    if (this.#pendingRead !== null) {
      this.#continueValue(this.#pendingRead);
      return true;
    }
    if (this.unsupported.isEnd) return this.#skipToChecksum();
    const opcode = input.byte();
    if (opcode === OPCODE.eof) {
      this.#verifyTrailer();
      return false;
    }
    const handler = opcode < OPCODE.keyMeta ? undefined : OPCODE_HANDLERS.get(opcode);
    if (handler !== undefined) handler(this, input);
    else if (this.#isNewer(opcode)) this.#refuseNewer(opcode);
    else this.#readKey(typeOf(opcode, this.#version));
    return true;
  }

  /** The types and opcodes of the shared versions are final, so there an unknown one is damage. */
  #isNewer(opcode: number): boolean {
    if (opcode <= TYPE.stream3 || this.#version <= RDB_VERSION_SHARED) return false;
    return !isKnownType(typeOf(opcode, this.#version));
  }

  /** The checksum then tells whether the file is damaged instead. */
  #refuseNewer(opcode: number): void {
    const origin = `${opcode} of RDB version ${this.#version}`;
    if (opcode >= NEWER_OPCODES_MIN) {
      this.refuse(`a record with the unknown opcode ${origin}`, false);
      return;
    }
    const key = keyName(this.#input.blob());
    this.refuse(`the unknown type ${origin}`, false, `${key} in database ${this.#db} has`);
  }

  /** Skips to the checksum after a value of unknown length, to rule out corruption. */
  #skipToChecksum(): boolean {
    const left = this.#input.remaining - CRC64_BYTES;
    if (left > 0) {
      this.#input.bytes(Math.min(left, SKIP_BYTES));
      return true;
    }
    this.#checkCrc64();
    return false;
  }

  /** Records unsupported data, to be reported at the end. In a Helios file it means corruption. */
  refuse(what: string, isRead: boolean, place = ''): void {
    if (this.#isHeliosFile) throw this.#input.fail(`it holds ${`${place} ${what}`.trim()}`);
    this.unsupported.add(what, isRead, place);
  }

  readAux(): void {
    const name = this.#input.string();
    if (name === LAYOUT) {
      this.#readLayout(this.#input.blob());
      return;
    }
    if (isJsonList(name)) {
      this.#listReader = new JsonListReader(this.#input, this.#keyspace !== null);
      this.aux.set(name, this.#listReader.items);
      return;
    }
    if (name === DIGEST) this.#checkCrc32();
    const value = this.#input.string();
    if (name === CHECKSUM && this.#keyspace !== null) this.#input.omitCrc64();
    if (name === ENCODING_HINT) this.#hint = value;
    else this.aux.set(name, value);
    if (name === HELIOS_AUX_FIELD) this.#isHeliosFile = true;
  }

  /** Verifies the stored CRC-32 against all preceding bytes. */
  #checkCrc32(): void {
    const input = this.#input;
    const at = input.offset;
    // Read the whole field first, because checksums() discards input and prevents a retry.
    const stored = input.string().split(' ')[2];
    input.seek(at);
    if (!this.aux.has(CHECKSUM) || stored === crc32Text(input.checksums().crc32)) return;
    throw input.fail('the CRC-32 does not match');
  }

  readModuleAux(): void {
    const what = readModuleData(this.#input);
    if (what !== null) this.refuse(what, true);
  }

  readLibrary(): void {
    const code = this.#input.string();
    if (this.#keyspace !== null) this.libraries.push(code);
  }

  /**
   * Restores which slots of the table are free. Each must be below the slot count and occur once;
   * the other slots are for the keys that follow.
   */
  #readLayout(bytes: Buffer): void {
    const table = this.#wholeTable;
    const slotCount = bytes.length >= 4 ? bytes.readUInt32LE(0) : 0;
    const free = new Uint32Array(Math.max(0, (bytes.length >> 2) - 1));
    for (let i = 0; i < free.length; i++) free[i] = bytes.readUInt32LE(4 * i + 4);
    const keys = slotCount - free.length;
    const fresh = table === null || table.slotCount === 0;
    const possible = keys >= 0 && keys <= this.#input.remaining && fresh;
    if (!possible || !areDistinct(free, slotCount)) {
      throw this.#input.fail('the slot layout of a database is invalid');
    }
    table?.setLayout(slotCount, free);
  }

  /** The table of the current database, if it gets all of that database's keys. */
  get #wholeTable(): KeyTable | null {
    return this.#selection === null ? (this.#keyspace?.database(this.#db).table ?? null) : null;
  }

  /** Presizes the key table, if the announced key count is plausible. */
  readSizes(): void {
    const keys = this.#input.length();
    this.#input.length();
    if (keys <= this.#input.remaining / KEY_BYTES_MIN) this.#wholeTable?.expect(keys);
  }

  selectDb(): void {
    const db = this.#input.length();
    if (db >= DATABASE_COUNT && this.#selection === null) {
      throw this.#input.fail(`it uses database ${db}; Helios has ${DATABASE_COUNT} (0 to 15)`);
    }
    this.#db = db;
  }

  setExpiry(ms: number): void {
    if (!Number.isSafeInteger(ms)) throw this.#input.fail('an expiry is out of range');
    this.#expireAt = Math.max(ms, 1);
  }

  /**
   * Checks the number of keys and the digest, then the CRC-64 after the end opcode. Versions up to
   * 4 have no CRC. In a file of another program, all zeros mean that none was computed.
   */
  #verifyTrailer(): void {
    const input = this.#input;
    if (this.aux.has(FUNCTIONS)) this.aux.set(FUNCTIONS, this.libraries);
    const [digest, keys = String(this.keys)] = this.aux.get(DIGEST)?.toString().split(' ') ?? [];
    if (keys !== String(this.keys)) {
      throw input.fail(`it holds ${this.keys} keys, but should have ${keys}`);
    }
    if (this.digest !== null && digest !== undefined && digest !== String(this.digest)) {
      throw input.fail(`the digest of the keys is ${this.digest}, but the file has ${digest}`);
    }
    // Helios files are loaded without full validation, so they must have a checksum.
    if (this.#isHeliosFile && digest === undefined) throw input.fail('it has no digest');
    if (this.#version >= 5) this.#checkCrc64();
  }

  #checkCrc64(): void {
    const input = this.#input;
    const end = input.offset;
    const stored = Buffer.from(input.bytes(CRC64_BYTES));
    input.seek(end);
    const { crc64 } = input.checksums();
    input.bytes(CRC64_BYTES);
    const isUnset = stored.every((byte) => byte === 0) && !this.#isHeliosFile;
    if (crc64 === null || isUnset || stored.equals(crc64)) return;
    throw input.fail('the checksum does not match');
  }

  #readKey(type: number): void {
    this.#input.span(this.#keySpan);
    this.#destination =
      this.#selection === null ? this.#db : this.#selection.destinationOf(this.#db, this.#keySpan);
    if (type === TYPE.string || (this.#keyspace !== null && this.#isHeliosFile)) {
      const kind = readRecord(this.#input, type, this.#hint, this.#valueSpan);
      if (kind !== null) {
        this.#endKey(this.#loadRecord(kind));
        return;
      }
    }
    const limits = this.#keyspace?.limits ?? DEFAULT_LIMITS;
    const origin = { hint: this.#hint, isOwn: this.#isHeliosFile, limits, now: this.#now };
    this.#continueValue(this.#readValue(type, origin));
  }

  /** Reads a value and adds it to the digest. */
  *#readValue(type: number, origin: ValueOrigin): ResumableRead<Value | null> {
    if (this.digest !== null && this.#isHeliosFile) {
      const head = { db: this.#db, key: this.#keySpan, expireAt: this.#expireAt, hint: this.#hint };
      if (yield* checkValue(this.#input, type, head, this.digest)) {
        this.keys++;
        return null;
      }
    }
    const value = yield* readValue(this.#input, type, origin);
    if (value === null || this.digest === null) return value;
    if (isLarge(value)) yield* this.digest.addLarge(this.#db, this.#keySpan, value, this.#expireAt);
    else this.digest.add(this.#db, this.#keySpan, value, this.#expireAt);
    return value;
  }

  #continueValue(reading: ResumableRead<Value | null>): void {
    const next = this.#advanceRead(reading);
    if (next.done === true) {
      this.#pendingRead = null;
      this.#endKey(next.value === null || this.#loadValue(next.value));
      return;
    }
    if (this.#pendingRead === null) {
      this.#pendingRead = reading;
      this.#copyKey();
    }
    if (next.value === NEED_MORE) throw NEED_MORE;
  }

  /** Advances the reader. An unsupported value is recorded, unless its key is not needed. */
  #advanceRead(reading: ResumableRead<Value | null>): ReturnType<typeof reading.next> {
    try {
      return reading.next();
    } catch (error) {
      if (!(error instanceof UnsupportedValueError)) throw error;
      const { bytes, start, end } = this.#keySpan;
      const key = keyName(bytes.subarray(start, end));
      const isExpired = this.#expireAt > 0 && this.#expireAt <= this.#now;
      if (!error.isRead || !(isExpired || this.#destination === null)) {
        this.refuse(error.message, error.isRead, `${key} in database ${this.#db} is`);
      }
      return { done: true, value: null };
    }
  }

  /** Copies the key, because the window will move before the value is complete. */
  #copyKey(): void {
    const key = this.#keySpan;
    key.bytes = Buffer.from(key.bytes.subarray(key.start, key.end));
    key.end -= key.start;
    key.start = 0;
  }

  #endKey(isNew: boolean): void {
    if (!isNew) throw this.#input.fail('a key occurs twice');
    this.#expireAt = 0;
    this.#hint = '';
  }

  /** False if the key exists already. */
  #loadValue(value: Value): boolean {
    const key = this.#keySpan;
    this.keys++;
    if (this.#destination === null) return true;
    return this.#keyspace?.database(this.#destination).load(key, value, this.#expireAt) ?? true;
  }

  /** Fast path for values whose bytes can be copied without decoding. */
  #loadRecord(kind: ByteKind): boolean {
    const key = this.#keySpan;
    const value = this.#valueSpan;
    this.keys++;
    this.digest?.addString(this.#db, key, value, this.#expireAt);
    if (this.#destination === null) return true;
    const database = this.#keyspace?.database(this.#destination);
    return database?.loadRecord(key, kind, value, this.#expireAt) ?? true;
  }
}

const OPCODE_HANDLERS = new Map<number, (loader: RdbLoader, input: RdbInput) => void>([
  [OPCODE.aux, (loader) => loader.readAux()],
  [OPCODE.selectDb, (loader) => loader.selectDb()],
  [OPCODE.resizeDb, (loader) => loader.readSizes()],
  [OPCODE.expireMs, (loader, input) => loader.setExpiry(input.int64())],
  [OPCODE.expireSeconds, (loader, input) => loader.setExpiry(readSeconds(input) * 1000)],
  [OPCODE.freq, (_, input) => void input.byte()],
  [OPCODE.idle, (_, input) => void input.length()],
  [OPCODE.function2, (loader) => loader.readLibrary()],
  [OPCODE.slotInfo, (_, input) => void [input.length(), input.length(), input.length()]],
  [OPCODE.moduleAux, (loader) => loader.readModuleAux()],
  [OPCODE.functionPre, unsupportedOpcode('a function of a release candidate of Redis 7.0')],
  [OPCODE.keyMeta, unsupportedOpcode('metadata of a module, or slots that were being moved')],
]);

/** True if the slots are unique and in range. Avoids a Set, which holds at most 2^24 items. */
function areDistinct(slots: Uint32Array, slotCount: number): boolean {
  const seen = new Uint8Array(slotCount);
  for (const slot of slots) {
    if (slot >= slotCount || seen[slot] === 1) return false;
    seen[slot] = 1;
  }
  return true;
}

/** A handler for an unsupported opcode whose data cannot be skipped. */
function unsupportedOpcode(what: string): (loader: RdbLoader) => void {
  return (loader) => loader.refuse(what, false);
}

function readSeconds(input: RdbInput): number {
  return input.bytes(4).readInt32LE(0);
}
