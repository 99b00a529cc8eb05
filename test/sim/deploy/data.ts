// The data of a model cluster is a list of named writes. Its backups have real metadata.

import type { DataSummary } from '../../../src/deploy/hosts/data-protocol.js';
import { formatDescription } from '../../../src/store/backup/description.js';
import type { TimedIndex } from '../../../src/store/backup/moment.js';
import { backupName, DESCRIPTION, SNAPSHOT } from '../../../src/store/backup/names.js';

export const DATA_FILE = 'appendonlydir/data';

export interface ModelData {
  readonly cluster: string;
  readonly writes: readonly string[];
  readonly last: TimedIndex;
  /** Restored data, whose node waits for all of its peers. */
  readonly isSeed?: boolean;
  readonly level?: number;
}

export function withWrite({ cluster, writes, last }: ModelData): ModelData {
  const index = last.index + 1;
  return {
    cluster,
    writes: [...writes, `${Number.parseInt(cluster, 10)}.${index}`],
    last: { index, time: Date.now() },
  };
}

export function summaryOf(json: string): DataSummary | null {
  if (json === '') return null;
  const { cluster, last, level = 0 }: ModelData = JSON.parse(json);
  return { cluster, lastWrite: last, snapshotLevel: level, damage: '', mayHideWrites: false };
}

let backups = 0;

/** Returns the path of the backup. */
export function writeModelBackup(
  put: (path: string, contents: Buffer) => void,
  location: string,
  data: ModelData,
  node: string,
  recipients: readonly string[] = [],
): string {
  const suffix = Buffer.from(String(++backups).padStart(6, '0'), 'hex');
  const path = `${location}/${backupName(Date.now(), suffix)}`;
  const snapshot = Buffer.from(JSON.stringify(data));
  const about = {
    ...data.last,
    term: 1,
    through: data.last.index,
    bytes: snapshot.length,
    cluster: data.cluster,
    node,
    program: 'model',
    digest: '',
    made: Date.now(),
  };
  const isClear = recipients.length === 0;
  const encryption = isClear ? {} : { recipients, encryptedBytes: snapshot.length };
  put(`${path}/${SNAPSHOT}${isClear ? '' : '.age'}`, snapshot);
  put(`${path}/${DESCRIPTION}`, formatDescription({ ...about, ...encryption }));
  return path;
}
