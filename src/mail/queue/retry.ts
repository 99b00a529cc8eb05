// The schedule of delivery attempts. It begins again when a recipient needs no further attempt: a
// server may take a few at a time.

/** The last item of a schedule whose last wait is repeated. */
export const REPEATED = Number.POSITIVE_INFINITY;

export interface RetrySettings {
  readonly retryScheduleMs: readonly number[];
  readonly maxAgeMs: number;
  /** A message of this age is late, which the sender is told; 0: never. */
  readonly delayWarningMs: number;
}

export interface RetryProgress {
  /** When the next attempt is due, ms. Operators can have one before. */
  readonly dueAt: number;
  /**
   * Attempts that do not count: those before the last progress, before they were due, or after a
   * wait that was repeated. Nodes of former versions end the schedule by this, too.
   */
  readonly early: number;
  /** The last attempt with a result. Nodes of former versions do not record it. */
  readonly attempt?: number;
}

/** How many workers have died in succession before this attempt, as far as that is known. */
export function deathsBefore(attempt: number, progress: RetryProgress | undefined): number {
  const last = progress === undefined ? 0 : (progress.attempt ?? attempt - 1);
  return attempt - 1 - last;
}

/** The place of attempt number `attempt` (from 1) in a schedule. */
export function roundOf(scheduleMs: readonly number[], attempt: number): number {
  return scheduleMs.at(-1) === REPEATED ? Math.min(attempt, scheduleMs.length - 1) : attempt;
}

/**
 * Delay after attempt number `attempt` (from 1), varied by up to 10 %. Null after the last attempt.
 */
export function retryDelayMs(
  scheduleMs: readonly number[],
  attempt: number,
  random: () => number,
): number | null {
  const base = scheduleMs[attempt - 1];
  if (base === undefined) return null;
  return Math.max(1, Math.round(base * (0.9 + 0.2 * random())));
}

/**
 * What follows a temporary failure: the delay until the next attempt, or why there is none. The
 * last attempt is not later than the maximum age, so that the sender learns of the failure by then.
 */
export function afterFailure(
  { retryScheduleMs, maxAgeMs }: Omit<RetrySettings, 'delayWarningMs'>,
  { attempt, ageMs }: { readonly attempt: number; readonly ageMs: number },
  random: () => number,
): number | string {
  if (ageMs >= maxAgeMs) return 'too old for another attempt';
  const delayMs = retryDelayMs(retryScheduleMs, attempt, random);
  return delayMs === null ? 'no attempts left' : Math.min(delayMs, Math.ceil(maxAgeMs - ageMs));
}
