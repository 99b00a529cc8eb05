// The checks before an export. They read every key, and change nothing on either side.

import { hasErrorCode, isErrorReply, isUnknownCommand } from '../../base/protocol/error-replies.js';
import { keyCounts, parseInfo } from '../../base/protocol/info-reply.js';
import { isInternalKey } from '../../base/protocol/internal-names.js';
import { bytesText, formatDuration, pluralize } from '../../base/text/quantities.js';
import { hasAnyPrefix } from '../../store/keyspace/database.js';
import { prefixesOf } from '../../store/keyspace/key-part.js';
import type { Value } from '../../store/keyspace/value.js';
import { isPortableDump } from '../../store/storage/rdb/dump.js';
import { CliError } from '../frame/errors.js';
import { refuseRepetition } from '../import/history.js';
import { serverTime } from '../import/info.js';
import { keysIn } from '../import/key-scan.js';
import { decodeDump, quoteKey } from '../import/large-values.js';
import { compareLibraries, type LibrarySides } from '../import/libraries.js';
import { CheckReport } from '../import/report.js';
import { bytesOf } from '../import/target.js';
import { UserFence, withoutFence } from '../import/user-fence.js';
import { WriteFence } from '../import/write-fence.js';
import type { ExportJob } from './job.js';
import { sizeRange } from './target-memory.js';

/** Expiries are copied as points in time, so the clocks must agree this well. */
export const CLOCK_TOLERANCE_MS = 2_000;
const EXAMPLES_MAX = 3;

/** Values that only newer servers hold, and a command that comes with each. */
const FEATURES = {
  hash: { command: 'HPEXPIREAT', what: 'hash fields that expire', needs: 'Redis 7.4 or Valkey 9' },
  stream: { command: 'XIDMPRECORD', what: 'idempotent IDs in streams', needs: 'Redis 8.6.2' },
} as const;

class KeySample {
  count = 0;
  readonly #examples: string[] = [];

  add(key: Buffer): void {
    if (this.count++ < EXAMPLES_MAX) this.#examples.push(quoteKey(key.latin1Slice()));
  }

  toString(): string {
    return `${pluralize(this.count, 'key')}, such as ${this.#examples.join(', ')}`;
  }
}

export function librarySides({ shards, destination }: ExportJob): LibrarySides {
  return { primaries: { sources: [shards.all[0]] }, target: destination.server };
}

export async function checkExport(job: ExportJob): Promise<CheckReport> {
  const { shards, destination, part } = job;
  const report = new CheckReport();
  await report.attempt(() => shards.check(part));
  // The other checks need EXPORT too.
  if (report.hasProblems) return report;
  for (const { session } of job.isRepeated ? [] : shards.all) {
    await report.attempt(() => refuseRepetition(session, 'export', destination.name, part));
  }
  if (!job.isDatabaseNamed) await report.attempt(() => refuseOtherDatabases(job));
  await report.attempt(() => checkServer(job));
  await report.attempt(() => reportFences(job, report), 'Look for fences by hand', 'note');
  await report.attempt(async () => {
    for (const text of (await compareLibraries(librarySides(job))).collisions) {
      report.add('problem', text);
    }
  });
  await report.attempt(async () => surveyKeys(job, report, await surveyOldKeys(job, report)));
  return report;
}

async function refuseOtherDatabases({ shards, part }: ExportJob): Promise<void> {
  for (const shard of shards.all) {
    for (const db of keyCounts([parseInfo(await shard.ask(['INFO', 'keyspace']))]).keys()) {
      if (db === part.db) continue;
      for await (const [key] of keysIn(shard, db, part.prefixes, 1_000)) {
        throw new CliError(
          `database ${db} has the key ${quoteKey(key!.latin1Slice())}: name the database to ` +
            'export with --from-db',
        );
      }
    }
  }
}

async function checkServer({ shards, destination }: ExportJob): Promise<void> {
  const { server, part } = destination;
  const ownLead = serverTime(parseInfo(await shards.all[0].ask(['INFO', 'server']))) - Date.now();
  const info = await server.info();
  const skew = Math.abs(serverTime(info) - Date.now() - ownLead);
  if (!(Number.parseInt(info.redis_version ?? '', 10) >= 7)) {
    throw new CliError(`${server.address} runs version ${info.redis_version}; an export needs 7.0`);
  }
  if (skew > CLOCK_TOLERANCE_MS) {
    throw new CliError(
      `the clocks of Helios and ${server.address} differ by ${formatDuration(skew)}, which would ` +
        'shift every expiry: synchronize them',
    );
  }
  await server.ask(['SELECT', part.db]);
  // The payload is invalid, so a server that accepts writes rejects only that.
  const probes = prefixesOf(part).map((prefix) => ['RESTORE', bytesOf(prefix), 0, '', 'REPLACE']);
  for (const words of probes) {
    await server.ask(words).catch((error: Error) => {
      if (!hasErrorCode(error.cause, 'ERR') || isUnknownCommand(error.cause)) throw error;
    });
  }
}

async function reportFences({ destination }: ExportJob, report: CheckReport): Promise<void> {
  const { server } = destination;
  const { wasClosed, undoHint } = await WriteFence.of(server);
  if (wasClosed) report.add('problem', `an import has fenced the server. ${undoHint}`);
  for (const line of (await server.ask(['ACL', 'LIST'])) as readonly string[]) {
    const [, user = '', ...rules] = line.split(' ');
    if (withoutFence(rules) === rules) continue;
    const fence = await UserFence.of(server, user);
    if (fence.wasClosed) report.add('warning', `an import has fenced ${user}. ${fence.undoHint}`);
  }
}

/** Returns the memory that the destination has for the part. */
async function surveyOldKeys(job: ExportJob, report: CheckReport): Promise<number> {
  const { destination, replaces } = job;
  const old = new KeySample();
  let room = await destination.freeBytes();
  for await (const keys of destination.keys()) {
    for (const key of keys) old.add(key);
    if (room === Infinity) continue;
    const sizes = await destination.askAll(keys.map((key) => ['MEMORY', 'USAGE', key]));
    for (const size of sizes) room += Number(size);
  }
  if (old.count === 0) return room;
  const advice = replaces ? '--replace deletes them' : 'if they are outdated, add --replace';
  report.add(
    replaces ? 'warning' : 'problem',
    `in the part, ${destination.name} has ${old}: ${advice}`,
  );
  return room;
}

async function surveyKeys(job: ExportJob, report: CheckReport, room: number): Promise<void> {
  const { shards, destination, part, progress } = job;
  const special = { hash: new KeySample(), stream: new KeySample() };
  let unmatched = part.prefixes;
  let keys = 0;
  const size = { least: 0, most: 0 };
  const own = new KeySample();
  for await (const page of shards.pages(part)) {
    for (const { key, dump } of page) {
      const name = key.latin1Slice();
      const value = dump === null ? undefined : decodeDump(name, dump.latin1Slice());
      if (value === undefined) continue;
      keys++;
      const { least, most } = sizeRange(key, value);
      size.least += least;
      size.most += most;
      if (part.prefixes.length === 0 && isInternalKey(name)) own.add(key);
      if (hasAnyPrefix(name, unmatched)) unmatched = unmatched.filter((at) => !name.startsWith(at));
      if (!isPortableDump(dump!)) special[featureOf(value)].add(key);
    }
    progress(`${keys} keys checked`);
  }
  for (const [type, sample] of Object.entries(special)) {
    const { command, what, needs } = FEATURES[type as keyof typeof FEATURES];
    if (sample.count === 0 || (await hasCommand(job, command))) continue;
    report.add(
      'problem',
      `${destination.name} cannot hold ${what}, which need ${needs}: ${sample}`,
    );
  }
  for (const prefix of unmatched) {
    report.add('warning', `no key begins with ${quoteKey(prefix)}, which is no pattern: check it`);
  }
  // With --replace, the export of a mistyped part would only delete keys.
  if (keys === 0) report.add('problem', `the part has no keys in database ${part.db} of Helios`);
  if (own.count > 0) {
    const text = `Helios's mail nodes and libraries have ${own}, and stop working once those are`;
    report.add('warning', `${text} read-only. If they stay, export with --prefix`);
  }
  const range = `${bytesText(size.least)} to ${bytesText(size.most)}`;
  const need = `there are ${pluralize(keys, 'key')} to export, which need ${range}`;
  const advice = `${need}: raise maxmemory on ${destination.server.address}`;
  if (size.most <= room) report.add('note', need);
  else report.add(size.least <= room ? 'warning' : 'problem', advice);
}

function featureOf(value: Value): keyof typeof FEATURES {
  return typeof value === 'object' && value.type === 'stream' ? 'stream' : 'hash';
}

function hasCommand({ destination }: ExportJob, command: string): Promise<boolean> {
  // Without its arguments, the command does nothing.
  return destination.askAll([[command]]).then(
    () => true,
    (error: unknown) => {
      if (!isErrorReply(error)) throw error;
      return !isUnknownCommand(error);
    },
  );
}
