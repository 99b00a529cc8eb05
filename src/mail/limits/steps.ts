// The steps of the limits in the store; their KEYS and ARGV are in ../lua/. Each is atomic and uses
// the clock of the store. All keys of a step are in one slot.

import { script } from '../../client/jobs/lua.js';
import * as lua from '../lua/texts.js';

/** The longest time for which a leaky bucket lets a client wait for its reply. */
export const PAUSE_MAX_MS = 10_000;

export const takeUnits = script('limits_take', lua.takeUnits, { PAUSE_MAX_MS });
export const returnUnits = script('limits_return', lua.returnUnits);
export const renewUnits = script('limits_renew', lua.renewUnits);
export const refundUnits = script('limits_refund', lua.refundUnits);
