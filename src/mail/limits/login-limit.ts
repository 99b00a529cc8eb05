// A mail node's list of limits. It keeps the default limit on password guessing, unless the list
// replaces that limit or turns it off by name.

import { assert } from '../../base/assert.js';
import { type Kind, list } from '../../config/kinds.js';
import { InvalidValue } from '../../config/problem.js';
import { type Limit, limitKind } from './limit.js';

const NAME = 'logins';
/** The name of the default limit if the list has a limit of another kind called `logins`. */
const OTHER_NAME = 'failed-logins';

/** Turns off the default limit on failed logins. */
export interface NoLoginLimit {
  readonly name: 'logins';
  readonly max: 'unlimited';
}

export const LOGIN_LIMIT_ROW = `name=${NAME} of=failed-logins by=client max=10 per=15m`;

const limitList = list(limitKind);

export const nodeLimits: Kind<readonly Limit[]> = { ...limitList, parse: parseNodeLimits };

function parseNodeLimits(text: string): readonly Limit[] | InvalidValue {
  const rows = text.split(/[\n,]/);
  const limits = limitList.parse(rows.filter((row) => !turnsOffLoginLimit(row)).join('\n'));
  if (limits instanceof InvalidValue) return limits;
  if (rows.some(turnsOffLoginLimit) || limits.some(replacesLoginLimit)) return limits;
  const kept = limitKind.parse(LOGIN_LIMIT_ROW);
  assert(!(kept instanceof InvalidValue), 'the default limit is valid');
  const isNameTaken = limits.some(({ name }) => name === NAME);
  return [...limits, isNameTaken ? { ...kept, name: OTHER_NAME } : kept];
}

function turnsOffLoginLimit(row: string): boolean {
  return row.trim().split(/\s+/).sort().join(' ') === `max=unlimited name=${NAME}`;
}

/** Under another name, a limit by user does not count: a client could try all users in turn. */
function replacesLoginLimit({ name, of, by }: Limit): boolean {
  return of === 'failed-logins' && (name === NAME || by === 'client');
}
