// Predicts whether the replies of a write fit into memory, by trying its reads on this node. Below
// BOUNDED_REPLIES_LEVEL, older members would hold all of them and run out of heap.

import { databaseIndex } from '../../commands/arguments.js';
import { keyPositions } from '../../commands/key-specifications.js';
import { isOversizedReply, replyBytesMax } from '../../commands/memory-budget.js';
import { dataCommands } from '../../commands/registry.js';
import type { Args, Command } from '../../commands/spec.js';
import type { Machine } from '../../machine/machine.js';

/** Short packed elements take up to this many times their stored size in a reply. */
const EXPANSION_MAX = 16;

interface ForecastRead {
  readonly command: Command;
  readonly args: Args;
  readonly db: number;
}

/** `requests` are one command, or those of a transaction. Scripts are not predicted. */
export function repliesFit(
  machine: Machine,
  requests: readonly Args[],
  firstDb: number,
  hardLimit: number,
): boolean {
  const reads: ForecastRead[] = [];
  /** By key, the longest argument that the requests themselves write to it. */
  const written = new Map<string, number>();
  let storedBytes = 0;
  let writtenBytes = 0;
  let db = firstDb;
  for (const args of requests) {
    const selected = /^select$/i.test(args[0]!) ? databaseIndex(args[1]!) : null;
    if (typeof selected === 'number') db = selected;
    const command = dataCommands.find(args);
    if (command === null || command.group === 'scripting') continue;
    const keys = keyPositions(command.keys, args).map((at) => args[at]!);
    const read = asRead(command, args, db);
    if (read === null) {
      const longest = args.reduce((most, { length }) => Math.max(most, length), 0);
      for (const key of keys) written.set(key, Math.max(longest, written.get(key) ?? 0));
      continue;
    }
    reads.push(read);
    const { table } = machine.keyspace.database(db);
    for (const key of keys) {
      const slot = table.find(key);
      if (slot >= 0) storedBytes += table.bytesAt(slot);
      writtenBytes += written.get(key) ?? 0;
    }
  }
  const limit = replyBytesMax(hardLimit);
  if (writtenBytes > limit) return false;
  if (EXPANSION_MAX * storedBytes <= limit && !reads.some(followsPatterns)) return true;
  const fits = (read: ForecastRead): boolean =>
    !isOversizedReply(machine.read(read.command, read.args, read.db, machine.time));
  return machine.readTogether(() => reads.every(fits)) === true;
}

/** The read that takes the same values out of the keys as a command; null if there is none. */
function asRead(command: Command, args: Args, db: number): ForecastRead | null {
  if (command.flags.includes('readonly')) return { command, args, db };
  if (command.name !== 'getex' && command.name !== 'sort') return null;
  const read = command.name === 'getex' ? ['get', args[1]!] : ['sort_ro', ...args.slice(1)];
  const [, destination] = keyPositions(command.keys, args);
  if (destination !== undefined) read.splice(destination - 1, 2);
  return { command: dataCommands.find(read)!, args: read, db };
}

function followsPatterns({ command, args }: ForecastRead): boolean {
  return command.name === 'sort_ro' && args.some((arg) => /^(?:by|get)$/i.test(arg));
}
