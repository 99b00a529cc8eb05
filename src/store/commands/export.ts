// EXPORT: the server side of `helios-cli export`. Every subcommand can be retried.

import { EXPORT_LEVEL } from '../../base/feature-levels.js';
import type { KeyPart } from '../keyspace/key-part.js';
import { ErrorReply, OK, type Reply } from '../resp/reply.js';
import { databaseIndex, integer } from './arguments.js';
import { SYNTAX } from './errors.js';
import { type Args, type Command, type CommandContext, type ExportHost, rowsOf } from './spec.js';

const EXPORT_UNAVAILABLE = new ErrorReply('ERR EXPORT is not available here');

const row = rowsOf('server');
const WRITE = ['write', 'admin', 'noscript', 'no_multi'] as const;
const READ = ['readonly', 'admin', 'noscript'] as const;

export const exportCommands: readonly Command[] = [
  row('export|check', -3, READ, checkExport, {
    level: EXPORT_LEVEL,
    docs: ['7.2.0', 'O(1)', 'Returns the error that EXPORT BEGIN would return.'],
  }),
  row('export|begin', -5, WRITE, beginExport, {
    level: EXPORT_LEVEL,
    docs: ['7.2.0', 'O(1)', "Makes a part read-only, and returns the shard's number of slots."],
  }),
  row('export|finish', 3, WRITE, (context, args) => hostOf(context).finish(args[2]!, context.now), {
    level: EXPORT_LEVEL,
    docs: ['7.2.0', 'O(1)', 'Records that the other server has the whole part.'],
  }),
  row('export|purge', 4, WRITE, purgeExport, {
    level: EXPORT_LEVEL,
    docs: ['7.2.0', 'O(N) for N keys', 'Deletes some exported keys and returns the next cursor.'],
  }),
  row('export|end', 3, WRITE, (context, args) => hostOf(context).end(args[2]!), {
    level: EXPORT_LEVEL,
    docs: ['7.2.0', 'O(1)', 'Makes an exported part writable again.'],
  }),
  row('export|status', 2, READ, (context) => JSON.stringify(hostOf(context).parts), {
    level: EXPORT_LEVEL,
    docs: ['7.2.0', 'O(1)', 'Returns the exported parts that are read-only, as JSON.'],
  }),
];

function hostOf({ exports }: CommandContext): ExportHost {
  if (exports === undefined) throw EXPORT_UNAVAILABLE;
  return exports;
}

function parsePart([text, ...prefixes]: Args): KeyPart {
  const db = databaseIndex(text!);
  if (db instanceof ErrorReply) throw db;
  return { db, prefixes };
}

function checkExport(context: CommandContext, args: Args): Reply {
  return hostOf(context).refusalOf(parsePart(args.slice(2))) ?? OK;
}

function beginExport(context: CommandContext, [, , id, target, ...part]: Args): Reply {
  return hostOf(context).begin(id!, target!, parsePart(part));
}

function purgeExport(context: CommandContext, [, , id, text]: Args): Reply {
  const cursor = integer(text!);
  if (cursor < 0) throw SYNTAX;
  return hostOf(context).purge(id!, cursor);
}
