// `restore`: copies keys from a backup into the running cluster, or makes the data directory of a
// new cluster's first node.

import { InvalidArgumentError, Option } from 'commander';
import { actionText } from '../../base/reports/audit-text.js';
import { integer, type Kind, list, nodeId } from '../../config/kinds.js';
import { InvalidValue } from '../../config/problem.js';
import { isoTime } from '../../platform/time/iso-time.js';
import { olderBackupError } from '../../store/backup/catalogue.js';
import { parseRestorePoint, type RestorePoint } from '../../store/backup/moment.js';
import type { BackupTarget } from '../../store/backup/target.js';
import { type EntryMark, entryMark } from '../../store/settings/entry-mark.js';
import { IDENTITY_OPTION } from '../backup/backup-keys.js';
import { type DeploymentBackups, withReadableBackups } from '../backup/backup-source.js';
import {
  type Answer,
  type CliCall,
  type Flags,
  type Subcommand,
  type SubcommandOption,
  usageError,
} from '../frame/subcommand.js';
import type { CliProduct } from '../product.js';
import type { RestoreRequest } from './restore.js';

export const RESTORE_POINT_OPTION: SubcommandOption = {
  flags: '--at <time>',
  help: 'point-in-time recovery: a time such as 2026-01-31T12:00:00, or a log index (see "log")',
  read(text) {
    const moment = parseRestorePoint(text);
    if (moment !== null) return moment;
    throw new InvalidArgumentError('expected a time such as 2026-01-31T12:00:00Z, or a log index');
  },
};

export function restoreSubcommand(product: CliProduct, deployments: DeploymentBackups): Subcommand {
  return {
    name: 'restore',
    help: 'restore keys into the running cluster (--match), or everything into a new one (--data-dir)',
    options: [
      {
        flags: '--from <path>',
        help: 'backup or backup location (directory, s3:// or gs:// URL), deployment directory, data directory, RDB file, or redis.conf',
        isNeeded: true,
      },
      IDENTITY_OPTION,
      RESTORE_POINT_OPTION,
      {
        flags: '--accept-older',
        help: 'restore even if newer backups are unusable, or the log ends before --at',
      },
      {
        flags: '--match <pattern>',
        help: 'copy the keys that match this glob pattern into the running cluster',
      },
      {
        flags: '--db <number>',
        help: 'copy keys of this database only',
        read: optionParser(integer(0, 15)),
      },
      { flags: '--replace', help: 'overwrite keys that exist in the cluster' },
      product.skipMergeOption,
      { flags: '--dry-run', help: 'report what --match would copy, and change nothing' },
      product.namespaceOption,
      {
        flags: '--data-dir <path>',
        help: "data directory to create for a new cluster's first node",
      },
      {
        flags: '--node-id <id>',
        help: 'id of the node (default: node-1)',
        read: optionParser(nodeId()),
      },
      { flags: '--alone', help: 'restore one shard as a separate, unsharded cluster' },
      {
        flags: '--skip-entry <marks>',
        help: 'log entries to skip, as in helios-atlasd',
        read: optionParser(list(entryMark())),
      },
    ],
    async run(call) {
      const { session, given } = call;
      const problem = usageProblem(given, product);
      if (problem !== null) return usageError(session, problem);
      const restore = 'match' in given ? restoreIntoCluster : restoreDirectory;
      const onUnreachable = (why: string): void => {
        if (given.acceptOlder !== true) throw olderBackupError(why);
        session.terminal.error(`Warning: ${why}`);
      };
      return withReadableBackups(
        call,
        deployments,
        (place) => restore(call, product, place),
        onUnreachable,
      );
    },
  };
}

/** Refuses the options of the other mode: an ignored --dry-run would be dangerous. */
function usageProblem(given: Flags, product: CliProduct): string | null {
  const hasAny = (...names: string[]): boolean => names.some((name) => name in given);
  if (hasAny('match') === hasAny('dataDir')) {
    return 'expected either --match, to restore keys into the running cluster, or --data-dir';
  }
  if (hasAny('match') && hasAny('nodeId', 'alone')) {
    return '--node-id and --alone need --data-dir';
  }
  const namespace = new Option(product.namespaceOption.flags);
  if (hasAny('dataDir') && hasAny('db', 'replace', 'dryRun', namespace.attributeName())) {
    return `--db, --replace, --dry-run and ${namespace.long} need --match`;
  }
  const skip = new Option(product.skipMergeOption.flags);
  if (hasAny('dataDir') && hasAny(skip.attributeName())) return `${skip.long} needs --match`;
  return null;
}

async function restoreIntoCluster(
  call: CliCall,
  product: CliProduct,
  place: BackupTarget,
): Promise<Answer | undefined> {
  const { given } = call;
  const { restoreKeys } = await import('./restore-keys.js');
  const request = {
    from: String(given.from),
    place,
    acceptOlder: given.acceptOlder === true,
    moment: (given.at ?? null) as RestorePoint | null,
    match: String(given.match),
    db: given.db as number | undefined,
    replace: given.replace === true,
    dryRun: given.dryRun === true,
    namespace: product.namespaceOf(given),
    skipEntry: (given.skipEntry ?? []) as readonly EntryMark[],
  };
  const { from, moment, match, db, replace } = request;
  const at = moment !== null && 'time' in moment ? isoTime(moment.time) : moment?.index;
  return restoreKeys(
    call,
    product,
    request,
    actionText(`restore keys ${match}`, { from, at, db, replace }),
  );
}

async function restoreDirectory(
  { session: { terminal, variable: env }, given }: CliCall,
  { isBookkeepingKey }: CliProduct,
  place: BackupTarget,
): Promise<Answer> {
  // Loaded lazily, because other subcommands do not need the store's modules.
  const { restore } = await import('./restore.js');
  const { at: moment = null, ...named } = given;
  const defaults = { nodeId: 'node-1', skipEntry: [] };
  const request = { ...defaults, ...named, moment, env, place } as unknown;
  const lines = await restore(request as RestoreRequest, terminal.error, isBookkeepingKey);
  return { lines, data: lines };
}

/** Adapts a setting's parser to a command-line option. */
function optionParser<T>({ parse, expected }: Kind<T>): (text: string) => T {
  return (text) => {
    const value = parse(text);
    if (value instanceof InvalidValue) throw new InvalidArgumentError(`expected ${expected}`);
    return value;
  };
}
