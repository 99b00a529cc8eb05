// DEBUG subcommands that read data, and no-op versions of the tuning subcommands that Redis test
// suites call. The other subcommands are in server/commands/debug.ts.

import { hexadecimal } from '../base/sha1.js';
import { ErrorReply, OK, type Reply, SimpleString } from '../resp/reply.js';
import { keyspaceDigest, valueDigest } from './digest.js';
import { NO_SUCH_KEY } from './errors.js';
import { encodingOf } from './keys/object.js';
import { type Args, type Command, type CommandContext, type CommandFlag, rowsOf } from './spec.js';

const NOT_LISTPACK = new ErrorReply('ERR Not a listpack encoded object.');
const IS_LISTPACK_REPLY = new SimpleString('The value is a listpack');

function digest(context: CommandContext): Reply {
  return new SimpleString(hexadecimal(keyspaceDigest(context.keyspace)));
}

function digestValue(context: CommandContext, args: Args): Reply {
  return args.slice(2).map((key) => new SimpleString(hexadecimal(valueDigest(context.db, key))));
}

/** Reports the memory estimate as `serializedlength`, instead of serializing the value. */
function debugObject(context: CommandContext, args: Args): Reply {
  const { table } = context.db;
  const slot = table.find(args[2]!);
  if (slot < 0) throw NO_SUCH_KEY;
  const value = table.valueAt(slot)!;
  const access = context.keyspace.readAccess(table.accessAt(slot));
  const idle = access.kind === 'idle' ? access.seconds : 0;
  const bytes = table.bytesAt(slot);
  const address = `0x${slot.toString(16).padStart(12, '0')}`;
  return new SimpleString(
    `Value at:${address} refcount:1 encoding:${encodingOf(value, context.inScript)} ` +
      `serializedlength:${bytes} lru:${table.accessAt(slot)} lru_seconds_idle:${idle}`,
  );
}

function debugListpack(context: CommandContext, args: Args): Reply {
  const value = context.db.peek(args[2]!, context.now);
  if (value === undefined) throw NO_SUCH_KEY;
  if (encodingOf(value, context.inScript) !== 'listpack') throw NOT_LISTPACK;
  return IS_LISTPACK_REPLY;
}

const row = rowsOf('server');
const DEBUG_FLAGS: readonly CommandFlag[] = ['admin', 'noscript', 'loading', 'stale'];

function noOpRow(name: string, arity: number, since: string): Command {
  return row(name, arity, DEBUG_FLAGS, () => OK, { docs: [since, 'O(1)', 'Does nothing.'] });
}

export const debugCommands: readonly Command[] = [
  row('debug|digest', 2, DEBUG_FLAGS, digest, {
    docs: ['1.0.0', 'O(N)', 'Returns a digest of all data.'],
  }),
  row('debug|digest-value', -2, DEBUG_FLAGS, digestValue, {
    docs: ['1.0.0', 'O(N)', 'Returns the digests of values.'],
  }),
  row('debug|object', 3, DEBUG_FLAGS, debugObject, {
    docs: ['1.0.0', 'O(1)', 'Describes the value at a key.'],
  }),
  row('debug|listpack', 3, DEBUG_FLAGS, debugListpack, {
    docs: ['1.0.0', 'O(1)', 'Fails unless the encoding of a value is listpack.'],
  }),
  noOpRow('debug|quicklist-packed-threshold', 3, '1.0.0'),
  noOpRow('debug|stringmatch-len', 4, '1.0.0'),
  noOpRow('debug|jmap', -2, '1.0.0'),
  noOpRow('debug|pause-cron', 3, '7.2.0'),
  noOpRow('debug|change-repl-id', 2, '1.0.0'),
];
