// `export`: moves one application's keys to a Redis or Valkey server.

import { describePart, partOptions } from '../../diagnostics/read-only-findings.js';
import type { KeyPart } from '../../store/keyspace/key-part.js';
import type { CliSession } from '../frame/session.js';
import { type Answer, type Subcommand, usageError } from '../frame/subcommand.js';
import { collect, databaseIn, readDatabase, sentinelFlags } from '../import/import-subcommand.js';
import { checkAnswer } from '../import/report.js';
import type { SentinelOptions } from '../import/server-url.js';
import type { ExportShards } from './shards.js';

interface ExportOptions extends SentinelOptions {
  readonly to?: string;
  readonly prefix?: readonly string[];
  readonly fromDb?: number;
  readonly check?: boolean;
  readonly replace?: boolean;
  readonly again?: boolean;
  readonly release?: boolean;
  readonly delete?: boolean;
}

export const EXPORT_SUBCOMMAND: Subcommand = {
  name: 'export',
  help: 'move a database or key prefixes to a Redis or Valkey server',
  options: [
    {
      flags: '--to <url>',
      help: 'the server, as redis://user:password@host:port; /N names the database',
    },
    {
      flags: '--prefix <text>',
      help: 'export only the keys with this prefix; may be repeated',
      isRepeatable: true,
      read: collect,
    },
    {
      flags: '--from-db <number>',
      help: 'the database in Helios, if it has another number',
      read: readDatabase,
    },
    { flags: '--check', help: 'list what the server cannot hold, and change nothing' },
    { flags: '--replace', help: 'first delete the keys that the server has in the part' },
    { flags: '--again', help: 'repeat an export that has finished' },
    ...sentinelFlags('--to'),
    { flags: '--release', help: 'make an exported part writable in Helios again' },
    { flags: '--delete', help: 'delete an exported part from Helios' },
  ],
  async run({ session, given }) {
    const options: ExportOptions = given;
    const problem = usageProblem(options);
    if (problem !== null) return usageError(session, problem);
    const { ExportShards } = await import('./shards.js');
    const shards = await ExportShards.discover(session);
    try {
      const endsExport = options.release || options.delete;
      return await (endsExport ? endExport(shards, options) : migrate(session, shards, options));
    } finally {
      shards.close();
    }
  },
};

function usageProblem(options: ExportOptions): string | null {
  const { to, prefix } = options;
  if ([options.check, options.release, options.delete].filter(Boolean).length > 1) {
    return 'give only one of --check, --release and --delete';
  }
  if (options.release || options.delete) return null;
  if (to === undefined) return 'name the server with --to';
  if (prefix !== undefined || namedDatabase(options) !== undefined) return null;
  return 'name what to export: a database, as in --to redis://host:6379/0, or --prefix';
}

/** The database in Helios, if the options name one. */
function namedDatabase({ to = '', fromDb }: ExportOptions): number | undefined {
  return fromDb ?? databaseIn(to);
}

function partOf(options: ExportOptions): KeyPart {
  const prefixes = (options.prefix ?? []).map((text) => Buffer.from(text).latin1Slice());
  return { db: namedDatabase(options) ?? 0, prefixes };
}

async function endExport(shards: ExportShards, options: ExportOptions): Promise<Answer> {
  const isNamed = options.prefix !== undefined || namedDatabase(options) !== undefined;
  const part = await shards.findExport(isNamed ? partOf(options) : null);
  await (options.delete ? shards.delete(part) : shards.release(part));
  const prefixes = part.prefixes.map((bytes) => Buffer.from(bytes, 'latin1').toString());
  const keys = describePart(part.db, prefixes);
  const line = options.delete ? `Deleted ${keys}.` : `Helios accepts writes to ${keys} again.`;
  return { lines: [line], data: { db: part.db, prefixes, deleted: options.delete === true } };
}

async function migrate(
  session: CliSession,
  shards: ExportShards,
  options: ExportOptions,
): Promise<Answer> {
  const { Part } = await import('../import/part.js');
  const { locateServer } = await import('../import/server-url.js');
  const { checkExport } = await import('./checks.js');
  const { copyPart } = await import('./copy.js');
  const { ExportDestination } = await import('./destination.js');
  const server = await locateServer(session, '--to', options.to!, options);
  const { db, prefixes: given } = partOf(options);
  const { targetDb, prefixes } = new Part(db, databaseIn(options.to!) ?? db, given);
  const destination = await ExportDestination.connect(server, { db: targetDb, prefixes });
  try {
    const job = {
      shards,
      destination,
      part: { db, prefixes },
      isDatabaseNamed: namedDatabase(options) !== undefined,
      replaces: options.replace === true,
      isRepeated: options.again === true,
      progress: (line: string) => session.progress(line),
    };
    const report = await checkExport(job);
    if (options.check) return checkAnswer(report, 'export');
    const print = (line: string): void => session.terminal.error(line);
    report.enforce(print);
    const command = (action: string): string =>
      `helios-cli export --${action} ${partOptions(db, options.prefix ?? [])}`;
    print(
      `The part becomes read-only. If the export stops, this undoes that: ${command('release')}`,
    );
    const keys = await copyPart(job);
    const lines = [
      `Exported ${keys} keys to ${destination.name}. Point the application at that server.`,
      `Helios keeps a read-only copy. Once the application works, delete it: ${command('delete')}`,
    ];
    return { lines, data: { keys } };
  } finally {
    destination.close();
  }
}
