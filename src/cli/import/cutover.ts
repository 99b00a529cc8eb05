// The cutover: pauses writes on the source, applies the rest of the stream, compares the data,
// fences the source and opens the target. At no time do both sides accept writes.

import { reasonOf } from '../../base/errors.js';
import { keyCounts } from '../../base/protocol/info-reply.js';
import { CliError, UnreachableError } from '../frame/errors.js';
import { findDifference } from './comparison.js';
import type { Feed } from './feed.js';
import { quoteKey } from './large-values.js';
import type { Primaries } from './primaries.js';
import type { ImportTarget } from './target.js';
import { PAUSE_MS, WriteFence } from './write-fence.js';

/** Time spent comparing values while writes are paused. */
const COMPARE_MS_MAX = 250;
/** Writers wait during the comparison, so large values are skipped. */
const COMPARED_BYTES_MAX = 64 * 1024;

export interface Cutover {
  readonly primaries: Primaries;
  readonly feeds: readonly Feed[];
  readonly target: ImportTarget;
  /** Applies everything that the primaries have executed so far. */
  readonly catchUp: () => Promise<void>;
}

export interface CutoverReport {
  readonly keys: number;
  /** How long neither side could be written to. */
  readonly pauseMs: number;
  readonly notes: readonly string[];
  /** True if the source has accepted a write that the target lacks. */
  readonly hasLateWrite?: boolean;
}

/** Keeps writers away from a source. */
export interface SourceFence {
  /** Tells an operator how to let them write again. */
  readonly undoHint: string;
  reopen(): Promise<void>;
}

export async function cutOver(cutover: Cutover): Promise<CutoverReport> {
  const { primaries, target, catchUp } = cutover;
  const fences = await Promise.all(primaries.sources.map((source) => WriteFence.of(source)));
  await catchUp();
  const begun = Date.now();
  let isEnding = false;
  try {
    for (const fence of fences) await fence.pause();
    await catchUp();
    const keys = await verifyCopy(cutover, begun + PAUSE_MS);
    for (const fence of fences) await fence.close();
    // Writes may have slipped in if the pause expired or someone lifted it.
    await catchUp();
    isEnding = true;
    await target.end(keys);
    const notes = ['The source now refuses writes.', ...fences.map(({ undoHint }) => undoHint)];
    return { keys, pauseMs: Date.now() - begun, notes };
  } catch (error) {
    throw await abandonCutover(error, fences, isEnding);
  } finally {
    await Promise.all(fences.map((fence) => fence.unpause()));
  }
}

/** Lifts the fences, unless the target may have opened. Returns the error to report. */
export async function abandonCutover(
  error: unknown,
  fences: readonly SourceFence[],
  isEnding: boolean,
): Promise<unknown> {
  const hints = fences.map(({ undoHint }) => undoHint);
  if (isEnding && error instanceof UnreachableError) {
    const advice =
      'The target may be accepting writes, so writers must stay away from the source. The ' +
      'cutover is complete if IMPORT STATUS on the target returns null and the target has the ' +
      'keys; otherwise repeat the command.';
    return new UnreachableError([error.message, advice, ...hints].join('\n'), true);
  }
  const results = await Promise.allSettled(fences.map((fence) => fence.reopen()));
  const stillClosed = hints.filter((_, at) => results[at]!.status === 'rejected');
  return stillClosed.length === 0
    ? error
    : new CliError([reasonOf(error), ...stillClosed].join('\n'));
}

/** Returns the number of keys. */
async function verifyCopy(cutover: Cutover, pausedUntil: number): Promise<number> {
  const { primaries, target } = cutover;
  await primaries.checkStable();
  const counts = await primaries.keyCounts();
  const difference = await describeDifference(cutover, counts);
  if (difference === null) return [...counts.values()].reduce((sum, keys) => sum + keys, 0);
  if (Date.now() >= pausedUntil) {
    throw new CliError('the target did not catch up while writes were paused: repeat the command');
  }
  return refuseCopy(target, difference);
}

export async function refuseCopy(target: ImportTarget, difference: string): Promise<never> {
  await target.markDiverged();
  throw new CliError(`cutover cancelled: ${difference}. Repeat the command to make a new copy`);
}

async function describeDifference(
  { feeds, target }: Cutover,
  expected: ReadonlyMap<number, number>,
): Promise<string | null> {
  const actual = keyCounts([await target.info()]);
  for (const db of target.databases) {
    const there = expected.get(db) ?? 0;
    const here = actual.get(db) ?? 0;
    if (there !== here) return `database ${db} has ${there} keys on the source and ${here} here`;
  }
  return compareRecentKeys(feeds, target);
}

/** Describes a recently changed key that differs. Returns null if it finds none. */
export async function compareRecentKeys(
  feeds: readonly Feed[],
  target: ImportTarget,
): Promise<string | null> {
  const client = await target.connection();
  const scope = {
    budgetMs: COMPARE_MS_MAX / feeds.length,
    bytesMax: COMPARED_BYTES_MAX,
    sourceDb: target.part?.sourceDb,
  };
  for (const { source, recentKeys } of feeds) {
    const found = await findDifference(source, client, recentKeys, scope);
    if (found !== null) return `the key ${quoteKey(found.key)} in database ${found.db} differs`;
  }
  return null;
}
