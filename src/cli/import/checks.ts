// The checks before an import that need none of its data. They change nothing on either side.

import { keyCounts } from '../../base/protocol/info-reply.js';
import { escapeGlob } from '../../base/text/glob.js';
import type { ImportStatus } from '../../store/commands/spec.js';
import { hasAnyPrefix } from '../../store/keyspace/database.js';
import { DATABASE_COUNT } from '../../store/keyspace/keyspace.js';
import { CliError } from '../frame/errors.js';
import type { CommandWords } from '../frame/node-client.js';
import { configText } from './info.js';
import type { ImportJob } from './job.js';
import { scanKeys } from './key-scan.js';
import { quoteKey } from './large-values.js';
import { compareLibraries } from './libraries.js';
import { missingDatabaseText } from './rdb-keys.js';
import { SCAN_HINT, type Source } from './source.js';
import { UserFence } from './user-fence.js';
import { Vocabulary } from './vocabulary.js';
import { WriteFence } from './write-fence.js';

type Probe = readonly [permission: string, run: () => Promise<unknown>];

interface ComparedSetting {
  readonly name: string;
  readonly effect: string;
  readonly advice: string;
  readonly differs: (source: string, target: string) => boolean;
}

const isLower = (source: string, target: string): boolean => Number(target) < Number(source);

const NAME_DATABASE = 'Name the database in --from, as in redis://host:6379/0';
const SCAN_COUNT = 1_000;
const SET_ON_EVERY_NODE = "set it in every node's configuration";

const COMPARED_SETTINGS: readonly ComparedSetting[] = [
  {
    name: 'maxmemory-policy',
    effect: 'a full store treats keys differently',
    advice:
      'name its keys in cache-prefixes or kept-prefixes. A change of the policy alone affects ' +
      "the other applications' keys too",
    differs: (source, target) => source !== target,
  },
  {
    name: 'notify-keyspace-events',
    effect: 'subscribers would miss events',
    advice: 'add these flags with CONFIG SET',
    // The flag A stands for all classes of data events.
    differs: (source, target) =>
      [...source].some((flag) => !target.replace('A', 'Ag$$lshzxetd').includes(flag)),
  },
  {
    name: 'timeout',
    effect: 'idle clients are disconnected sooner',
    advice: SET_ON_EVERY_NODE,
    differs: (source, target) => target !== '0' && (source === '0' || isLower(source, target)),
  },
  {
    name: 'maxclients',
    effect: 'a node accepts fewer clients',
    advice: SET_ON_EVERY_NODE,
    differs: isLower,
  },
  {
    name: 'proto-max-bulk-len',
    effect: 'larger values are refused',
    advice: SET_ON_EVERY_NODE,
    differs: isLower,
  },
];

export async function runChecks(job: ImportJob, usesScan: boolean): Promise<void> {
  const { primaries, target, report } = job;
  await report.attempt(() => primaries.checkStable());
  await checkTarget(job, usesScan);
  for (const source of primaries.sources) {
    await report.attempt(() => checkOtherDatabases(job, source), NAME_DATABASE, 'warning');
    await checkSource(job, source, usesScan);
    const byHand = (what: string): string => `Compare the ${what} by hand`;
    await report.attempt(() => checkCommands(job, source), byHand('commands'), 'warning');
    await report.attempt(() => checkSettings(job, source), byHand('settings'), 'warning');
  }
  // A whole import gets the libraries with its snapshot, and replaces those of the same name.
  const isPart = target.part !== null;
  await report.attempt(
    async () => {
      const { collisions } = await compareLibraries(job);
      for (const text of collisions) report.add(isPart ? 'problem' : 'warning', text);
    },
    'Allow +function|list, so that the function libraries can be compared',
    isPart && !usesScan ? 'problem' : 'note',
  );
}

async function checkTarget(job: ImportJob, usesScan: boolean): Promise<void> {
  const { primaries, target, previous, report } = job;
  const { part } = target;
  await report.attempt(() => target.checkAccess());
  // The comparison needs these commands.
  for (const name of usesScan && part === null
    ? []
    : [['DUMP'], ['PEXPIRETIME'], ['MEMORY', 'USAGE']]) {
    await report.attempt(() => target.ask([...name, '']), 'Use an administrator of the target');
  }
  // The keys of an import that is under way go with its cancel or its retry.
  const copy = await target.status();
  if (part === null) {
    const counts = keyCounts([await target.info()]);
    for (const db of (await primaries.keyCounts()).keys()) {
      if (db >= DATABASE_COUNT) report.add('problem', missingDatabaseText(db));
      if (!counts.has(db) || isCopied(copy, db)) continue;
      const advice = 'it must be empty, unless you import a part with --to-db or --prefix';
      report.add('problem', `database ${db} has ${counts.get(db)} keys here: ${advice}`);
    }
  } else if (part.targetDb >= DATABASE_COUNT) {
    throw new CliError(missingDatabaseText(part.targetDb));
  } else if (previous === null) {
    await report.attempt(async () => {
      for await (const page of target.keysOf(part)) {
        const key = page.find((each) => !isCopied(copy, part.targetDb, each.latin1Slice()));
        if (key === undefined) continue;
        throw new CliError(
          `the target has the key ${quoteKey(key.latin1Slice())} in database ${part.targetDb}, ` +
            'and must have none in the imported part: choose another --to-db, or narrower prefixes',
        );
      }
    });
  }
}

/** Whether the import owns the key, or without a key the whole database. */
function isCopied(copy: ImportStatus | null, db: number, key = ''): boolean {
  if (!copy?.databases.includes(db)) return false;
  return !copy.prefixes?.length || hasAnyPrefix(key, copy.prefixes);
}

/** Prefixes without a database mean database 0, but the operator may expect all their keys. */
async function checkOtherDatabases({ target, report }: ImportJob, source: Source): Promise<void> {
  const { part } = target;
  if (!part?.isDbImplied || part.prefixes.length === 0) return;
  for (const db of keyCounts([await source.info()]).keys()) {
    if (db === part.sourceDb) continue;
    const ask = (words: CommandWords): Promise<unknown> =>
      source.withClient((client) => client.ask(['SELECT', db]).then(() => client.askBytes(words)));
    const { value: keys } = await scanKeys(ask, part.prefixes, SCAN_COUNT).next();
    if (keys === undefined) continue;
    const key = quoteKey(keys[0].latin1Slice());
    const text = `--prefix imports only database 0, but database ${db} has the key ${key}`;
    report.add('problem', `${text}. ${NAME_DATABASE}, and import each database separately`);
  }
}

/** Tries each command that the import needs, before the source has to fork. */
async function checkSource(job: ImportJob, source: Source, usesScan: boolean): Promise<void> {
  const { target, report } = job;
  const probes: Probe[] = [];
  // SELECT comes first, because the user may be confined to the part's database.
  const select: Probe = ['+select', () => source.ask(['SELECT', target.part?.sourceDb ?? 0])];
  if (!usesScan || target.part !== null) probes.push(select);
  probes.push(['~* +dump', () => source.checkDump()]);
  if (usesScan) {
    probes.push(['+scan', () => source.ask(['SCAN', 0, 'COUNT', 1])]);
  } else {
    await source.offset();
    const version = (await source.info()).redis_version ?? '';
    // Older versions replicate scripts and relative TTLs verbatim.
    if (!(Number.parseInt(version, 10) >= 7)) {
      const text = `${source.address} runs version ${version}; a live import needs 7.0`;
      report.add('problem', `${text}. ${SCAN_HINT}`);
    }
    probes.push(['+config|get', () => source.setting('repl-ping-replica-period')]);
    if (target.part === null) {
      probes.push(['+config', async () => (await WriteFence.of(source)).check()]);
      probes.push(['+client', () => source.ask(['CLIENT', 'PAUSE', 0, 'WRITE'])]);
    }
  }
  for (const [permission, run] of probes) {
    await report.attempt(
      run,
      `The import needs ${permission}. ${usesScan ? '' : SCAN_HINT}`.trim(),
    );
  }
  for (const user of job.fencedUsers) {
    const advice = '--fence-user needs a user of the source, and +acl|list +acl|setuser';
    await report.attempt(async () => {
      const { wasClosed, undoHint, keyPatterns } = await UserFence.of(source, user);
      if (wasClosed) report.add('warning', `an earlier cutover has fenced ${user}. ${undoHint}`);
      checkKeyPatterns(job, user, keyPatterns);
    }, advice);
  }
  if (job.fencedUsers.includes('default')) {
    report.add(
      'warning',
      '--fence-user default stops the writes of every client without a user of its own, also ' +
        'outside the part: give users to the applications that stay',
    );
  }
}

/** A pattern for all keys says nothing about the keys that the application uses. */
function checkKeyPatterns(job: ImportJob, user: string, patterns: readonly string[]): void {
  const imported = job.target.part!.prefixes.map(escapeGlob);
  const outside = patterns.filter((pattern) => pattern !== '*' && !hasAnyPrefix(pattern, imported));
  if (imported.length === 0 || outside.length === 0) return;
  job.report.add(
    'warning',
    `the rules of user ${user} name keys outside the part (${outside.map(quoteKey).join(', ')}). ` +
      'They stay on the source, where the fence forbids the user to write them: if the ' +
      'application needs them, add a --prefix',
  );
}

async function checkCommands({ target, report }: ImportJob, source: Source): Promise<void> {
  const vocabulary = await Vocabulary.of(target);
  const calls = await source.commandCalls();
  if (calls.size === 0) throw new CliError(`${source.address} has no command statistics`);
  for (const [name, count] of calls) {
    if (count === 0 || vocabulary.hasCommand(name)) continue;
    const command = name.replace('|', ' ').toUpperCase();
    report.add(
      'warning',
      `the source has executed ${command}, which Helios lacks: change the clients that send it, ` +
        'or leave them on the source',
    );
  }
}

async function checkSettings({ target, report }: ImportJob, source: Source): Promise<void> {
  for (const { name, effect, advice, differs } of COMPARED_SETTINGS) {
    const there = configText(await source.ask(['CONFIG', 'GET', name]));
    const here = configText(await target.ask(['CONFIG', 'GET', name]));
    if (there === null || here === null || !differs(there, here)) continue;
    report.add(
      'warning',
      `${name} is "${there}" on the source and "${here}" here, so ${effect}: if the ` +
        `application depends on it, ${advice}`,
    );
  }
}
