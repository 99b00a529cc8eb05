// Decides which log messages fail a run. A node recovers from many faults by itself, so its log may
// be the only evidence of a bug. Every error fails the run unless an injected fault explains it.

import { OperationalError } from '../../../src/base/errors.js';
import type { LogFields } from '../../../src/observe/logger.js';

/** Only a host whose data was damaged or lost may log these. */
const DAMAGE_EVENTS: ReadonlySet<string> = new Set([
  'Data is damaged: set aside, rejoining as a learner',
  'Term and vote are damaged: set aside, rejoining as a learner',
  'The log is gone: rejoining as a learner',
  'LevelDB is damaged: moved aside, creating it again',
]);

/** Beginnings of messages that are allowed only when some member's memory was corrupted. */
const CORRUPTION_EVENTS: readonly string[] = ['QUARANTINE', "The members' data differs"];
const KEY_DAMAGED = 'Member key is damaged; generating a new key';
const SNAPSHOT_FAILED = 'Snapshot failed; the log is kept';
/**
 * Allowed only when some disk was damaged or failed, here or at the member that sent the snapshot.
 */
const DISK_EVENTS: ReadonlySet<string> = new Set([
  'Received snapshot is not usable',
  'Snapshot on disk is damaged; taking a new snapshot',
  SNAPSHOT_FAILED,
]);
/** Snapshot transfer errors that network faults cannot explain. */
const STREAM_ERRORS = /^chunk at |^progress to |^ended at |^snapshot frame without/;
/** Always allowed. */
export const NODE_REMOVED_EVENT = 'This node was removed from the cluster and refuses clients';

/**
 * Damage done in this run: `damaged` to this host's disk, `corrupt` to the memory of any member.
 */
export interface InjectedDamage {
  readonly damaged: boolean;
  /** Some disk was damaged or failed on purpose. */
  readonly anyDisk: boolean;
  readonly corrupt: boolean;
}

/** The node starts without data and cannot vote until it is admitted again. */
export function isSetAside(event: string): boolean {
  return DAMAGE_EVENTS.has(event);
}

/** Returns the failure that this log message indicates, or null if the message is expected. */
export function logFailureOf(
  level: string,
  event: string,
  fields: LogFields | undefined,
  damage: InjectedDamage,
): string | null {
  const error = String(fields?.error ?? '');
  // An assertion is a bug wherever it is reported.
  if (error.startsWith('AssertionError')) return `${event}: ${error}`;
  const allowed = isAllowed(level, event, damage);
  const broken = STREAM_ERRORS.test(String(fields?.reason ?? '')) && !damage.anyDisk;
  return allowed && !broken ? null : `${event} ${JSON.stringify(fields ?? {})}`;
}

function isAllowed(level: string, event: string, damage: InjectedDamage): boolean {
  if (DAMAGE_EVENTS.has(event) || event === KEY_DAMAGED) return damage.damaged;
  if (DISK_EVENTS.has(event)) return damage.anyDisk || damage.corrupt;
  if (CORRUPTION_EVENTS.some((beginning) => event.startsWith(beginning))) return damage.corrupt;
  return level !== 'error' || event === NODE_REMOVED_EVENT;
}

/** Error codes that indicate corrupt stored data. */
const CORRUPTION_CODES = new Set([
  'E_LOG_CORRUPT',
  'E_LOG_MISSING',
  'E_LOG_LOST',
  'E_MANIFEST',
  'E_RDB',
  'E_STABLE',
]);

export function isCorruptionError(error: unknown): boolean {
  return error instanceof OperationalError && CORRUPTION_CODES.has(error.code);
}
