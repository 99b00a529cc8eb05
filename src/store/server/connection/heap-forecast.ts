// Predicts the heap that SORT and ZUNION take in versions up to 0.6.0, which make objects of all
// elements of their sources and crash if those do not fit.

import { keyPositions } from '../../commands/key-specifications.js';
import { replyBytesMax } from '../../commands/memory-budget.js';
import type { Args, Command } from '../../commands/spec.js';
import { elementCount, textBytesOf } from '../../commands/working-memory.js';
import type { Database } from '../../keyspace/database.js';
import { isString } from '../../keyspace/value.js';

const ELEMENT_HEAP_BYTES = 96;

export function overloadsOlderMembers(
  command: Command,
  args: Args,
  db: Database,
  hardLimit: number,
): boolean {
  // In ZUNIONSTORE, the first key is the destination.
  const sources = command.name.startsWith('sort')
    ? [1]
    : keyPositions(command.keys, args).filter((at) => at > 1);
  let bytes = 0;
  for (const at of sources) {
    const value = db.peek(args[at]!, 0);
    if (value === undefined || isString(value) || value.type === 'stream') continue;
    bytes += ELEMENT_HEAP_BYTES * elementCount(value) + textBytesOf(value);
  }
  return bytes > replyBytesMax(hardLimit);
}
