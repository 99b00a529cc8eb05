// Backups on a schedule (backup_to). The leader's list of members says who makes them: the first
// follower by id that the leader reaches and that reaches the place. So there is one, also when
// members fail. If two think so for a moment, they store the same entries under the same names, or
// a backup too many.
//
// Between backups new entries follow, a piece for each log interval. They belong to the newest
// backup, so that each backup and what follows it can be restored and deleted alone.

import { OperationalError, reasonOf } from '../../base/errors.js';
import type { Logger } from '../../observe/logger.js';
import { pause, settledWithin } from '../../platform/deadline.js';
import type { Entropy } from '../../platform/entropy.js';
import { abortStaleUploads, isAbandoned } from '../backup/abandoned.js';
import { catalogueOf, type StoredBackup } from '../backup/catalogue.js';
import type { LogCopy } from '../backup/copy.js';
import { backupName, SNAPSHOT } from '../backup/names.js';
import { type BackupTarget, pathIn, writeWhole } from '../backup/target.js';
import { followLog, type GrowingBackup, writeBackup } from '../backup/write-backup.js';
import type { MemberInfo } from '../replica/group.js';
import type { MemberReport } from './info/report.js';
import type { BackupStatus, Server } from './server.js';

export interface BackupScheduleOptions {
  readonly server: Pick<Server, 'clock' | 'group' | 'members'>;
  readonly openTarget: () => Promise<BackupTarget>;
  readonly entropy: Entropy;
  readonly logger: Logger;
  /** Between two backups, ms. */
  readonly intervalMs: number;
  /** Backups that are kept. */
  readonly keep: number;
  /** Between two pieces of the log, ms. */
  readonly logIntervalMs: number;
}

/** A node that stops waits so long for the next look, and for one that goes on. */
const STOP_MS = 100;
const STOP_MS_MAX = 1_000;
/** How much the clocks of members may differ, ms. */
const CLOCKS_MS_MAX = 60_000;

/** What this member is adding to. */
interface Duty {
  readonly place: BackupTarget;
  /** Null before the first backup of this cluster in the place. */
  backup: GrowingBackup | null;
  /** The log after it. */
  log: LogCopy | null;
}

const NO_PROBLEMS: ReadonlyMap<string, string> = new Map();

/**
 * The member that makes the backups; null if the leader is not known. `problems`: why members could
 * not make their last one. If all have one, the first tries on.
 */
export function backupMember(
  members: readonly MemberInfo[],
  problems = NO_PROBLEMS,
): string | null {
  const leader = members.find((member) => member.leader);
  if (leader === undefined) return null;
  const others = members.filter(({ connected, id }) => connected && id !== leader.id);
  const isVoter = ({ role }: MemberInfo): boolean => role === 'voter';
  const learners = others.filter((member) => !isVoter(member));
  const idsOf = (some: readonly MemberInfo[]): string[] => some.map(({ id }) => id).sort();
  const ranked = [...idsOf(others.filter(isVoter)), ...idsOf(learners), leader.id];
  return ranked.find((id) => !problems.has(id)) ?? ranked[0]!;
}

export class ScheduledBackups {
  readonly #options: BackupScheduleOptions;
  readonly status: BackupStatus = { madeAt: 0, loggedAt: 0, problem: '' };
  #duty: Duty | null = null;
  #stopped = false;
  readonly #running: Promise<void>;

  constructor(options: BackupScheduleOptions) {
    this.#options = options;
    this.#running = this.#run();
  }

  /** A backup that is being made is given up; the node does not wait for a store that is silent. */
  async stop(): Promise<void> {
    this.#stopped = true;
    await settledWithin(this.#options.server.clock, this.#running, STOP_MS_MAX);
    this.#leave();
  }

  readonly #goOn = (): void => {
    if (this.#stopped) throw new Error('this node stops');
  };

  async #run(): Promise<void> {
    const { server, logger, logIntervalMs } = this.#options;
    while (!this.#stopped) {
      try {
        await this.#look();
        if (this.status.problem !== '') logger.info('Backups have recovered');
        this.status.problem = '';
      } catch (error) {
        const problem = reasonOf(error);
        // The next look begins with what is in the place.
        this.#leave();
        if (this.#stopped) return;
        if (problem !== this.status.problem) logger.error('Backup failed', { problem });
        this.status.problem = problem;
      }
      await this.#rest(server.clock.monotonic() + logIntervalMs);
    }
  }

  /** In short steps, so that a node that stops does not wait. */
  async #rest(until: number): Promise<void> {
    const { clock } = this.#options.server;
    while (!this.#stopped && clock.monotonic() < until) {
      await pause(clock, Math.min(STOP_MS, until - clock.monotonic()));
    }
  }

  async #look(): Promise<void> {
    const { members, group } = this.#options.server;
    if (group.appliedIndex === 0 || group.quarantine !== null) return;
    // A backup from the lost site would pass for the newest one.
    if (group.membership().fence !== undefined) return;
    const { nodeId } = group.status();
    const list = await members.list();
    const problems = await this.#problems(nodeId);
    if (backupMember(list, problems) !== nodeId) {
      this.#leave();
      const { problem } = this.status;
      // In the words of the first time, so that the log has it once: they may name a file.
      if (problem !== '') await this.#tryPlace().catch(() => Promise.reject(new Error(problem)));
      return;
    }
    if (this.#duty === null) {
      this.#duty = await this.#enter();
      const member = backupMember(list);
      const problem = problems.get(member ?? '');
      if (member !== nodeId && problem !== undefined) {
        this.#options.logger.warn('Taking over scheduled backups', { insteadOf: member, problem });
      }
    }
    await this.#follow(this.#duty);
    if (this.#isDue(this.#duty.backup)) await this.#make(this.#duty);
  }

  /** Why members could not make their last backup. */
  async #problems(nodeId: string): Promise<ReadonlyMap<string, string>> {
    const problems = new Map<string, string>();
    for (const [id, text] of await this.#options.server.group.reports.ask()) {
      const { backup_problem: problem = '' } = JSON.parse(text || '{}') as Partial<MemberReport>;
      if (problem !== '' && id !== nodeId) problems.set(id, problem);
    }
    if (this.status.problem !== '') problems.set(nodeId, this.status.problem);
    return problems;
  }

  /** Stores a file and removes it. Rejects as long as this member cannot make backups. */
  async #tryPlace(): Promise<void> {
    const { server, entropy, openTarget } = this.#options;
    const place = await openTarget();
    const folder = backupName(server.clock.now(), entropy.bytes(3));
    await writeWhole(place, pathIn(folder, SNAPSHOT), Buffer.from('trial'));
    await place.remove(folder, await place.files(folder));
  }

  /** Goes on where this or another member has stopped. */
  async #enter(): Promise<Duty> {
    const place = await this.#options.openTarget();
    const backup = (await this.#own(place)).at(-1) ?? null;
    return { place, backup, log: null };
  }

  #leave(): void {
    this.#duty?.log?.close();
    this.#duty = null;
  }

  /** The complete backups of this cluster, the oldest first. */
  async #own(place: BackupTarget): Promise<readonly StoredBackup[]> {
    const { clusterId } = this.#options.server.group.membership();
    const { backups } = await catalogueOf(place);
    return backups.filter(({ about }) => about.cluster === clusterId);
  }

  /** Adds what is new to the last backup, or forgets that if entries are missing in between. */
  async #follow(duty: Duty): Promise<void> {
    if (duty.backup === null) return;
    const { group, clock } = this.#options.server;
    try {
      // The backup may have entries that the recovery has lost.
      if ((duty.backup.about.timeline ?? '') !== (group.membership().timeline?.id ?? '')) {
        throw new OperationalError('E_LOG_GAP', 'the cluster was recovered after the last backup');
      }
      duty.log ??= group.copyLog(duty.backup.last.index);
      duty.backup = await followLog(duty.backup, duty.log, this.#goOn);
      this.status.loggedAt = clock.now();
    } catch (error) {
      if (!(error instanceof OperationalError) || error.code !== 'E_LOG_GAP') throw error;
      this.#options.logger.warn('A new backup is needed', { reason: error.message });
      duty.log?.close();
      duty.log = null;
      duty.backup = null;
    }
  }

  /** If the clock has jumped back, the last backup is of the future: that may never pass. */
  #isDue(last: GrowingBackup | null): boolean {
    const { server, intervalMs } = this.#options;
    const age = server.clock.now() - (last?.about.made ?? Number.NEGATIVE_INFINITY);
    return age >= intervalMs || age < -CLOCKS_MS_MAX;
  }

  async #make(duty: Duty): Promise<void> {
    const { server, entropy, logger } = this.#options;
    const { clock, group } = server;
    const begun = clock.monotonic();
    const copy = await group.copy();
    try {
      // The one before leads up to the new one, which may have a new snapshot.
      await this.#follow(duty);
      const backup = await writeBackup(duty.place, copy, {
        now: () => clock.now(),
        chance: (length) => entropy.bytes(length),
        progress: this.#goOn,
      });
      duty.log?.close();
      duty.log = group.copyLog(backup.last.index);
      duty.backup = backup;
      this.status.madeAt = backup.about.made;
      this.status.loggedAt = clock.now();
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
    await this.#removeOld(duty.place);
  }

  /** Applies the retention limit and removes the leftovers of interrupted backups. */
  async #removeOld(place: BackupTarget): Promise<void> {
    const { keep, logger, server } = this.#options;
    const own = await this.#own(place);
    for (const { folder } of own.slice(0, -keep)) {
      await place.remove(folder, await place.files(folder));
      logger.info('Old backup removed', { backup: `${place.title}/${folder}` });
    }
    const now = server.clock.now();
    const oldestKept = own.at(-keep)?.folder ?? '';
    for (const backup of (await catalogueOf(place)).broken) {
      const { folder, files, isComplete, problem } = backup;
      if (isComplete) logger.warn('Retention skips an unusable backup', { problem });
      if (folder < oldestKept && isAbandoned(backup, now)) await place.remove(folder, files);
    }
    await abortStaleUploads(place, now, (message) => logger.warn(message));
  }
}
