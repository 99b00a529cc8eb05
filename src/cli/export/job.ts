// What the steps of one export share.

import type { KeyPart } from '../../store/keyspace/key-part.js';
import type { ExportDestination } from './destination.js';
import type { ExportShards } from './shards.js';

export interface ExportJob {
  readonly shards: ExportShards;
  readonly destination: ExportDestination;
  /** With the number that the database has in Helios. */
  readonly part: KeyPart;
  /** False if database 0 is only the default. */
  readonly isDatabaseNamed: boolean;
  /** The operator allows deleting the destination's keys in the part. */
  readonly replaces: boolean;
  /** The operator allows repeating a finished export. */
  readonly isRepeated: boolean;
  readonly progress: (line: string) => void;
}
