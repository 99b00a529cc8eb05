// `restore`: makes the data directory of a new cluster's first node from a backup.

import { InvalidArgumentError } from 'commander';
import { type Kind, list, nodeId } from '../../config/kinds.js';
import { Wrong } from '../../config/problem.js';
import { parseMoment } from '../../store/backup/moment.js';
import { entryMark } from '../../store/settings/entry-mark.js';
import type { RestoreRequest } from '../restore/restore.js';
import type { Subcommand, SubcommandOption } from './subcommand.js';

const AT: SubcommandOption = {
  flags: '--at <time>',
  help: 'as it was then: 2026-01-31T12:00:00, or the number of an entry (helios-cli log)',
  read(text) {
    const moment = parseMoment(text);
    if (moment !== null) return moment;
    throw new InvalidArgumentError('expected a time as 2026-01-31T12:00:00Z, or an entry');
  },
};

export const RESTORE_VERB: Subcommand = {
  name: 'restore',
  args: '',
  help: "make the data directory of a new cluster's first node from a backup",
  options: [
    {
      flags: '--from <path>',
      help: 'backup or place with backups (directory, s3://bucket/prefix), data directory, RDB file, or redis.conf',
      isNeeded: true,
    },
    AT,
    { flags: '--data-dir <path>', help: 'new directory', isNeeded: true },
    { flags: '--node-id <id>', help: 'id of the node (default: node-1)', read: reading(nodeId()) },
    { flags: '--alone', help: 'make a cluster of its own of one of several groups' },
    {
      flags: '--skip-entry <marks>',
      help: 'as for helios-atlasd',
      read: reading(list(entryMark())),
    },
  ],
  async run({ terminal, variable: env }, _, given) {
    // The other verbs do not need the modules of a node.
    const { restore } = await import('../restore/restore.js');
    const { at: moment = null, ...named } = given;
    const defaults = { nodeId: 'node-1', skipEntry: [] };
    const request = { ...defaults, ...named, moment, env } as unknown;
    const lines = await restore(request as RestoreRequest, (line) => terminal.error(line));
    return { lines, data: lines };
  },
};

/** Reads the value of an option as a setting of that kind. */
function reading<T>({ parse, expected }: Kind<T>): (text: string) => T {
  return (text) => {
    const value = parse(text);
    if (value instanceof Wrong) throw new InvalidArgumentError(`expected ${expected}`);
    return value;
  };
}
