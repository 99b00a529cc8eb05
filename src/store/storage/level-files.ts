// Checks LevelDB's files before LevelDB opens them. LevelDB is native code: some damage makes it
// abort the process without a useful message, and it does not verify checksums when it reads
// tables. So CURRENT, the MANIFEST and every table are verified here against the checksums in them
// (see doc/log_format.md and doc/table_format.md of LevelDB). LevelDB checks its write-ahead logs
// itself and drops damaged records; the stable store detects that by its counter.

import { crc32c } from '../../platform/crypto/checksum.js';
import type { Disk } from '../../platform/files/disk.js';

/** Log format: blocks of this size. No record crosses a block; each has a 7-byte header. */
const BLOCK_BYTES = 32_768;
const RECORD_HEADER_BYTES = 7;
const LAST_RECORD_TYPE = 4;
/** Table format: two block handles padded to 40 bytes, then the magic number. */
const FOOTER_BYTES = 48;
const TABLE_MAGIC = Buffer.from([0x57, 0xfb, 0x80, 0x8b, 0x24, 0x75, 0x47, 0xdb]);
/** Compression type and checksum after each block. */
const TRAILER_BYTES = 5;
const UNCOMPRESSED = 0;

const LEVELDB_FILE = /^(?:CURRENT|LOG|LOG\.old|MANIFEST-\d+|\d+\.(?:log|ldb|sst|dbtmp))$/;
const FIRST_MANIFEST = 'MANIFEST-000001';

/** Directory for the files of a damaged LevelDB. One copy is kept. */
export const DAMAGED_LEVELDB_DIR = 'damaged-leveldb';

/** Describes any damage to the LevelDB files in `directory`; empty if there is none. */
export async function findLevelDbDamage(disk: Disk, directory: string): Promise<string> {
  const names = (await disk.list(directory)).filter((name) => LEVELDB_FILE.test(name)).sort();
  if (!names.includes('CURRENT')) {
    const data = names.find((name) => /^MANIFEST|\.(?:log|ldb|sst)$/.test(name));
    return data === undefined ? '' : `CURRENT is missing beside ${data}`;
  }
  const current = (await disk.readFile(`${directory}/CURRENT`)).latin1Slice();
  const manifest = /^(MANIFEST-\d+)\n$/.exec(current)?.[1];
  if (manifest === undefined) return 'CURRENT names no manifest';
  if (!names.includes(manifest)) return `${manifest}, which CURRENT names, is missing`;
  const wrong = manifestDamage(await disk.readFile(`${directory}/${manifest}`));
  if (wrong !== '') return `${manifest} ${wrong}`;
  for (const name of names) {
    if (!/\.(?:ldb|sst)$/.test(name)) continue;
    const fault = tableDamage(await disk.readFile(`${directory}/${name}`));
    if (fault !== '') return `${name} ${fault}`;
  }
  return '';
}

/** Removes a half-created LevelDB. It holds no data as long as its first manifest exists. */
export async function removeUnfinishedLevelDb(disk: Disk, directory: string): Promise<void> {
  const names = (await disk.list(directory)).filter((name) => LEVELDB_FILE.test(name));
  if (!names.includes(FIRST_MANIFEST) || (await findLevelDbDamage(disk, directory)) === '') return;
  for (const name of names) if (name !== FIRST_MANIFEST) await disk.remove(`${directory}/${name}`);
  await disk.syncDirectory(directory);
  await disk.remove(`${directory}/${FIRST_MANIFEST}`);
}

/** Moves LevelDB's files to a subdirectory and deletes what was there before. */
export async function setLevelDbAside(disk: Disk, directory: string): Promise<string> {
  const aside = `${directory}/${DAMAGED_LEVELDB_DIR}`;
  await disk.makeDirectory(aside);
  for (const name of await disk.list(aside)) await disk.remove(`${aside}/${name}`);
  for (const name of await disk.list(directory)) {
    if (LEVELDB_FILE.test(name)) await disk.rename(`${directory}/${name}`, `${aside}/${name}`);
  }
  await disk.syncDirectory(directory);
  return aside;
}

/** A manifest uses the log format. An incomplete last record is a torn write, not damage. */
export function manifestDamage(bytes: Buffer): string {
  let at = 0;
  let records = 0;
  while (at < bytes.length) {
    const left = BLOCK_BYTES - (at % BLOCK_BYTES);
    if (left < RECORD_HEADER_BYTES) {
      at += left;
      continue;
    }
    const torn = records > 0 ? '' : 'has no whole record';
    if (at + RECORD_HEADER_BYTES > bytes.length) return torn;
    const length = bytes.readUInt16LE(at + 4);
    const type = bytes[at + 6]!;
    const end = at + RECORD_HEADER_BYTES + length;
    if (RECORD_HEADER_BYTES + length > left || type < 1 || type > LAST_RECORD_TYPE) {
      return `is damaged at offset ${at}`;
    }
    if (end > bytes.length) return torn;
    const covered = bytes.subarray(at + 6, end);
    if (unmask(bytes.readUInt32LE(at)) !== crc32c(covered)) return `is damaged at offset ${at}`;
    at = end;
    records++;
  }
  return records > 0 ? '' : 'has no whole record';
}

export function tableDamage(bytes: Buffer): string {
  const footer = bytes.length - FOOTER_BYTES;
  if (footer < 0 || !bytes.subarray(bytes.length - TABLE_MAGIC.length).equals(TABLE_MAGIC)) {
    return 'is cut short or has a damaged footer';
  }
  const cursor = { at: footer };
  const end = bytes.length - TABLE_MAGIC.length;
  const metaIndex = readHandle(bytes, cursor, end, footer);
  const index = readHandle(bytes, cursor, end, footer);
  const padded = bytes.subarray(cursor.at, end).every((byte) => byte === 0);
  if (metaIndex === null || index === null || !padded) return 'has a damaged footer';
  const blocks = blocksOf(bytes, footer, metaIndex, index);
  if (blocks === null) return 'has blocks that do not fit together';
  for (const block of blocks) {
    if (!isValidBlock(bytes, block)) return `is damaged in the block at offset ${block.offset}`;
  }
  return '';
}

interface BlockHandle {
  readonly offset: number;
  readonly size: number;
}

/**
 * The blocks of a table in order: data, filter, and the two indexes named in the footer. Null when
 * their positions contradict each other.
 */
function blocksOf(
  bytes: Buffer,
  footer: number,
  metaIndex: BlockHandle,
  index: BlockHandle,
): BlockHandle[] | null {
  if (index.offset + index.size + TRAILER_BYTES !== footer) return null;
  if (metaIndex.offset + metaIndex.size + TRAILER_BYTES !== index.offset) return null;
  const last = [metaIndex, index];
  if (!isValidBlock(bytes, index)) return last;
  const block = bytes.subarray(index.offset, index.offset + index.size);
  const restarts = block.length < 4 ? -1 : block.readUInt32LE(block.length - 4);
  const end = block.length - 4 * (restarts + 1);
  if (restarts < 1 || end < 0) return null;
  const blocks: BlockHandle[] = [];
  const cursor = { at: 0 };
  let at = 0;
  while (cursor.at < end) {
    readVarint(block, cursor, end);
    const keyBytes = readVarint(block, cursor, end);
    const valueBytes = readVarint(block, cursor, end);
    cursor.at += keyBytes;
    const after = cursor.at + valueBytes;
    const handle = readHandle(block, cursor, end, footer);
    if (handle === null || cursor.at !== after || handle.offset !== at) return null;
    blocks.push(handle);
    at += handle.size + TRAILER_BYTES;
  }
  // The filter block lies between the data and the meta index.
  const size = metaIndex.offset - at - TRAILER_BYTES;
  if (at !== metaIndex.offset) blocks.push({ offset: at, size });
  return size + TRAILER_BYTES < 0 ? null : [...blocks, ...last];
}

/** Null unless the block ends before `footer`. */
function readHandle(
  bytes: Buffer,
  cursor: { at: number },
  end: number,
  footer: number,
): BlockHandle | null {
  const offset = readVarint(bytes, cursor, end);
  const size = readVarint(bytes, cursor, end);
  return offset + size + TRAILER_BYTES <= footer ? { offset, size } : null;
}

/** Returns NaN, which fails every comparison, if the number is truncated or too large. */
function readVarint(bytes: Buffer, cursor: { at: number }, end: number): number {
  let value = 0;
  for (let shift = 1; cursor.at < end && shift <= 2 ** 49; shift *= 128) {
    const byte = bytes[cursor.at++]!;
    value += (byte & 127) * shift;
    if (byte < 128) return value;
  }
  return Number.NaN;
}

function isValidBlock(bytes: Buffer, { offset, size }: BlockHandle): boolean {
  const end = offset + size;
  return (
    size >= 0 &&
    bytes[end] === UNCOMPRESSED &&
    unmask(bytes.readUInt32LE(end + 1)) === crc32c(bytes.subarray(offset, end + 1))
  );
}

/** LevelDB masks its checksums, because the CRC of data that contains its own CRC is weak. */
function unmask(masked: number): number {
  const rotated = (masked - 0xa282ead8) >>> 0;
  return ((rotated >>> 17) | (rotated << 15)) >>> 0;
}
