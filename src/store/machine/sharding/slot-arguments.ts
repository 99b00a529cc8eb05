// Validates the arguments of the internal SLOTS command (slots.ts). They come from other shards and
// from GROUPS JOIN, and a malformed entry would crash every member on every replay. The check
// applies at all feature levels: it accepts everything that a released node generates.

import { parseSlots, SLOTS } from '../../../base/protocol/key-slot.js';
import { keyOfMarker } from '../../../base/protocol/marker-scripts.js';
import { parseJson } from '../../../base/text/json.js';
import { isCount } from '../../../base/text/numbers.js';
import {
  definitionProblem,
  type FeedDefinition,
  staysInOneSlot,
} from '../../commands/feeds/definition.js';
import type { Args } from '../../commands/spec.js';
import { DATABASE_COUNT } from '../../keyspace/keyspace.js';

/** Replaces the expiry of a key whose value continues in the next piece. */
export const VALUE_CONTINUES = '+';

export type Check<T> = (value: T) => boolean;

export const isText = (value: unknown): boolean => typeof value === 'string';
export const isBoolean = (value: unknown): boolean => typeof value === 'boolean';
const isName = (value: unknown): boolean => isText(value) && value !== '';
const isPort = (value: unknown): boolean => isCount(value) && Number(value) <= 65_535;
export const isNumeral = (text: string): boolean => /^\d{1,15}$/.test(text);
const isSlotList = (text: string): boolean => parseSlots(text) !== null;
const isDatabase = (text: string): boolean => isNumeral(text) && Number(text) < DATABASE_COUNT;
const isExpiry = (text: string): boolean =>
  text === VALUE_CONTINUES || /^\d{1,19}(?:\.\d+)?$/.test(text);

export function listOf(check: Check<unknown>): Check<unknown> {
  return (value) => Array.isArray(value) && value.every(check);
}

export function objectOf(fields: Readonly<Record<string, Check<unknown>>>): Check<unknown> {
  return (value) =>
    typeof value === 'object' &&
    value !== null &&
    Object.entries(fields).every(([name, check]) => check(Reflect.get(value, name)));
}

export function jsonOf(check: Check<unknown>): Check<string> {
  return (text) => check(parseJson(text));
}

/** Ranges must ascend without overlap, which also bounds the work of applying them. */
function isOwnedRangeList(value: unknown): boolean {
  let previous = -1;
  return listOf((range) => {
    if (!Array.isArray(range)) return false;
    const [from, to, shard, epoch] = range as readonly unknown[];
    if (![from, to, epoch].every(isCount) || !isText(shard)) return false;
    const isInOrder = previous < Number(from) && Number(from) <= Number(to);
    previous = Number(to);
    return isInOrder && previous < SLOTS;
  })(value);
}

const isMember = objectOf({ id: isText, host: isText, port: isPort, tlsPort: isPort });
export const isShard = objectOf({ id: isName, members: listOf(isMember) });
const isInvitation = objectOf({
  self: isName,
  secret: isName,
  owned: isOwnedRangeList,
  groups: (value) => Array.isArray(value) && value.length > 0 && value.every(isShard),
});

const hasFeedFields = objectOf({
  db: (value) => isCount(value) && Number(value) < DATABASE_COUNT,
  stream: isText,
  prefix: isText,
  events: isText,
  maxBytes: isCount,
  valueBytes: isCount,
});

function isFeed(value: unknown): boolean {
  const feed = value as FeedDefinition;
  return hasFeedFields(value) && definitionProblem(feed) === null && staysInOneSlot(feed);
}

/** Further arguments are ignored, so that a later version can add some. */
function startsWith(...checks: readonly Check<string>[]): Check<Args> {
  return (args) => args.length >= checks.length && checks.every((check, at) => check(args[at]!));
}

const isPieceHead = startsWith(isNumeral, isName, isNumeral);
const isPieceKey = startsWith(isDatabase, isText, isExpiry, isText);

function isPiece(args: Args): boolean {
  for (let at = 3; at < args.length; at += 4) {
    if (!isPieceKey(args.slice(at, at + 4))) return false;
  }
  return isPieceHead(args);
}

const ARGUMENT_CHECKS = {
  found: startsWith(isName, isName),
  join: startsWith(jsonOf(isInvitation)),
  leave: startsWith(),
  group: startsWith(jsonOf(isShard)),
  reachable: startsWith(isName, (text) => text === 'yes' || text === 'no'),
  forget: startsWith(isName),
  claim: startsWith(isName, isNumeral, isSlotList),
  lost: startsWith(isName, (text) => text === '' || isSlotList(text)),
  rejoin: startsWith(jsonOf(isInvitation), isName),
  condition: startsWith(isText),
  learn: startsWith(jsonOf(isOwnedRangeList)),
  move: startsWith(isName, isSlotList),
  renew: startsWith(isNumeral),
  freeze: startsWith(isNumeral),
  give: startsWith(isNumeral),
  cancel: startsWith(isNumeral),
  told: startsWith(isNumeral),
  begin: startsWith(isNumeral, isName, isSlotList),
  feeds: startsWith(isNumeral, isName, jsonOf(listOf(isFeed))),
  marker: startsWith(isNumeral, isName, (body) => keyOfMarker(body) !== null),
  piece: isPiece,
  complete: isPieceHead,
  take: startsWith(isNumeral, isName, isNumeral, isSlotList),
  drop: startsWith(isNumeral, isName),
  abandon: startsWith(isNumeral, isName),
  delete: startsWith(isDatabase),
  deleted: startsWith(isSlotList),
  adopt: startsWith(isNumeral, isText),
  // common-state.ts, shard-secrets.ts and rebalance-changes.ts validate their own steps.
  common: startsWith(isName),
  secret: startsWith(isName),
  rebalance: startsWith(isName),
  publish: startsWith(isText, isText),
};

export const SLOT_CHANGES = Object.keys(ARGUMENT_CHECKS);

export type SlotChange = keyof typeof ARGUMENT_CHECKS;

export function isWellFormed(change: string, args: Args): change is SlotChange {
  return Object.hasOwn(ARGUMENT_CHECKS, change) && ARGUMENT_CHECKS[change as SlotChange](args);
}
