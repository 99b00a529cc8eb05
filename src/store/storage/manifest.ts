// Reads and writes the manifest of a Redis 7 multi-part append-only directory. It lists the base
// and the log files in order, one per line: `file NAME seq N type b|h|i`. Lines with # are
// comments; unknown key-value pairs are allowed. Lines of type h (history) are log files before the
// snapshot, kept for members that are behind, with their index range:
//   file appendonly.aof.3.incr.aof seq 3 type h first 17 last 42 by helios
// Redis omits `by helios` when it rewrites the manifest. Files in a manifest that has it are ours:
// if they cannot be read, they are damaged, not foreign.
// Invariants: at most one base; the seqs of incr files ascend.

import { splitQuoted } from '../base/quoted-words.js';
import { DamageError } from './storage-errors.js';

export const AOF_DIRECTORY = 'appendonlydir';
export const MANIFEST_NAME = 'appendonly.aof.manifest';
const HELIOS_MARKER = ' by helios';
/** Redis does not read longer lines. */
const LINE_MAX = 1024;

export interface ManifestFile {
  readonly name: string;
  readonly seq: number;
}

/** Lowest and highest index in a history file; 0 when the line does not contain them. */
export interface HistoryLine extends ManifestFile {
  readonly first: number;
  readonly last: number;
}

export interface Manifest {
  readonly base: ManifestFile | null;
  readonly history: readonly HistoryLine[];
  readonly incr: readonly ManifestFile[];
}

export interface FoundManifest extends Manifest {
  /** At least one line was written by Helios. */
  readonly own: boolean;
}

export function baseName(seq: number): string {
  return `appendonly.aof.${seq}.base.rdb`;
}

export function incrName(seq: number): string {
  return `appendonly.aof.${seq}.incr.aof`;
}

/** The sequence number in a segment's file name; null for any other name. */
export function seqOfIncr(name: string): number | null {
  const match = /^appendonly\.aof\.([0-9]{1,15})\.incr\.aof$/.exec(name);
  return match === null ? null : Number(match[1]);
}

/** The newest base and all segments among the names of files; null if there are none. */
export function manifestFrom(names: readonly string[]): Manifest | null {
  const bases: ManifestFile[] = [];
  const incr: ManifestFile[] = [];
  for (const name of names) {
    const [, seq, kind] = /^appendonly\.aof\.([1-9][0-9]{0,14})\.(base|incr)\./.exec(name) ?? [];
    if (kind === undefined || !isOwnName(name)) continue;
    (kind === 'base' ? bases : incr).push({ name, seq: Number(seq) });
  }
  const bySeq = (a: ManifestFile, b: ManifestFile): number => a.seq - b.seq;
  const base = bases.sort(bySeq).at(-1) ?? null;
  return base === null && incr.length === 0 ? null : { base, history: [], incr: incr.sort(bySeq) };
}

/** True for file names that this store creates, and may delete if no manifest lists them. */
export function isOwnName(name: string): boolean {
  return /^appendonly\.aof\.[0-9]+\.(?:base\.rdb|incr\.aof)$/.test(name) || isTemporary(name);
}

export function isTemporary(name: string): boolean {
  return name.startsWith('temp-');
}

export function formatManifest(manifest: Manifest): Buffer {
  const lines: string[] = [];
  const add = (file: ManifestFile, type: string, more = ''): void => {
    lines.push(`file ${file.name} seq ${file.seq} type ${type}${more}${HELIOS_MARKER}\n`);
  };
  if (manifest.base !== null) add(manifest.base, 'b');
  for (const file of manifest.history) add(file, 'h', ` first ${file.first} last ${file.last}`);
  for (const file of manifest.incr) add(file, 'i');
  return Buffer.from(lines.join(''), 'latin1');
}

/** Throws E_MANIFEST with the line number. `path` is used in the message. */
export function parseManifest(bytes: Buffer, path: string): FoundManifest {
  const text = bytes.latin1Slice();
  let base: ManifestFile | null = null;
  const history: HistoryLine[] = [];
  const incr: ManifestFile[] = [];
  let own = false;
  const lines = text.split('\n');
  if (lines.pop() !== '') throw damageError(path, lines.length + 1, 'the last line is cut short');
  lines.forEach((line, i) => {
    if (line.startsWith('#')) return;
    const { file, type, first, last, by } = parseLine(line, path, i + 1);
    own ||= by === 'helios';
    if (type === 'b') {
      if (base !== null) throw damageError(path, i + 1, 'a second base file');
      base = file;
    } else if (type === 'h') {
      history.push({ ...file, first, last });
    } else {
      const last = incr.at(-1);
      if (last !== undefined && file.seq <= last.seq) {
        throw damageError(path, i + 1, 'the sequence number does not ascend');
      }
      incr.push(file);
    }
  });
  if (base === null && incr.length === 0) throw damageError(path, 1, 'it lists no file');
  return { base, history, incr, own };
}

interface ParsedLine {
  readonly file: ManifestFile;
  readonly type: string;
  readonly first: number;
  readonly last: number;
  /** Value of `by`; empty when absent. */
  readonly by: string;
}

function parseLine(line: string, path: string, at: number): ParsedLine {
  // Damage to a line break joins two lines, which would hide a file.
  if (/[^\t\r -\xff]/.test(line)) throw damageError(path, at, 'it contains a control character');
  const words = splitQuoted(line);
  if (words === null || words.length < 6 || words.length % 2 !== 0 || line.length >= LINE_MAX) {
    throw damageError(path, at, 'expected: file NAME seq NUMBER type b|h|i');
  }
  const fields = new Map<string, string>();
  for (let i = 0; i < words.length; i += 2) fields.set(words[i]!.toLowerCase(), words[i + 1]!);
  if (2 * fields.size < words.length) throw damageError(path, at, 'a key is repeated');
  const name = fields.get('file') ?? '';
  const seq = fields.get('seq') ?? '';
  const type = fields.get('type') ?? '';
  if (name === '' || name.includes('/') || name === '.' || name === '..') {
    throw damageError(path, at, 'the file name is invalid');
  }
  if (!/^[1-9][0-9]{0,14}$/.test(seq))
    throw damageError(path, at, 'the sequence number is invalid');
  if (!/^[bhi]$/.test(type)) throw damageError(path, at, 'the type is not b, h or i');
  const index = (key: string): number => {
    const text = fields.get(key) ?? '0';
    return /^[0-9]{1,15}$/.test(text) ? Number(text) : 0;
  };
  const by = fields.get('by') ?? '';
  // The types h and i differ by one bit, and recovery does not read history files.
  if (by === 'helios' && type === 'h' && !fields.has('first') && !fields.has('last')) {
    throw damageError(path, at, 'a history file has no index range');
  }
  const file = { name, seq: Number(seq) };
  return { file, type, first: index('first'), last: index('last'), by };
}

function damageError(path: string, line: number, what: string): DamageError {
  return new DamageError('E_MANIFEST', `${path} is damaged at line ${line}: ${what}`);
}
