// The rate limit scripts; lua/ documents their KEYS and ARGV. They use the store's clock, and
// all keys of a call are in one hash slot.

import { script } from '../jobs/lua.js';
import * as lua from './lua/texts.js';

/** The maximum time by which a leaky bucket delays a reply. */
export const PAUSE_MAX_MS = 10_000;
/** Longer than an SMTP client takes from its first recipient to the end of its data. */
const MARKER_TTL_MS = 1_800_000;
/** How long a process counts as a user of a limiter after it has registered. */
const NODE_TTL_MS = 60_000;

export const takeUnits = script('limits_take', lua.takeUnits, {
  PAUSE_MAX_MS,
  MARKER_TTL_MS,
  NODE_TTL_MS,
});
export const refundUnits = script('limits_refund', lua.refundUnits);
