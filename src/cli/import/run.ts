// One run of `helios-cli import`: the checks that both methods share, the data, and the users.

import type { ImportStatus } from '../../store/commands/spec.js';
import type { NodeAddress, NodeCredentials } from '../frame/node-client.js';
import type { CliSession } from '../frame/session.js';
import { runChecks } from './checks.js';
import type { CutoverReport } from './cutover.js';
import { refuseRepetition } from './history.js';
import type { ImportJob } from './job.js';
import { quoteKey } from './large-values.js';
import { type CutoverTrigger, LiveImport } from './live-import.js';
import type { Part } from './part.js';
import { Primaries } from './primaries.js';
import { CheckReport } from './report.js';
import { importByScan, surveyByScan } from './scan-import.js';
import type { Sentinels } from './sentinels.js';
import { ImportTarget } from './target.js';
import { UserTransfer } from './users.js';

export interface ImportRequest {
  readonly from: NodeAddress;
  /** The Sentinels that have named `from`, if any. */
  readonly sentinels: Sentinels | null;
  /** Identifies the source across attempts: a primary behind Sentinels changes its address. */
  readonly name: string;
  readonly access: NodeCredentials;
  /** Null for the whole source. */
  readonly part: Part | null;
  readonly fencedUsers: readonly string[];
  readonly usesScan: boolean;
  readonly copiesUsers: boolean;
  /** The operator allows repeating a finished import. */
  readonly isRepeated: boolean;
}

export interface ImportOutcome extends CutoverReport {
  /** True if the data was imported, but not all users that --users should copy. */
  readonly lacksUsers: boolean;
}

/** Runs every check, also after a problem, and changes nothing. */
export function checkImport(session: CliSession, request: ImportRequest): Promise<CheckReport> {
  return withCheckedJob(session, request, async (job) => {
    await job.report.attempt(() =>
      request.usesScan ? surveyByScan(job) : new LiveImport(job).rehearse(),
    );
    return job.report;
  });
}

export function runImport(
  session: CliSession,
  request: ImportRequest,
  trigger: CutoverTrigger,
): Promise<ImportOutcome> {
  return withCheckedJob(session, request, async (job, users) => {
    job.report.enforce(job.print);
    const report = await (request.usesScan ? importByScan(job) : new LiveImport(job).run(trigger));
    if (request.copiesUsers) await users.copyDefaultUser();
    return {
      ...report,
      notes: [...report.notes, ...users.warnings],
      lacksUsers: users.isIncomplete,
    };
  });
}

async function withCheckedJob<Result>(
  session: CliSession,
  request: ImportRequest,
  work: (job: ImportJob, users: UserTransfer) => Promise<Result>,
): Promise<Result> {
  const { from, name, access, part, fencedUsers, usesScan, copiesUsers } = request;
  const target = new ImportTarget(session, part);
  const report = new CheckReport();
  const primaries = await Primaries.discover(from, access, request.sentinels);
  try {
    const status = await target.prepare();
    const previous = status !== null && target.isAttempt(status, name) ? status : null;
    if (status !== previous) {
      const advice = 'finish it with the same options, or use --cancel';
      report.add('problem', `an import ${describeImport(status!)} is under way: ${advice}`);
    }
    const job: ImportJob = {
      name,
      primaries,
      target,
      previous,
      fencedUsers,
      report,
      progress: (line) => session.progress(line),
      print: (line) => session.terminal.error(line),
      beforeCopy: async () => {
        report.enforce(job.print);
        if (copiesUsers) await users.copyNamedUsers();
      },
    };
    if (previous === null && !request.isRepeated) await checkHistory(session, job);
    await runChecks(job, usesScan);
    const users = await UserTransfer.compare(job);
    users.addFindings(report, copiesUsers);
    return await work(job, users);
  } finally {
    primaries.close();
  }
}

async function checkHistory(session: CliSession, job: ImportJob): Promise<void> {
  const { name, primaries, target, report } = job;
  const { part } = target;
  for (const db of part === null ? (await primaries.keyCounts()).keys() : [part.targetDb]) {
    const peer = part === null ? `${name}/${db}` : name;
    const prefixes = part?.prefixes ?? [];
    await report.attempt(() => refuseRepetition(session, 'import', peer, { db, prefixes }));
  }
}

function describeImport({ source, databases, prefixes }: ImportStatus): string {
  if (prefixes === undefined) return `from ${source}`;
  const options = prefixes.map((prefix) => ` --prefix ${quoteKey(prefix)}`).join('');
  return `from ${source} with --to-db ${databases[0]}${options}`;
}
