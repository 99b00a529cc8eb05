// The data commands: those that work on the keyspace only. The families' rows are joined here.

import { bitmapCommands } from './bitmaps.js';
import { blockingPopCommands } from './blocking-pops.js';
import { Catalogue } from './catalogue.js';
import { databaseCommands } from './databases.js';
import { debugCommands } from './debug.js';
import { dumpCommands } from './dump.js';
import { expiryCommands } from './expiry.js';
import { functionCommands } from './functions.js';
import { geoCommands } from './geo.js';
import { hashCommands } from './hashes.js';
import { hyperloglogCommands } from './hyperloglog.js';
import { importCommands } from './import.js';
import { keyCommands } from './keys.js';
import { listCommands } from './lists.js';
import { objectCommands } from './object.js';
import { pubsubCommands } from './pubsub.js';
import { scanCommands } from './scan.js';
import { scriptCommands } from './scripting.js';
import { setCommands } from './sets.js';
import { sortCommands } from './sort.js';
import { sortedSetCommands } from './sorted-sets.js';
import type { Command } from './spec.js';
import { streamClaimCommands } from './stream-claims.js';
import { streamDeletionCommands } from './stream-deletion.js';
import { streamGroupCommands } from './stream-groups.js';
import { streamInfoCommands } from './stream-info.js';
import { streamReadCommands } from './stream-reads.js';
import { streamCommands } from './streams.js';
import { stringCommands } from './strings.js';

export const dataRows: readonly Command[] = [
  ...stringCommands,
  ...bitmapCommands,
  ...keyCommands,
  ...expiryCommands,
  ...dumpCommands,
  ...scanCommands,
  ...sortCommands,
  ...hashCommands,
  ...listCommands,
  ...setCommands,
  ...sortedSetCommands,
  ...blockingPopCommands,
  ...hyperloglogCommands,
  ...geoCommands,
  ...streamCommands,
  ...streamReadCommands,
  ...streamGroupCommands,
  ...streamClaimCommands,
  ...streamDeletionCommands,
  ...streamInfoCommands,
  ...databaseCommands,
  ...objectCommands,
  ...debugCommands,
  ...scriptCommands,
  ...functionCommands,
  ...pubsubCommands,
  ...importCommands,
];

export const dataCommands = new Catalogue(dataRows);
