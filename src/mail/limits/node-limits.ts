// A mail node's list of limits. It keeps each default limit, unless the list replaces that limit or
// turns it off by name.

import { assert } from '../../base/assert.js';
import { type Kind, list } from '../../config/kinds.js';
import { InvalidValue } from '../../config/problem.js';
import { type Limit, limitKind } from './limit.js';

/** Turns off the default limit on connections (`ip`) or on failed logins (`logins`). */
export interface NoDefaultLimit {
  readonly name: 'ip' | 'logins';
  readonly max: 'unlimited';
}

const CONNECTION_ROW = 'name=ip of=connections by=client max=100 per=1m';
const LOGIN_ROW = 'name=logins of=failed-logins by=client max=10 per=15m';
export const DEFAULT_LIMITS = `${CONNECTION_ROW}, ${LOGIN_ROW}`;

const limitList = list(limitKind);
const addedLimits = new WeakSet<Limit>();

export const nodeLimits: Kind<readonly Limit[]> = { ...limitList, parse: parseNodeLimits };

/** True for a default limit that was added to an operator's list. */
export function isAddedLimit(limit: Limit): boolean {
  return addedLimits.has(limit);
}

function parseNodeLimits(text: string): readonly Limit[] | InvalidValue {
  const rows = text.split(/[\n,]/);
  const defaults = limitList.parse(DEFAULT_LIMITS);
  assert(!(defaults instanceof InvalidValue), 'the default limits are valid');
  const ownRows = rows.filter((row) => !defaults.some((limit) => turnsOff(row, limit)));
  const own = limitList.parse(ownRows.join('\n'));
  if (own instanceof InvalidValue) return own;
  const added = defaults
    .filter((limit) => !rows.some((row) => turnsOff(row, limit)))
    .filter((limit) => !own.some((other) => replaces(other, limit)))
    .map((limit) => (own.some(({ name }) => name === limit.name) ? renamed(limit) : limit));
  for (const limit of added) addedLimits.add(limit);
  return [...own, ...added];
}

function turnsOff(row: string, { name }: Limit): boolean {
  return row.trim().split(/\s+/).sort().join(' ') === `max=unlimited name=${name}`;
}

/** A quota of messages that happens to be called `logins` must not allow password guessing. */
function replaces(own: Limit, limit: Limit): boolean {
  if (own.of === limit.of && own.by === limit.by) return true;
  return own.name === limit.name && (own.of === limit.of || limit.of !== 'failed-logins');
}

function renamed(limit: Limit): Limit {
  return { ...limit, name: limit.of };
}
