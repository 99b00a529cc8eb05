// Collects the rows of all data commands, which need only the keyspace.

import { bitmapCommands } from './bitmaps/bitmaps.js';
import { blockingPopCommands } from './blocking-pops.js';
import { Catalogue } from './catalogue.js';
import { debugCommands } from './debug.js';
import { exportCommands } from './export.js';
import { feedCommands } from './feeds/feeds.js';
import { geoCommands } from './geo/geo.js';
import { hashCommands } from './hashes/hashes.js';
import { hyperloglogCommands } from './hyperloglog/hyperloglog.js';
import { importCommands } from './import.js';
import { databaseCommands } from './keys/databases.js';
import { dumpCommands } from './keys/dump.js';
import { expiryCommands } from './keys/expiry.js';
import { keyCommands } from './keys/keys.js';
import { objectCommands } from './keys/object.js';
import { scanCommands } from './keys/scan.js';
import { sortCommands } from './keys/sort.js';
import { listCommands } from './lists/lists.js';
import { pubsubCommands } from './pubsub.js';
import { functionCommands } from './scripting/functions.js';
import { scriptCommands } from './scripting/scripting.js';
import { setCommands } from './sets/sets.js';
import { sortedSetCommands } from './sorted-sets/sorted-sets.js';
import type { Command } from './spec.js';
import { streamClaimCommands } from './streams/claims.js';
import { streamGroupCommands } from './streams/consumer-groups.js';
import { streamDeletionCommands } from './streams/deletion.js';
import { idempotencyCommands } from './streams/idempotency.js';
import { streamInfoCommands } from './streams/info.js';
import { streamReadCommands } from './streams/reads.js';
import { streamCommands } from './streams/streams.js';
import { stringCommands } from './strings/strings.js';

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
  ...idempotencyCommands,
  ...databaseCommands,
  ...objectCommands,
  ...debugCommands,
  ...scriptCommands,
  ...functionCommands,
  ...pubsubCommands,
  ...importCommands,
  ...exportCommands,
  ...feedCommands,
];

export const dataCommands = new Catalogue(dataRows);
