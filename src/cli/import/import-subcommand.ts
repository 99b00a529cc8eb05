// `import`: migrates a running Redis or Valkey server, a Redis Cluster, or a part of one.

import { InvalidArgumentError } from 'commander';
import { CliError } from '../frame/errors.js';
import type { CliSession } from '../frame/session.js';
import { type Answer, STATUS, type Subcommand, usageError } from '../frame/subcommand.js';
import { askAboutShards } from '../shards/shard-view.js';
import type { CutoverTrigger } from './live-import.js';
import { checkAnswer } from './report.js';
import type { ImportRequest } from './run.js';

interface ImportOptions {
  readonly from?: string;
  readonly prefix?: readonly string[];
  readonly toDb?: number;
  readonly fenceUser?: readonly string[];
  readonly sentinelMaster?: string;
  readonly sentinelUser?: string;
  readonly sentinelPassword?: string;
  readonly check?: boolean;
  readonly cutOver?: boolean;
  readonly writersStopped?: boolean;
  readonly scan?: boolean;
  readonly users?: boolean;
  readonly again?: boolean;
  readonly cancel?: boolean;
}

const SHARDED_TARGET_ERROR =
  'an import needs an unsharded target: remove all shards but one with ' +
  '"shards drain" and "shards remove", and add them again afterwards';
const CLOSED_INPUT_ERROR =
  'standard input is closed, so nobody can press Enter to cut over. Run the import in a terminal, ' +
  'or add --cut-over (for a part, with --fence-user) or --writers-stopped';
const UNFENCED_PART_ERROR =
  '--cut-over cannot stop the writers of a part without stopping the other applications. Name ' +
  'their ACL user with --fence-user, or stop them and use --writers-stopped instead. To import ' +
  'the whole server, give --from without a database number.';

export const IMPORT_SUBCOMMAND: Subcommand = {
  name: 'import',
  help: 'migrate a running Redis or Valkey server, or a Redis Cluster',
  options: [
    {
      flags: '--from <url>',
      help: 'the server, as redis://user:password@host:port; with /N, only that database',
    },
    {
      flags: '--prefix <text>',
      help: 'import only the keys with this prefix; may be repeated',
      isRepeatable: true,
      read: collect,
    },
    {
      flags: '--to-db <number>',
      help: 'import one database under this number',
      read: readDatabase,
    },
    { flags: '--check', help: 'list everything that would differ, and change nothing' },
    { flags: '--cut-over', help: 'cut over without waiting for Enter' },
    {
      flags: '--fence-user <name>',
      help: "for a part: forbid this user's writes on the source at the cutover; may be repeated",
      isRepeatable: true,
      read: collect,
    },
    {
      flags: '--writers-stopped',
      help: 'for a part: cut over at once, as its writers are stopped',
    },
    { flags: '--scan', help: 'copy with SCAN instead of replication; stop all writers first' },
    { flags: '--users', help: 'also copy ACL users and passwords' },
    ...sentinelFlags('--from'),
    { flags: '--again', help: 'repeat an import that has finished' },
    { flags: '--cancel', help: 'cancel an import and delete what it has copied' },
  ],
  async run({ session, given }) {
    const options: ImportOptions = given;
    if (options.cancel) {
      const { ImportTarget } = await import('./target.js');
      await new ImportTarget(session).cancel();
      return { lines: ['cancelled'], data: { cancelled: true } };
    }
    const problem = usageProblem(options);
    if (problem !== null) return usageError(session, problem);
    if ((await askAboutShards(session, 'LIST')).length > 0)
      throw new CliError(SHARDED_TARGET_ERROR);
    const request = await requestOf(session, options);
    return options.check ? check(session, request) : migrate(session, request, options);
  },
};

export function sentinelFlags(urlOption: string) {
  return [
    { flags: '--sentinel-master <name>', help: `master name, if ${urlOption} lists Sentinels` },
    { flags: '--sentinel-user <name>', help: 'user of the Sentinels, if they have their own' },
    { flags: '--sentinel-password <text>', help: 'password of the Sentinels, likewise' },
  ];
}

export function collect(text: string, previous: readonly string[] = []): readonly string[] {
  if (text === '') throw new InvalidArgumentError('The value must not be empty.');
  return [...previous, text];
}

export function readDatabase(text: string): number {
  if (/^(?:\d|1[0-5])$/.test(text)) return Number(text);
  throw new InvalidArgumentError('Helios has the databases 0 to 15.');
}

/** Undefined if the URL names no database. */
export function databaseIn(url: string): number | undefined {
  const [, db] = /[^/]\/(\d+)\s*$/.exec(url) ?? [];
  return db === undefined ? undefined : Number(db);
}

function isPart({ from = '', prefix, toDb }: ImportOptions): boolean {
  return databaseIn(from) !== undefined || prefix !== undefined || toDb !== undefined;
}

function usageProblem(options: ImportOptions): string | null {
  const { cutOver, writersStopped, fenceUser, scan } = options;
  if (!isPart(options) || scan) {
    if (!writersStopped && fenceUser === undefined) return null;
    return '--fence-user and --writers-stopped are for the live import of a part';
  }
  return cutOver && !writersStopped && fenceUser === undefined ? UNFENCED_PART_ERROR : null;
}

async function requestOf(session: CliSession, options: ImportOptions): Promise<ImportRequest> {
  const { from = '', prefix = [], toDb } = options;
  const { locateServer } = await import('./server-url.js');
  const { Part } = await import('./part.js');
  const { at, sentinels, name, access, db } = await locateServer(session, '--from', from, options);
  const prefixes = prefix.map((text) => Buffer.from(text).latin1Slice());
  const part = isPart(options)
    ? new Part(db, toDb ?? db, prefixes, databaseIn(from) === undefined)
    : null;
  return {
    from: at,
    sentinels,
    name: name + (part === null ? '' : `/${db}`),
    access,
    part,
    fencedUsers: options.fenceUser ?? [],
    usesScan: options.scan === true,
    copiesUsers: options.users === true,
    isRepeated: options.again === true,
  };
}

async function check(session: CliSession, request: ImportRequest): Promise<Answer> {
  const { checkImport } = await import('./run.js');
  return checkAnswer(await checkImport(session, request), 'import');
}

async function migrate(
  session: CliSession,
  request: ImportRequest,
  { cutOver, writersStopped }: ImportOptions,
): Promise<Answer> {
  const { runImport } = await import('./run.js');
  const { usesScan, part, fencedUsers } = request;
  if (usesScan) {
    session.terminal.error('--scan does not replicate writes: all writers must be stopped.');
  }
  const prompt =
    part === null || fencedUsers.length > 0
      ? 'Press Enter to cut over as soon as the target has caught up.'
      : 'To cut over, stop every client that writes the imported keys. Then press Enter.';
  const trigger =
    usesScan || cutOver || writersStopped
      ? { isSet: true, rearm: () => false }
      : enterTrigger(session, prompt);
  const report = await runImport(session, request, trigger).finally(() => process.stdin.destroy());
  const paused = usesScan ? '' : ` Writes were paused for ${report.pauseMs} ms.`;
  const done = `Imported ${report.keys} keys; Helios now accepts writes.${paused}`;
  const status = report.lacksUsers || report.hasLateWrite ? STATUS.failed : STATUS.done;
  return { lines: [done, ...report.notes], data: report, status };
}

function enterTrigger({ terminal }: CliSession, prompt: string): CutoverTrigger {
  const trigger = {
    isSet: false,
    checkReachable(): void {
      if (process.stdin.readableEnded && !trigger.isSet) throw new CliError(CLOSED_INPUT_ERROR);
    },
    rearm(reason: string): boolean {
      if (process.stdin.readableEnded) return false;
      trigger.isSet = false;
      terminal.error(`${reason}.\n${prompt}`);
      return true;
    },
  };
  terminal.error(prompt);
  process.stdin.on('data', () => {
    trigger.isSet = true;
  });
  return trigger;
}
