// KEYS, SCAN and RANDOMKEY. The cursor of SCAN names the next slot of the KeyTable. A key keeps its
// slot, so SCAN returns each key that exists from the first call to the last.
//
// Below KEY_LAYOUT_LEVEL, members may have different slots. Scripts must get the same replies on
// all members, so they see the keys sorted, and SCAN returns all of them at once.

import { BULK_WORK_LEVEL, KEY_LAYOUT_LEVEL } from '../../../base/feature-levels.js';
import type { GlobPattern } from '../../../base/text/glob.js';
import { parseSafeInteger } from '../../../base/text/numbers.js';
import { cellText, newSpan, type RowCell } from '../../keyspace/cell.js';
import { UINT64_MAX } from '../../keyspace/stream-id.js';
import { type TypeName, typeName } from '../../keyspace/value.js';
import { countCopy, countReads, countSort } from '../../keyspace/work.js';
import { EncodedList, ErrorReply, type Reply } from '../../resp/reply.js';
import { argument, integer } from '../arguments.js';
import { matches, parsePattern } from '../element-scan.js';
import { SYNTAX } from '../errors.js';
import { type Args, type Command, type CommandContext, rowsOf } from '../spec.js';
import { admitItem, admitWorkingBytes, countsWorkingMemory, itemBytes } from '../working-memory.js';

const INVALID_CURSOR = new ErrorReply('ERR invalid cursor');
/**
 * The cursor of slot 0 from KEY_LAYOUT_LEVEL on. A lower cursor dates from before the slots were
 * renumbered, and restarts the scan so that it misses no key. Cursors still fit in 32 bits.
 */
const FIRST_CURSOR = 1_000_000_000;
/** The work of examining one key in SCAN. */
const READS_PER_SCANNED_KEY = 12;

interface ScanFilter {
  /** Null matches every key. */
  pattern: GlobPattern | null;
  /** Null for every type; an unknown one matches nothing. */
  type: string | null;
  count: number;
}

function parseFilter(args: Args): ScanFilter {
  const filter: ScanFilter = { pattern: null, type: null, count: 10 };
  for (let i = 2; i < args.length; i++) {
    const word = args[i]!.toLowerCase();
    if (word === 'count') {
      filter.count = integer(argument(args, ++i));
      if (filter.count < 1) throw SYNTAX;
    } else if (word === 'match') {
      filter.pattern = parsePattern(argument(args, ++i));
    } else if (word === 'type') {
      filter.type = argument(args, ++i).toLowerCase();
    } else {
      throw SYNTAX;
    }
  }
  return filter;
}

/** The cursor of SCAN, HSCAN, SSCAN and ZSCAN, parsed like strtoul in C. */
export function parseCursor(text: string): number {
  const canonical = parseSafeInteger(text);
  if (canonical !== null && canonical >= 0) return canonical;
  if (text === '') return 0;
  if (!/^[+-]?[0-9]+$/.test(text)) throw INVALID_CURSOR;
  const value = BigInt(text.replace('+', ''));
  const magnitude = value < 0n ? -value : value;
  if (magnitude > UINT64_MAX) throw INVALID_CURSOR;
  return Number(BigInt.asUintN(64, value));
}

function matchesFilter(context: CommandContext, filter: ScanFilter, key: RowCell): boolean {
  if (!matches(filter.pattern, key)) return false;
  if (filter.type === null) return true;
  const value = context.db.peek(cellText(key), context.now);
  return value !== undefined && typeName(value) === (filter.type as TypeName);
}

function scan(context: CommandContext, args: Args): Reply {
  const cursor = parseCursor(args[1]!);
  const filter = parseFilter(args);
  if (needsSortedKeys(context)) {
    return ['0', sortedKeys(context).filter((key) => matchesFilter(context, filter, key))];
  }
  const { db, now } = context;
  const { table } = db;
  const base = context.level < KEY_LAYOUT_LEVEL ? 0 : FIRST_CURSOR;
  const first = Math.max(0, cursor - base);
  // Free slots count too, so that each call does bounded work.
  const last = Math.min(table.slotCount, first + 10 * filter.count);
  const keys: string[] | EncodedList = context.inScript ? [] : new EncodedList();
  const key = newSpan();
  let sampled = 0;
  let bytes = 0;
  let slot = first;
  for (; slot < last && sampled < filter.count; slot++) {
    if (!table.readKey(slot, key)) continue;
    sampled++;
    if (!db.isLive(slot, now)) continue;
    bytes += key.end - key.start;
    if (!matchesFilter(context, filter, key)) continue;
    admitItem(context, key.end - key.start, 'copied');
    if (Array.isArray(keys)) keys.push(cellText(key));
    else keys.addCell(key);
  }
  if (context.inScript) {
    countReads(slot - first + READS_PER_SCANNED_KEY * sampled);
    countCopy(bytes);
  }
  return [slot < table.slotCount ? String(base + slot) : '0', keys];
}

function needsSortedKeys({ inScript, level }: CommandContext): boolean {
  return inScript && level < KEY_LAYOUT_LEVEL;
}

function sortedKeys(context: CommandContext): string[] {
  return sortByBytes([...context.db.unorderedKeys(context.now)]);
}

function sortByBytes(keys: string[]): string[] {
  let bytes = 0;
  for (const key of keys) bytes += key.length;
  countSort(keys.length, bytes);
  return keys.sort();
}

/** The work charged for reading one key from the key table. */
const READS_PER_KEY = 40;

/**
 * The order of the walk differs between members, so neither a refusal nor its work may depend on
 * it.
 */
function keysForScript(context: CommandContext, pattern: GlobPattern | null): string[] {
  const bytesMax = countsWorkingMemory(context)
    ? context.memory.workingBytesMax(context.level)
    : Number.POSITIVE_INFINITY;
  const found: string[] = [];
  let bytes = 0;
  for (const key of context.db.unorderedKeys(context.now)) {
    if (context.level >= BULK_WORK_LEVEL) countReads(READS_PER_KEY);
    if (!matches(pattern, key)) continue;
    bytes += itemBytes(context, key.length, 'strings');
    if (bytes <= bytesMax) found.push(key);
  }
  admitWorkingBytes(context, bytes);
  return sortByBytes(found);
}

function keys(context: CommandContext, args: Args): Reply {
  const pattern = parsePattern(args[1]!);
  if (context.inScript) return keysForScript(context, pattern);
  const found = new EncodedList();
  context.db.visitKeys(context.now, (key) => {
    if (!matches(pattern, key)) return;
    admitItem(context, key.end - key.start, 'copied');
    found.addCell(key);
  });
  return found;
}

function randomkey(context: CommandContext): Reply {
  if (!needsSortedKeys(context)) return context.db.randomKey(context.rng, context.now) ?? null;
  const all = sortedKeys(context);
  return all[context.rng.below(Math.max(1, all.length))] ?? null;
}

const row = rowsOf('generic');

export const scanCommands: readonly Command[] = [
  row('keys', 2, ['readonly'], keys, {
    categories: ['+dangerous'],
    tips: ['request_policy:all_shards', 'nondeterministic_output_order'],
    databases: (_args, selected) => [selected],
    docs: ['1.0.0', 'O(N) for N keys', 'Lists the keys that match a pattern.'],
  }),
  row('scan', -2, ['readonly'], scan, {
    tips: ['nondeterministic_output', 'request_policy:special', 'response_policy:special'],
    databases: (_args, selected) => [selected],
    docs: ['2.8.0', 'O(1) for each call', 'Lists the keys of the database in steps.'],
  }),
  row('randomkey', 1, ['readonly'], randomkey, {
    tips: ['request_policy:all_shards', 'response_policy:special', 'nondeterministic_output'],
    databases: (_args, selected) => [selected],
    docs: ['1.0.0', 'O(1)', 'Returns a random key.'],
  }),
];
