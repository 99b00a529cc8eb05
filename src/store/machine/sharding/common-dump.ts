// Validates the users, settings and functions that another shard sends, before any of them is
// loaded. The check applies at all feature levels: it accepts everything that a released node
// sends.

import { parseJson } from '../../../base/text/json.js';
import { isCount } from '../../../base/text/numbers.js';
import { InvalidValue } from '../../../config/problem.js';
import {
  type ConfigPair,
  clusterSettings,
  readClusterSetting,
} from '../../settings/cluster-settings.js';
import type { UsersDump } from '../acl/users.js';
import { type Check, isBoolean, isText, listOf, objectOf } from './slot-arguments.js';

export type CommonDump = readonly [
  settings: readonly ConfigPair[] | null,
  users: UsersDump | null,
  libraries: readonly string[] | null,
];

function optional(absent: null | undefined, check: Check<unknown>): Check<unknown> {
  return (value) => value === absent || check(value);
}

function tupleOf(...checks: readonly Check<unknown>[]): Check<unknown> {
  return (value) => Array.isArray(value) && checks.every((check, at) => check(value[at]));
}

const isSelector = objectOf({
  allCommands: isBoolean,
  commands: listOf(isText),
  keys: optional(null, listOf(tupleOf(isText, isCount))),
  channels: optional(null, listOf(isText)),
  databases: optional(undefined, listOf(isCount)),
});

const isUser = objectOf({
  number: isCount,
  name: isText,
  passwordSince: Number.isFinite,
  rules: objectOf({
    enabled: isBoolean,
    noPassword: isBoolean,
    sanitizes: isBoolean,
    passwords: listOf(isText),
    selectors: listOf(isSelector),
  }),
  endedLogins: optional(
    undefined,
    objectOf({ generation: isCount, expiries: listOf(tupleOf(isText, isCount)) }),
  ),
});

const isCommonDump = tupleOf(
  optional(null, listOf(tupleOf(isText, isText))),
  optional(null, objectOf({ next: isCount, users: listOf(isUser) })),
  optional(null, listOf(isText)),
);

/** A shard of a later version may have settings that are unknown here. */
function isValidSetting([name, text]: ConfigPair): boolean {
  return !(clusterSettings.has(name) && readClusterSetting(name, text) instanceof InvalidValue);
}

function areUsersConsistent({ next, users }: UsersDump): boolean {
  return (
    users.some(({ number, name }) => number === 0 && name === 'default') &&
    users.every(({ number }) => number < next) &&
    new Set(users.map(({ number }) => number)).size === users.length &&
    new Set(users.map(({ name }) => name)).size === users.length
  );
}

/** Null if the text is malformed. */
export function parseCommonDump(text: string): CommonDump | null {
  const value = parseJson(text);
  if (!isCommonDump(value)) return null;
  const [settings, users] = value as CommonDump;
  const isValid =
    (settings ?? []).every(isValidSetting) && (users === null || areUsersConsistent(users));
  return isValid ? (value as CommonDump) : null;
}
