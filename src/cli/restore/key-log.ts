// helios-cli log: prints what happened to a key, and when.

import { isoTime } from '../../platform/time/iso-time.js';
import type { Variables } from '../../store/backup/bucket.js';
import { hasBackups, listBackups, type StoredBackup } from '../../store/backup/catalogue.js';
import { problemOfBackup } from '../../store/backup/restorable.js';
import type { BackupTarget } from '../../store/backup/target.js';
import type { KeyEvent } from '../../store/offline/key-expiry.js';
import { keyHistory } from '../../store/offline/key-history.js';
import { systemPlatform } from '../../store/platform/platform.js';
import { allCommands } from '../../store/server/commands/registry.js';
import { withAdvice } from './messages.js';

const ARGUMENT_CHARS_MAX = 100;

export interface FormattedKeyEvent extends Omit<KeyEvent, 'time'> {
  readonly time: string;
  readonly line: string;
}

export async function keyLog(
  place: BackupTarget,
  key: string,
  env: Variables,
): Promise<readonly FormattedKeyEvent[]> {
  const options = { platform: systemPlatform, env, place, commands: allCommands };
  const bytes = Buffer.from(key).latin1Slice();
  try {
    return (await keyHistory(options, place.title, bytes)).map(formatEvent);
  } catch (error) {
    throw withAdvice(error, 'Use another backup.');
  }
}

export interface LogDamage {
  readonly problems: readonly string[];
  /** False if only the end of a log or a whole backup is lost, and the rest reads in order. */
  readonly hasGap: boolean;
}

/** The damage that may hide writes from keyLog(). */
export async function findLogDamage(place: BackupTarget): Promise<LogDamage> {
  if (!(await hasBackups(place))) return { problems: [], hasGap: false };
  const { backups, broken } = await listBackups(place);
  const needed = backups.filter(
    (backup, at) => !backups.slice(at + 1).some((newer) => continuesLog(newer, backup)),
  );
  const problems = [
    ...(await Promise.all(needed.map(problemOfBackup))).filter(Boolean),
    ...broken.filter(({ isComplete }) => isComplete).map(({ problem }) => problem),
  ];
  return { problems, hasGap: needed.some(({ hasGap }) => hasGap) };
}

/** True if `newer` has the entries that follow the readable log of `older`. */
function continuesLog(newer: StoredBackup, { about, last }: StoredBackup): boolean {
  const isSameHistory =
    newer.about.cluster === about.cluster && newer.about.timeline === about.timeline;
  return isSameHistory && newer.about.index <= last.index && newer.last.index > last.index;
}

/** Says why the log may lack a write that the user expects. */
export async function explainEmptyLog(place: BackupTarget, key: string): Promise<string> {
  if (/[*?]/.test(key)) return 'log takes the name of one key, and does not expand patterns.';
  if (!(await hasBackups(place))) {
    return 'A data directory keeps only the recent log. Older writes may be in the backups.';
  }
  const { backups } = await listBackups(place);
  const begins = Math.min(...backups.map(({ about }) => about.time));
  const ends = Math.max(...backups.map(({ coversUntil }) => coversUntil));
  const from = begins === 0 ? 'its start' : isoTime(begins);
  const range = ends === 0 ? 'no log yet' : `the log from ${from} to ${isoTime(ends)}`;
  return (
    `These backups have ${range}. For newer writes, wait for backup_log_interval, ` +
    "or pass a member's data directory to --from."
  );
}

function formatEvent({ index, time: ms, db, user, command: bytes }: KeyEvent): FormattedKeyEvent {
  const time = isoTime(ms);
  const command = bytes.map((word) => Buffer.from(word, 'latin1').toString());
  const by = user === '' ? 'the nodes' : user;
  const where = db === 0 ? '' : `db ${db}, `;
  const line = `${time} entry ${index} (${where}${by}): ${command.map(formatArgument).join(' ')}`;
  return { index, time, db, user, command, line };
}

function formatArgument(word: string): string {
  const text = word.length > ARGUMENT_CHARS_MAX ? `${word.slice(0, ARGUMENT_CHARS_MAX)}...` : word;
  return /^[^\s"'\p{C}]+$/u.test(text) ? text : JSON.stringify(text);
}
