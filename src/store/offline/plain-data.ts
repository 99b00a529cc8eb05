// Loads the files of a Redis or Valkey server into a machine: the keys of RDB files, and then the
// commands of append-only files.

import { OperationalError } from '../../base/errors.js';
import type { Disk } from '../../platform/files/disk.js';
import { dataCommands } from '../commands/registry.js';
import { withoutTrimLimit } from '../commands/streams/trimming.js';
import { DATABASE_COUNT } from '../keyspace/keyspace.js';
import { ExecutionContext, execute } from '../machine/executor.js';
import type { Machine } from '../machine/machine.js';
import { ErrorReply } from '../resp/reply.js';
import type { CommandSink } from '../storage/aof-reader.js';
import { type ImportReport, importForeignData } from '../storage/foreign-data.js';
import type { ForeignData } from '../storage/foreign-files.js';
import { keyName } from '../storage/rdb/unsupported.js';
import { ImportedLibraries } from './imported-libraries.js';

export interface PlainReport extends ImportReport {
  /** The skipped function libraries, each with the reason. */
  readonly libraries: readonly string[];
}

const REPLAY_RANDOM_SEED = 1;

/** `machine` must be empty. `now` is Unix time in ms. Rejects with an OperationalError. */
export async function loadPlainData(
  disk: Disk,
  data: ForeignData,
  machine: Machine,
  now: number,
): Promise<PlainReport> {
  const { keyspace, scripting } = machine;
  machine.beginCluster();
  const libraries = new ImportedLibraries(scripting?.functions ?? null);
  const run = createCommandSink(machine);
  const sink: CommandSink = (args, db) => {
    if (args[0]!.toLowerCase() === 'function') libraries.run(args);
    else run(args, db);
  };
  const report = await importForeignData(disk, data, keyspace, sink, now, (code) =>
    libraries.add(code),
  );
  return { ...report, libraries: libraries.skipped };
}

/**
 * Executes the commands of an append-only file, all at time 0: keys that have expired by now
 * existed when the later commands were logged, and Redis logs each expiry as a DEL.
 */
function createCommandSink({ keyspace, level }: Machine): CommandSink {
  const context = new ExecutionContext(keyspace);
  context.level = level;
  return (args, db) => {
    if (!(db >= 0 && db < DATABASE_COUNT))
      throw replayError(args, `database ${db} does not exist here`);
    const command = dataCommands.find(args);
    if (command === null) throw replayError(args, 'the command is not known here');
    context.begin(0, 0, REPLAY_RANDOM_SEED, db);
    let bug: unknown = null;
    const trims = command.name === 'xadd' || command.name === 'xtrim';
    const replayed = trims ? withoutTrimLimit(args) : args;
    const reply = execute(command, context, replayed, (_name, error) => {
      bug = error;
    });
    if (reply instanceof ErrorReply) throw replayError(args, String(bug ?? reply.text));
  };
}

function replayError(args: readonly string[], why: string): OperationalError {
  const command = args.slice(0, 2).map((word) => keyName(Buffer.from(word, 'latin1')));
  return new OperationalError(
    'E_IMPORT',
    `the append-only file has ${command.join(' ')}, which cannot be executed: ${why}. Nothing was ` +
      'changed. Let the server that wrote the file rewrite it (BGREWRITEAOF): then it has the ' +
      'values in place of the commands.',
  );
}
