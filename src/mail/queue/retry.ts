// The retry schedule. It restarts whenever an attempt settles some recipients, because a server may
// accept only a few at a time.

/** As the last item of a schedule, repeats the preceding delay indefinitely. */
export const REPEAT_LAST_DELAY = Number.POSITIVE_INFINITY;

export interface RetrySettings {
  readonly retryScheduleMs: readonly number[];
  readonly maxAgeMs: number;
  /** The age at which the sender gets a delay warning; 0: never. */
  readonly delayWarningMs: number;
}

export interface RetryProgress {
  /** When the next attempt is due, in Unix ms. An operator can force an earlier attempt. */
  readonly dueAt: number;
  /**
   * Attempts that do not advance the schedule: those before its last restart, manual retries, and
   * repeats of the last delay.
   */
  readonly early: number;
  /** The number of the last attempt that recorded a result. Absent in jobs of early releases. */
  readonly attempt?: number;
}

/** The number of consecutive earlier attempts that ended without a result; 0 if unknown. */
export function crashesBefore(attempt: number, progress: RetryProgress | undefined): number {
  const last = progress === undefined ? 0 : (progress.attempt ?? attempt - 1);
  return attempt - 1 - last;
}

/** Maps a 1-based attempt number to its position in the schedule. */
export function roundOf(scheduleMs: readonly number[], attempt: number): number {
  return scheduleMs.at(-1) === REPEAT_LAST_DELAY
    ? Math.min(attempt, scheduleMs.length - 1)
    : attempt;
}

/** True if the schedule has no retry after this 1-based attempt. */
export function isLastRetry(
  scheduleMs: readonly number[],
  attempt: number,
  progress: RetryProgress | undefined,
): boolean {
  return roundOf(scheduleMs, attempt - (progress?.early ?? 0)) > scheduleMs.length;
}

/** The delay after a 1-based attempt, with 10% jitter. Null after the last attempt. */
export function retryDelayMs(
  scheduleMs: readonly number[],
  attempt: number,
  random: () => number,
): number | null {
  const base = scheduleMs[attempt - 1];
  if (base === undefined) return null;
  return Math.max(1, Math.round(base * (0.9 + 0.2 * random())));
}
