// `restore`: makes the data directory of a new cluster's first node from a backup.

import { InvalidArgumentError } from 'commander';
import { type Kind, list, nodeId } from '../../config/kinds.js';
import { InvalidValue } from '../../config/problem.js';
import { parseRestorePoint } from '../../store/backup/moment.js';
import { entryMark } from '../../store/settings/entry-mark.js';
import type { RestoreRequest } from '../restore/restore.js';
import type { Subcommand, SubcommandOption } from './subcommand.js';

const RESTORE_POINT_OPTION: SubcommandOption = {
  flags: '--at <time>',
  help: 'point-in-time recovery: a time such as 2026-01-31T12:00:00, or a log index (see "log")',
  read(text) {
    const moment = parseRestorePoint(text);
    if (moment !== null) return moment;
    throw new InvalidArgumentError('expected a time such as 2026-01-31T12:00:00Z, or a log index');
  },
};

export const RESTORE_SUBCOMMAND: Subcommand = {
  name: 'restore',
  args: '',
  help: "restore a backup into the data directory of a new cluster's first node",
  options: [
    {
      flags: '--from <path>',
      help: 'backup or backup location (directory, s3://bucket/prefix), data directory, RDB file, or redis.conf',
      isNeeded: true,
    },
    RESTORE_POINT_OPTION,
    { flags: '--data-dir <path>', help: 'data directory to create', isNeeded: true },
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
  async run({ terminal, variable: env }, _, given) {
    // Loaded lazily, because other subcommands do not need the store's modules.
    const { restore } = await import('../restore/restore.js');
    const { at: moment = null, ...named } = given;
    const defaults = { nodeId: 'node-1', skipEntry: [] };
    const request = { ...defaults, ...named, moment, env } as unknown;
    const lines = await restore(request as RestoreRequest, (line) => terminal.error(line));
    return { lines, data: lines };
  },
};

/** Adapts a setting's parser to a command-line option. */
function optionParser<T>({ parse, expected }: Kind<T>): (text: string) => T {
  return (text) => {
    const value = parse(text);
    if (value instanceof InvalidValue) throw new InvalidArgumentError(`expected ${expected}`);
    return value;
  };
}
