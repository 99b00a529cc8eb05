// Copies keys with SCAN and DUMP, for sources that cannot be replicated. Writers must be stopped;
// the source's command statistics reveal whether they were.

import { isErrorReply } from '../../base/protocol/error-replies.js';
import { keyCounts } from '../../base/protocol/info-reply.js';
import { STRING_BYTES_MAX } from '../../base/text/latin1.js';
import { dataCommands } from '../../store/commands/registry.js';
import { DATABASE_COUNT, Keyspace } from '../../store/keyspace/keyspace.js';
import {
  restoreLibraries,
  restoreValue,
  UnsupportedValueError,
} from '../../store/storage/rdb/dump.js';
import { CliError } from '../frame/errors.js';
import { type DatabaseKey, findDifference } from './comparison.js';
import type { CutoverReport } from './cutover.js';
import { DataSurvey } from './data-survey.js';
import { serverTime } from './info.js';
import type { ImportJob } from './job.js';
import { dumpPage, keysIn } from './key-scan.js';
import { decodeDump, quoteKey, valueCommands } from './large-values.js';
import { addLibraries } from './libraries.js';
import type { Part } from './part.js';
import type { Source } from './source.js';
import type { KeyCommand } from './stream-parser.js';
import type { ImportTarget } from './target.js';

/** Keys per SCAN call. Their values are in memory at the same time. */
const SCAN_COUNT = 100;
/** Each write to the target waits for a commit, so small pages are joined up to this size. */
const WRITE_BYTES_MIN = 64 * 1024;
/** Stored instead of a replication ID. */
const SCAN_REPLICATION_ID = 'scan';

interface DumpedKey extends DatabaseKey {
  /** Null if the key has expired since SCAN returned it. */
  readonly dump: Buffer | null;
  /** Expiry in ms on the local clock, or null if the key has no TTL. */
  readonly expireAt: number | null;
}

/** Reads every key and checks it, without changing the target. */
export async function surveyByScan(job: ImportJob): Promise<DataSurvey> {
  const survey = new DataSurvey(job);
  const batch = new Keyspace();
  const { part } = job.target;
  for (const source of job.primaries.sources) {
    for await (const page of dumpKeys(source, part)) {
      for (const { db, key, dump } of page) {
        // The checks of the target have reported such a database.
        if (part === null && db >= DATABASE_COUNT) break;
        try {
          const value = dump === null ? undefined : restoreValue(payloadOf(key, dump));
          if (value === null) throw new UnsupportedValueError('a value of an unknown type', true);
          if (value !== undefined) batch.database(part?.targetDb ?? db).set(key, value);
        } catch (error) {
          if (!(error instanceof UnsupportedValueError)) throw error;
          survey.unsupported.add(error.message, true, `${quoteKey(key)} in database ${db} is`);
        }
      }
      await survey.add(batch);
      for (const database of batch.databases) if (database.size > 0) database.flush();
      job.progress(`${survey.keys} keys checked`);
    }
  }
  await survey.conclude();
  return survey;
}

export async function importByScan(job: ImportJob): Promise<CutoverReport> {
  const { name, primaries, target, previous, progress, beforeCopy } = job;
  const { sources } = primaries;
  const { part } = target;
  const begun = Date.now();
  const notes = ['The source still accepts writes: switch clients over before restarting them.'];
  const { size } = await surveyByScan(job);
  await beforeCopy();
  const before = await countWriteCalls(sources);
  await target.begin(name, [...(await primaries.keyCounts()).keys()]);
  if (previous !== null) await target.checkMemory(size, false);
  let copied = 0;
  for (const source of sources) {
    const problem = part === null ? await copyFunctions(source, target) : null;
    if (problem !== null) notes.push(`Functions of ${source.address} were not copied: ${problem}`);
    await copyKeys(source, target, (keys) => {
      copied += keys;
      progress(`${copied} keys copied`);
    });
  }
  if (part !== null) {
    await addLibraries(job).catch((error: unknown) => {
      if (!isErrorReply(error)) throw error;
      notes.push(`Functions were not copied: ${error.message}`);
    });
  }
  await primaries.checkStable();
  await target.follow(SCAN_REPLICATION_ID, 0);
  const after = await countWriteCalls(sources);
  if (part !== null && sources.length === 1) {
    await refuseIfChanged(sources[0]!, target, part);
  } else if (before === null || after === null) {
    notes.push('The source has no command statistics, so the check for writes was skipped.');
  } else {
    refuseIfWritten(before, after, target);
  }
  const keys = await target.countKeys();
  await target.end(keys);
  return { keys, pauseMs: Date.now() - begun, notes };
}

/** The statistics include the other applications, so every key of a part is compared instead. */
async function refuseIfChanged(source: Source, target: ImportTarget, part: Part): Promise<void> {
  const scope = { budgetMs: Infinity, bytesMax: Infinity, sourceDb: part.sourceDb };
  for (const pages of [
    keysIn(source, part.sourceDb, part.prefixes, SCAN_COUNT),
    target.keysOf(part),
  ]) {
    for await (const keys of pages) {
      const places = keys.map((key) => ({ db: part.targetDb, key: key.latin1Slice() }));
      const found = await findDifference(source, await target.connection(), places, scope);
      if (found !== null) throw writtenError(`the key ${quoteKey(found.key)}`, target);
    }
  }
}

function writtenError(evidence: string, target: ImportTarget): CliError {
  return new CliError(
    `the source executed writes during the copy (${evidence}). Stop all writers and repeat the ` +
      `command, or accept the copy as it is with "${target.endCommand}"`,
  );
}

type CallCounts = ReadonlyMap<string, number>;

/** How often each write command has run; null if a source does not report that. */
async function countWriteCalls(sources: readonly Source[]): Promise<CallCounts | null> {
  const calls = new Map<string, number>();
  for (const source of sources) {
    const counts = await source.commandCalls();
    if (counts.size === 0) return null;
    for (const [name, count] of counts) {
      if (dataCommands.get(name)?.isWrite) calls.set(name, (calls.get(name) ?? 0) + count);
    }
  }
  return calls;
}

function refuseIfWritten(before: CallCounts, after: CallCounts, target: ImportTarget): void {
  const names = [...after.keys()].filter((name) => after.get(name) !== (before.get(name) ?? 0));
  if (names.length > 0) throw writtenError(names.join(', ').toUpperCase(), target);
}

/** Returns why the functions could not be read, or null. */
async function copyFunctions(source: Source, target: ImportTarget): Promise<string | null> {
  if (Number.parseInt((await source.info()).redis_version ?? '', 10) < 7) return null;
  const libraries = await source
    .withClient((client) => client.askBytes(['FUNCTION', 'DUMP']))
    .then(
      (dump) => restoreLibraries(dump?.latin1Slice() ?? ''),
      (error: unknown) => {
        if (isErrorReply(error)) return error.message;
        throw error;
      },
    );
  if (typeof libraries === 'string') return libraries;
  await target.loadLibraries(libraries);
  return null;
}

async function copyKeys(
  source: Source,
  target: ImportTarget,
  onCopied: (keys: number) => void,
): Promise<void> {
  const clockOffset = serverTime(await target.info()) - Date.now();
  let unwritten: DumpedKey[] = [];
  let bytes = 0;
  const write = async (): Promise<void> => {
    await target.copy(commandsOf(unwritten, target.part, clockOffset));
    onCopied(unwritten.length);
    unwritten = [];
    bytes = 0;
  };
  for await (const page of dumpKeys(source, target.part)) {
    unwritten = unwritten.concat(page);
    for (const { key, dump } of page) bytes += key.length + (dump?.length ?? 0);
    if (bytes >= WRITE_BYTES_MIN) await write();
  }
  if (unwritten.length > 0) await write();
}

async function* dumpKeys(source: Source, part: Part | null): AsyncGenerator<readonly DumpedKey[]> {
  const databases = part === null ? [...keyCounts([await source.info()]).keys()] : [part.sourceDb];
  // Some proxies have only database 0, and no SELECT.
  const needsSelect = databases.some((db) => db !== 0);
  for (const db of databases) {
    const selected = needsSelect ? db : null;
    for await (const keys of keysIn(source, selected, part?.prefixes ?? [], SCAN_COUNT)) {
      yield (await dumpPage(source, selected, keys, 'PTTL')).map(({ key, dump, expiry }) => ({
        db,
        key: key.latin1Slice(),
        dump,
        expireAt: expiry === null ? null : Date.now() + expiry,
      }));
    }
  }
}

function payloadOf(key: string, dump: Buffer): string {
  if (dump.length <= STRING_BYTES_MAX) return dump.latin1Slice();
  throw new CliError(`the key ${quoteKey(key)} is larger than 512 MB, the limit of --scan`);
}

function* commandsOf(
  keys: readonly DumpedKey[],
  part: Part | null,
  clockOffset: number,
): Generator<KeyCommand> {
  for (const { db, key, dump, expireAt } of keys) {
    if (dump === null) continue;
    const value = decodeDump(key, payloadOf(key, dump));
    if (value === undefined) continue;
    const at = expireAt === null ? 0 : Math.min(expireAt + clockOffset, Number.MAX_SAFE_INTEGER);
    for (const args of valueCommands(key, value, at)) yield [part?.targetDb ?? db, args];
  }
}
