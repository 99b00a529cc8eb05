// Checks that the scheduled backups are still restorable. Archiving only adds files, so it does not
// notice when the target is emptied, replaced or damaged.

import type { Clock } from '../../../platform/time/clock.js';
import { inspectBackup, listBackups } from '../../backup/catalogue.js';
import { planRestore } from '../../backup/restorable.js';
import type { BackupTarget } from '../../backup/target.js';
import type { GrowingBackup } from '../../backup/write-backup.js';

/** How often the whole target is listed while all is well. */
const SURVEY_INTERVAL_MS = 3_600_000;
/** The largest fraction of time to spend listing. A short log interval makes very many files. */
const DUTY_CYCLE = 0.05;

export interface BackupWatchOptions {
  readonly clock: Pick<Clock, 'monotonic'>;
  readonly intervalMs: number;
  readonly logIntervalMs: number;
}

export class BackupWatch {
  /** Why `restore` would refuse the latest state; empty if it would not. */
  problem = '';
  /** True if a new full backup would end the problem. */
  needsBackup = false;
  readonly #options: BackupWatchOptions;
  /** A target without backups is a problem only if it has had one. */
  #hadBackup = false;
  #replacements = 0;
  /** Monotonic times in ms. */
  #nextCheckAt = 0;
  #nextSurveyAt = 0;
  #nextReplacementAt = 0;

  constructor(options: BackupWatchOptions) {
    this.#options = options;
  }

  /** False while the backoff for a target that keeps losing backups lasts. */
  get mayReplace(): boolean {
    return this.#options.clock.monotonic() >= this.#nextReplacementAt;
  }

  /** True if the target no longer has everything that was written to this backup. */
  async hasLostFiles({ place, folder, last }: GrowingBackup): Promise<boolean> {
    const { clock } = this.#options;
    const begun = clock.monotonic();
    if (begun < this.#nextCheckAt) return false;
    const stored = await inspectBackup(place, folder);
    this.#nextCheckAt = this.#afterPause(begun);
    return stored === null || stored.last.index < last.index;
  }

  /** Makes the next `survey` list the target. */
  invalidate(): void {
    this.#nextSurveyAt = 0;
  }

  /** Updates `problem` and `needsBackup`, if a survey is due. */
  async survey(place: BackupTarget, cluster: string): Promise<void> {
    const begun = this.#options.clock.monotonic();
    if (begun < this.#nextSurveyAt) return;
    const catalogue = await listBackups(place);
    this.#hadBackup ||= catalogue.backups.some(({ about }) => about.cluster === cluster);
    const plan = this.#hadBackup ? await planRestore(place, catalogue, null, cluster) : null;
    const obstacles = plan?.obstacles ?? [];
    this.problem = obstacles[0]?.problem ?? '';
    this.needsBackup = obstacles.some(({ isLoss }) => isLoss);
    this.#nextSurveyAt = this.problem === '' ? begun + SURVEY_INTERVAL_MS : this.#afterPause(begun);
  }

  onBackupTaken(): void {
    const { clock, intervalMs, logIntervalMs } = this.#options;
    this.#hadBackup = true;
    this.#replacements = this.needsBackup ? this.#replacements + 1 : 0;
    const backoffMs = Math.min(intervalMs, logIntervalMs * (2 ** this.#replacements - 1));
    this.#nextReplacementAt = clock.monotonic() + backoffMs;
    this.invalidate();
  }

  /** Another member takes the backups now, and reports on them. */
  standDown(): void {
    this.problem = '';
    this.needsBackup = false;
  }

  #afterPause(begun: number): number {
    return begun + (this.#options.clock.monotonic() - begun) / DUTY_CYCLE;
  }
}
