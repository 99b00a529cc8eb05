// Scheduled backups (backup_to). They run on the follower with the lowest ID that is connected to
// the leader and can reach the target, so the job fails over. If two members briefly both run it,
// they write identical segments or one extra backup.
//
// One log segment is archived per interval, even while a full backup uploads. Segments belong to
// the newest complete backup, so each backup can be restored and deleted independently.

import { OperationalError, reasonOf } from '../../../base/errors.js';
import type { Logger } from '../../../observe/logger.js';
import type { Entropy } from '../../../platform/crypto/entropy.js';
import { pause, settledWithin } from '../../../platform/time/deadline.js';
import { abortStaleUploads, isAbandoned } from '../../backup/abandoned.js';
import { listBackups, type StoredBackup } from '../../backup/catalogue.js';
import type { LogCopy } from '../../backup/copy.js';
import { CurrentMarkers } from '../../backup/current-markers.js';
import { haveSameKeys } from '../../backup/encryption.js';
import { clearTextRefusal } from '../../backup/lineage.js';
import { backupName } from '../../backup/names.js';
import { problemOfBackup } from '../../backup/restorable.js';
import type { BackupTarget } from '../../backup/target.js';
import { leadsTo } from '../../backup/timelines.js';
import {
  archiveLog,
  type GrowingBackup,
  probeTarget,
  writeBackup,
} from '../../backup/write-backup.js';
import type { MemberInfo } from '../../replica/group.js';
import type { MemberReport } from '../info/report.js';
import { passReadBarrier } from '../read-barrier.js';
import type { BackupStatus, Server } from '../server.js';
import { BackupAge, CLOCK_SKEW_MS_MAX } from './backup-age.js';
import { BackupWatch } from './backup-watch.js';
import { EarlierBackups } from './earlier-backups.js';

export interface BackupScheduleOptions {
  readonly server: Pick<Server, 'clock' | 'group' | 'members'>;
  readonly openTarget: () => Promise<BackupTarget>;
  readonly entropy: Entropy;
  readonly logger: Logger;
  /** Interval between full backups. */
  readonly intervalMs: number;
  /** Number of backups to retain. */
  readonly keep: number;
  /** Interval between archived log segments. */
  readonly logIntervalMs: number;
  /** Public keys to encrypt to; empty for clear text. */
  readonly recipients: readonly string[];
  readonly allowsClearText?: boolean;
}

/** How often the idle loop checks for shutdown, and how long shutdown waits for a running round. */
const STOP_POLL_MS = 100;
const STOP_WAIT_MS = 1_000;

/** The state of the member that is currently responsible for backups. */
interface BackupRun {
  readonly place: BackupTarget;
  /** The newest backup; null if this cluster has none that can be extended. */
  backup: GrowingBackup | null;
  /** Reads the log that follows the backup. */
  log: LogCopy | null;
}

type ReportsById = ReadonlyMap<string, Partial<MemberReport>>;

const NO_PROBLEMS: ReadonlyMap<string, string> = new Map();

/**
 * Picks the member that makes backups; null without a leader. Members with `problems` are skipped,
 * unless all have problems.
 */
export function backupMember(
  members: readonly MemberInfo[],
  problems = NO_PROBLEMS,
): string | null {
  const leader = members.find((member) => member.leader);
  if (leader === undefined) return null;
  const others = members.filter(
    ({ connected, withdrawn, id }) => connected && !withdrawn && id !== leader.id,
  );
  const isVoter = ({ role }: MemberInfo): boolean => role === 'voter';
  const learners = others.filter((member) => !isVoter(member));
  const idsOf = (some: readonly MemberInfo[]): string[] => some.map(({ id }) => id).sort();
  const ranked = [...idsOf(others.filter(isVoter)), ...idsOf(learners), leader.id];
  return ranked.find((id) => !problems.has(id)) ?? ranked[0]!;
}

/** The members whose settings rule them out, each with the reason. */
function unfitMembers(reports: ReportsById): ReadonlyMap<string, string> {
  const isEncrypted = [...reports.values()].some(
    (report) => report.backup && report.backup_encrypted,
  );
  const unfit = new Map<string, string>();
  for (const [id, { backup, backup_encrypted: encrypts }] of reports) {
    if (backup === null) unfit.set(id, 'backup_to is not set');
    else if (isEncrypted && !encrypts) unfit.set(id, 'backup_recipients is not set');
  }
  return unfit;
}

export class ScheduledBackups {
  readonly #options: BackupScheduleOptions;
  readonly #age: BackupAge;
  readonly #earlier: EarlierBackups;
  readonly #watch: BackupWatch;
  readonly #markers = new CurrentMarkers();
  readonly status: BackupStatus = {
    madeAt: 0,
    loggedAt: 0,
    problem: '',
    restoreProblem: () => this.#watch.problem,
    latest: () => this.#age.latest,
    unrestored: () => this.#earlier.newest,
  };
  #currentRun: BackupRun | null = null;
  #stopped = false;
  readonly #loopDone: Promise<void>;

  constructor(options: BackupScheduleOptions) {
    this.#options = options;
    const { server, intervalMs, logIntervalMs } = options;
    this.#age = new BackupAge(() => server.clock.now(), intervalMs, logIntervalMs);
    this.#earlier = new EarlierBackups(server, options.openTarget);
    this.#watch = new BackupWatch({ clock: server.clock, intervalMs, logIntervalMs });
    this.#loopDone = this.#runLoop();
  }

  /** Abandons a running backup, without waiting for an unresponsive target. */
  async stop(): Promise<void> {
    this.#stopped = true;
    await settledWithin(this.#options.server.clock, this.#loopDone, STOP_WAIT_MS);
    this.#closeCurrentRun();
  }

  readonly #throwIfStopped = (): void => {
    if (this.#stopped) throw new Error('this node is stopping');
  };

  async #runLoop(): Promise<void> {
    const { server, logger, logIntervalMs } = this.#options;
    while (!this.#stopped) {
      try {
        await this.#runRound();
        if (this.status.problem !== '') logger.info('Backups have recovered');
        this.status.problem = '';
      } catch (error) {
        // Drop the cached state, so that the next round lists the target again.
        this.#closeCurrentRun();
        if (this.#stopped) return;
        this.#reportFailure(error);
      }
      await this.#earlier.refresh();
      await this.#sleepUntil(server.clock.monotonic() + logIntervalMs);
    }
  }

  #reportFailure(error: unknown): void {
    if (this.#stopped) return;
    const problem = reasonOf(error);
    if (problem !== this.status.problem) this.#options.logger.error('Backup failed', { problem });
    this.status.problem = problem;
  }

  /** Sleeps in short steps, so that shutdown is not delayed. */
  async #sleepUntil(until: number): Promise<void> {
    const { clock } = this.#options.server;
    while (!this.#stopped && clock.monotonic() < until) {
      await pause(clock, Math.min(STOP_POLL_MS, until - clock.monotonic()));
    }
  }

  async #runRound(): Promise<void> {
    const { members, group } = this.#options.server;
    // A fenced node has outdated data, and its backup would be mistaken for the newest one.
    const isFenced = group.membership().fence !== undefined;
    if (group.appliedIndex === 0 || group.quarantine !== null || isFenced) {
      this.#watch.standDown();
      return;
    }
    const { nodeId } = group.status();
    const reports = await this.#collectReports();
    const unfit = unfitMembers(reports);
    const list = (await members.list()).filter(({ id, leader }) => leader || !unfit.has(id));
    const problems = new Map([...unfit, ...this.#problemsIn(reports, nodeId)]);
    if (backupMember(list, problems) !== nodeId || unfit.has(nodeId)) {
      this.#closeCurrentRun();
      this.#watch.standDown();
      const { problem } = this.status;
      // Reuse the first message: it may name a random file, and a changed message is logged again.
      if (problem !== '') await this.#probeTarget().catch(() => Promise.reject(new Error(problem)));
      return;
    }
    if (this.#currentRun === null) {
      this.#currentRun = await this.#resume();
      const member = backupMember(list);
      const problem = problems.get(member ?? '');
      if (member !== nodeId && problem !== undefined) {
        this.#options.logger.warn('Taking over scheduled backups', { insteadOf: member, problem });
      }
    }
    await this.#keepRestorable(this.#currentRun);
  }

  /** Archives the log, and takes a full backup if one is due or the target has lost files. */
  async #keepRestorable(run: BackupRun): Promise<void> {
    const watch = this.#watch;
    if (run.backup !== null && (await watch.hasLostFiles(run.backup))) {
      this.#options.logger.warn('A backup has lost files', { backup: run.backup.title });
      run.log?.close();
      // If this member's log still has the lost segments, archiving writes them again.
      Object.assign(run, await this.#resume());
    }
    try {
      await this.#archiveLog(run);
    } finally {
      await this.#survey(run.place);
    }
    if (!(watch.needsBackup ? watch.mayReplace : this.#isDue(run.backup))) return;
    await this.#takeBackup(run);
    await this.#survey(run.place);
  }

  async #survey(place: BackupTarget): Promise<void> {
    const { server, logger } = this.#options;
    const before = this.#watch.problem;
    await this.#watch.survey(place, server.group.membership().clusterId);
    const { problem } = this.#watch;
    if (problem === before) return;
    if (problem === '') logger.info('Backups can be restored again');
    else logger.warn('Backups cannot be restored', { problem });
  }

  /** Asks all members for their reports, and learns of their backups. */
  async #collectReports(): Promise<ReportsById> {
    const reports = new Map<string, Partial<MemberReport>>();
    for (const [id, text] of await this.#options.server.group.reports.ask()) {
      const report = JSON.parse(text || '{}') as Partial<MemberReport>;
      if (report.backup) this.#age.learn(report.backup.made_at, report.backup.logged_at);
      reports.set(id, report);
    }
    return reports;
  }

  /** Returns each member's last backup error. */
  #problemsIn(reports: ReportsById, nodeId: string): ReadonlyMap<string, string> {
    const problems = new Map<string, string>();
    for (const [id, { backup_problem: problem = '' }] of reports) {
      if (problem !== '' && id !== nodeId) problems.set(id, problem);
    }
    if (this.status.problem !== '') problems.set(nodeId, this.status.problem);
    return problems;
  }

  async #probeTarget(): Promise<void> {
    const { server, entropy, openTarget } = this.#options;
    await probeTarget(await openTarget(), backupName(server.clock.now(), entropy.bytes(3)));
  }

  /** Resumes from the newest backup in the target, whichever member wrote it. */
  async #resume(): Promise<BackupRun> {
    this.#refuseClearTextAfterRestore();
    const place = await this.#options.openTarget();
    const backup = (await this.#ownBackups(place)).at(-1) ?? null;
    if (backup !== null) this.#age.learn(backup.about.made, backup.last.time);
    this.#watch.invalidate();
    // Segments after a truncated file could not be restored.
    return { place, backup: backup?.truncatedFile === undefined ? backup : null, log: null };
  }

  #refuseClearTextAfterRestore(): void {
    const { server, recipients, allowsClearText } = this.#options;
    if (recipients.length > 0 || allowsClearText) return;
    const refusal = clearTextRefusal(server.group.membership().clusterId);
    if (refusal !== null) throw new Error(refusal);
  }

  #closeCurrentRun(): void {
    this.#currentRun?.log?.close();
    this.#currentRun = null;
  }

  /** The complete backups of this cluster, the oldest first. */
  async #ownBackups(place: BackupTarget): Promise<readonly StoredBackup[]> {
    const { clusterId, timeline } = this.#options.server.group.membership();
    const { backups } = await listBackups(place);
    // A lost site that is still running must not extend or expire the recovered cluster's backups.
    const tip = timeline?.id ? { timeline: timeline.id, ancestors: timeline.ancestors.join() } : {};
    return backups.filter(({ about }) => about.cluster === clusterId && leadsTo(about, tip));
  }

  /** Archives new entries. After a gap in the log, it makes a new full backup due. */
  async #archiveLog(current: BackupRun): Promise<void> {
    if (current.backup === null) return;
    const { server } = this.#options;
    const { group, clock } = server;
    try {
      // The backup may have entries that the recovery has lost.
      if ((current.backup.about.timeline ?? '') !== (group.membership().timeline?.id ?? '')) {
        throw new OperationalError('E_LOG_GAP', 'the cluster was recovered after the last backup');
      }
      // A key that was removed must not get new writes, and clear text must end at once.
      if (!haveSameKeys(current.backup.about.recipients ?? [], this.#options.recipients)) {
        throw new OperationalError('E_LOG_GAP', 'backup_recipients has changed');
      }
      current.log ??= group.services.copies.follow(current.backup.last.index);
      const begunAt = clock.now();
      const isCurrent = await passReadBarrier(server);
      this.#throwIfStopped();
      current.backup = await archiveLog(current.backup, current.log, this.#throwIfStopped);
      if (isCurrent) await this.#markers.write(current.backup, begunAt);
      this.status.loggedAt = clock.now();
      this.#age.learn(current.backup.about.made, clock.now());
    } catch (error) {
      if (!(error instanceof OperationalError) || error.code !== 'E_LOG_GAP') throw error;
      this.#options.logger.warn('A new backup is needed', { reason: error.message });
      current.log?.close();
      current.log = null;
      current.backup = null;
    }
  }

  /** A backup dated in the future means that the clock jumped back, so a new backup is due too. */
  #isDue(last: GrowingBackup | null): boolean {
    const { server, intervalMs } = this.#options;
    const age = server.clock.now() - (last?.about.made ?? Number.NEGATIVE_INFINITY);
    return age >= intervalMs || age < -CLOCK_SKEW_MS_MAX;
  }

  async #takeBackup(current: BackupRun): Promise<void> {
    const { server, entropy, logger, recipients } = this.#options;
    const { clock, group } = server;
    const begun = clock.monotonic();
    const copy = await this.#archiveDuring(current, group.services.copies.begin());
    try {
      // Extend the previous backup up to the new snapshot, so that no restore point is lost.
      await this.#archiveLog(current);
      const upload = writeBackup(current.place, copy, {
        now: () => clock.now(),
        random: (length) => entropy.bytes(length),
        recipients,
        progress: this.#throwIfStopped,
      });
      const backup = await this.#archiveDuring(current, upload);
      this.#watch.onBackupTaken();
      current.log?.close();
      current.log = group.services.copies.follow(backup.last.index);
      current.backup = backup;
      this.status.madeAt = backup.about.made;
      this.#age.learn(backup.about.made, this.status.loggedAt);
      const ms = Math.round(clock.monotonic() - begun);
      const { bytes } = backup.about;
      logger.info('Backup completed', {
        backup: backup.title,
        index: backup.last.index,
        bytes,
        ms,
      });
    } finally {
      copy.close();
    }
    // Only the previous backup has the writes made during the upload, and retention may remove it.
    await this.#archiveLog(current);
    await this.#archiveDuring(current, this.#applyRetention(current.place));
  }

  /** Keeps archiving the log at its interval until `work` has settled. */
  async #archiveDuring<T>(current: BackupRun, work: Promise<T>): Promise<T> {
    const { server, logIntervalMs } = this.#options;
    while (!(await settledWithin(server.clock, work, logIntervalMs)) && !this.#stopped) {
      // A failure must not abandon the work, which may be the upload of hours.
      await this.#archiveLog(current).catch((error) => this.#reportFailure(error));
    }
    return work;
  }

  /** Applies the retention limit and removes the leftovers of interrupted backups. */
  async #applyRetention(place: BackupTarget): Promise<void> {
    const { keep, logger, server } = this.#options;
    const own = await this.#ownBackups(place);
    // A damaged backup must not take the place of an intact one.
    const problems = await Promise.all(own.map(problemOfBackup));
    const intact = own.filter((_, at) => problems[at] === '');
    const oldest = intact.at(-keep);
    for (const { folder } of oldest === undefined ? [] : own.slice(0, own.indexOf(oldest))) {
      await place.remove(folder, await place.files(folder));
      logger.info('Old backup removed', { backup: `${place.title}/${folder}` });
    }
    const now = server.clock.now();
    const oldestKept = oldest?.folder ?? '';
    for (const backup of (await listBackups(place)).broken) {
      const { folder, files, isComplete, problem } = backup;
      if (isComplete) logger.warn('Retention skips an unusable backup', { problem });
      if (folder < oldestKept && isAbandoned(backup, now)) await place.remove(folder, files);
    }
    await abortStaleUploads(place, now, (message) => logger.warn(message));
  }
}
