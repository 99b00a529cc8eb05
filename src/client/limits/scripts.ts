// The rate limit scripts; lua/ documents their KEYS and ARGV. They use the store's clock, and
// all keys of a call are in one hash slot.

import { script } from '../jobs/lua.js';
import * as lua from './lua/texts.js';
import { PAUSE_MAX_MS } from './rule.js';

/** Longer than an SMTP client takes from its first recipient to the end of its data. */
const MARKER_TTL_MS = 1_800_000;
/** How long a process counts as a user of a limiter after it has registered. */
const NODE_TTL_MS = 60_000;
/** How long Valkey and Redis may keep an expired key: 1 ms, plus the run time of a script. */
const EXPIRY_LAG_MS_MAX = 100;
/** One in this many units trims its sliding window. A prime, which few periods are multiples of. */
const TRIM_INTERVAL = 13;

export const takeUnits = script('limits_take', lua.takeUnits, {
  PAUSE_MAX_MS,
  MARKER_TTL_MS,
  NODE_TTL_MS,
  EXPIRY_LAG_MS_MAX,
  TRIM_INTERVAL,
});
export const refundUnits = script('limits_refund', lua.refundUnits);
