// helios-cli restore: creates the data directory of a new cluster's first node from a backup.

import { isoTime } from '../../platform/time/iso-time.js';
import type { Variables } from '../../store/backup/bucket.js';
import { hasBackups } from '../../store/backup/catalogue.js';
import type { RestorePoint } from '../../store/backup/moment.js';
import type { BackupTarget } from '../../store/backup/target.js';
import type { ReplayEnd } from '../../store/offline/directory-data.js';
import { restoreBackup } from '../../store/offline/restore.js';
import type { EntryMark } from '../../store/settings/entry-mark.js';
import { chooseCluster, type KeyFilter } from './choose-cluster.js';
import { loaderOptions } from './loader-options.js';
import { checkLogEnd, type Warn, withAdvice } from './messages.js';

export interface RestoreRequest {
  /** A backup target, single backup, data directory, appendonlydir, RDB file or redis.conf. */
  readonly from: string;
  readonly place: BackupTarget;
  /** Only warns if writes up to the recovery point may be missing. */
  readonly acceptOlder?: boolean;
  /** Selects a cluster's backups in a location that has several. */
  readonly cluster?: string | undefined;
  /** Environment variables, which supply the S3 credentials. */
  readonly env: Variables;
  /** The recovery point. Later writes are not restored. */
  readonly moment: RestorePoint | null;
  /** Must be empty or not exist. */
  readonly dataDir: string;
  readonly nodeId: string;
  readonly alone?: boolean;
  readonly skipEntry: readonly EntryMark[];
}

/** Returns the lines of a report for the operator. Rejects with an OperationalError. */
export async function restore(
  request: RestoreRequest,
  warn: Warn,
  isBookkeepingKey: KeyFilter,
): Promise<readonly string[]> {
  const { dataDir, nodeId, place, moment } = request;
  const cluster = (await hasBackups(place))
    ? await chooseCluster(place, moment, warn, isBookkeepingKey)
    : undefined;
  const { contents, lines, isGroup, recipients } = await restoreData({ ...request, cluster }, warn);
  if (recipients.length > 0) {
    warn(
      'The backup is encrypted. The new cluster takes no backups until you give its nodes ' +
        `-backup-recipients=${recipients.join()}`,
    );
  }
  const claim = 'This node belongs to a shard. It serves keys after "helios-cli shards claim".';
  return [
    `Restored ${contents}.`,
    ...lines,
    ...(isGroup ? [claim] : []),
    `Start it with -data-dir=${dataDir} -raft=true -raft-node-id=${nodeId}`,
  ];
}

export interface RestoredData {
  /** The number of keys, and where they come from. */
  readonly contents: string;
  /** Further details and warnings. */
  readonly lines: readonly string[];
  /** True for a shard. */
  readonly isGroup: boolean;
  readonly keys: number;
  readonly last: ReplayEnd['last'];
  /** True if the log ends before the recovery point. */
  readonly endsEarly: boolean;
  /** The public keys of the backup; empty if it is in clear text. */
  readonly recipients: readonly string[];
}

/** Rejects like restore(). */
export async function restoreData(request: RestoreRequest, warn: Warn): Promise<RestoredData> {
  const checkEnd = (end: ReplayEnd): void => checkLogEnd(end, request.acceptOlder === true, warn);
  try {
    const report = await restoreBackup({ ...loaderOptions(warn), ...request, checkEnd });
    const { from, keys, index, time, expired, cutBytes, libraries, plain } = report;
    const taken =
      plain === null || plain.why === '' ? '' : `: ${plain.description}, since ${plain.why}`;
    const lines: string[] = [];
    if (time > 0) lines.push(`The last entry was written at ${isoTime(time)}.`);
    const subject = expired === 1 ? 'key that has' : 'keys that have';
    if (expired > 0) lines.push(`Skipped ${expired} ${subject} expired since.`);
    if (cutBytes > 0) lines.push(`Skipped ${cutBytes} bytes of an unfinished write at the end.`);
    for (const library of libraries) lines.push(`Skipped the function library ${library}`);
    return {
      contents: `${keys} keys at index ${index} from ${from}${taken}`,
      lines: [...lines, ...report.users],
      isGroup: report.isGroup,
      keys,
      last: { index, time },
      endsEarly: report.endsEarly,
      recipients: report.recipients ?? [],
    };
  } catch (error) {
    throw withAdvice(error, 'Nothing was restored: use another backup, or copy the files again.');
  }
}
