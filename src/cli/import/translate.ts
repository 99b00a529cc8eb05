// Decides what the target runs for each command in a replication stream. Unknown commands are
// passed on: the target stops the import and names them.

import { dataCommands } from '../../store/commands/registry.js';
import { isReplicatedDuplicate, withoutTrimLimit } from '../../store/commands/streams/trimming.js';
import { RESHARDING_MESSAGE } from './primaries.js';
import { type KeyCommand, UnfollowableError } from './stream-parser.js';

/** Whether a primary is the only source, or the first or a further primary of a cluster. */
export type SourceRole = 'only' | 'first' | 'further';

const FLUSHED_MESSAGE = 'a primary or slot of the source cluster was flushed: repeat the command';

/** Takes one command or one transaction, before a part is selected from it. Drops its reads. */
export function changesOf(unit: readonly KeyCommand[]): readonly KeyCommand[] {
  unit.forEach(refuseSlotChange);
  // PFCOUNT is replicated because Redis caches the count in the value. Helios does not.
  return unit.filter(([, args]) => !dataCommands.find(args)?.flags.includes('readonly'));
}

/** Throws for a command that deletes or moves the keys of a slot, mostly without naming them. */
function refuseSlotChange([, [first = '', second = '']]: KeyCommand): void {
  const name = first.toLowerCase();
  if (name === 'sflush' || (name === 'cluster' && second.toLowerCase() === 'flushslot'))
    throw new UnfollowableError(FLUSHED_MESSAGE);
  // The other subcommands of CLUSTER that are replicated are SETSLOT and SYNCSLOTS.
  if (name === 'cluster' || name === 'trimslots' || name === 'restore-asking')
    throw new UnfollowableError(RESHARDING_MESSAGE);
}

/** `databases` lists the target databases that the import owns. */
export function translate(
  command: KeyCommand,
  role: SourceRole,
  databases: readonly number[],
): readonly KeyCommand[] {
  const [db, args] = command;
  const name = args[0]!.toLowerCase();
  // For commands without keys: the selected database may be in use on the target.
  const anyDb = databases[0] ?? db;
  switch (name) {
    case 'ping':
    case 'replconf':
    case 'script':
      return [];
    case 'flushall':
    case 'flushdb':
      if (role !== 'only') throw new UnfollowableError(FLUSHED_MESSAGE);
      return databases
        .filter((index) => name === 'flushall' || index === db)
        .map((index) => [index, ['FLUSHDB']]);
    case 'publish':
    case 'spublish':
      return [[anyDb, args]];
    case 'function': {
      const change = role === 'only' ? args : clusterFunctionChange(args, role);
      return change === null ? [] : [[anyDb, change]];
    }
    case 'set':
      return [[db, args.length > 3 ? unconditionalSet(args) : args]];
    case 'xadd':
      return isReplicatedDuplicate(args) ? [] : [[db, withoutTrimLimit(args)]];
    case 'xtrim':
      return [[db, withoutTrimLimit(args)]];
    default:
      return [command];
  }
}

/** Cluster clients send a function change to every primary, so it arrives several times. */
function clusterFunctionChange(
  args: readonly string[],
  role: SourceRole,
): readonly string[] | null {
  const subcommand = args[1]?.toLowerCase();
  if (subcommand === 'load') return ['FUNCTION', 'LOAD', 'REPLACE', args.at(-1)!];
  if (subcommand === 'restore') return ['FUNCTION', 'RESTORE', args[2]!, 'REPLACE'];
  return role === 'first' ? args : null;
}

/** A SET is replicated only if its comparison held, so the target need not support it. */
function unconditionalSet(args: readonly string[]): readonly string[] {
  const at = args.findIndex((word, index) => index > 2 && /^ifd?(?:eq|ne)$/i.test(word));
  return at < 0 ? args : args.toSpliced(at, 2);
}
