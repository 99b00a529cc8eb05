// Idempotent producers: the IDMP and IDMPAUTO options of XADD, XCFGSET and XIDMPRECORD. The state
// is in keyspace/idempotency.ts. Redis replicas receive none of it, because Redis 7 lacks it.

import { IDEMPOTENT_XADD_LEVEL } from '../../../base/feature-levels.js';
import { sha1Hex } from '../../base/sha1.js';
import {
  DEFAULT_IDEMPOTENCY,
  IDEMPOTENCY_MAX,
  Idempotency,
  storedName,
} from '../../keyspace/idempotency.js';
import { StreamValue } from '../../keyspace/stream.js';
import { isSameId, type StreamId } from '../../keyspace/stream-id.js';
import type { Value } from '../../keyspace/value.js';
import { countBytes, countEdits } from '../../keyspace/work.js';
import { ErrorReply, OK, type Reply } from '../../resp/reply.js';
import { argument, integer } from '../arguments.js';
import { NO_SUCH_KEY, SYNTAX } from '../errors.js';
import { key } from '../key-specifications.js';
import { type Args, type Command, type CommandContext, rowsOf } from '../spec.js';
import { editStream } from '../typed-lookup.js';
import { streamId } from './arguments.js';

const NO_PARAMETER = new ErrorReply('ERR At least one parameter must be specified');
const EMPTY_PRODUCER = new ErrorReply('ERR producer ID must be non-empty');
const EMPTY_NAME = new ErrorReply('ERR idempotent ID must be non-empty');
const NO_SUCH_ENTRY = new ErrorReply('ERR No such message in stream');
const NAME_IN_USE = new ErrorReply(
  'ERR IID already exists for this producer with a different stream ID',
);

/** Inserting a record, and removing the one that it displaces, cost as much as this many edits. */
const EDITS_PER_RECORD = 4;

/** The idempotent ID of IDMPAUTO. As in Redis, the order of the fields does not matter. */
export function nameOfContent(args: Args, from: number): string {
  const pairs: string[] = [];
  for (let at = from; at < args.length; at += 2) {
    const field = storedName(args[at]!);
    pairs.push(`${field.length}:${field}${storedName(args[at + 1]!)}`);
    countBytes(args[at]!.length + args[at + 1]!.length);
  }
  countEdits(2 * pairs.length);
  return pairs.sort().reduce((digest, pair) => sha1Hex(digest + pair), '');
}

export function rememberEntry(
  stream: StreamValue,
  producer: string,
  name: string,
  id: StreamId,
): void {
  stream.idempotency ??= new Idempotency();
  stream.idempotency.remember(producer, name, id);
  countEdits(EDITS_PER_RECORD);
}

/** Call it for a value from RESTORE or another shard, either of which may be ahead of `level`. */
export function dropIdempotencyBelowLevel(value: Value | null | undefined, level: number): void {
  if (level < IDEMPOTENT_XADD_LEVEL && value instanceof StreamValue) value.idempotency = null;
}

const PARAMETERS = new Map<string, readonly [limit: 'seconds' | 'size', unit: string]>([
  ['IDMP-DURATION', ['seconds', 'seconds']],
  ['IDMP-MAXSIZE', ['size', 'entries']],
]);

function xcfgset(context: CommandContext, args: Args): Reply {
  const stream = editStream(context, args[1]!);
  if (stream === undefined) return NO_SUCH_KEY;
  if (args.length === 2) return NO_PARAMETER;
  const given: { seconds?: number; size?: number } = {};
  for (let at = 2; at < args.length; at += 2) {
    const word = args[at]!.toUpperCase();
    const text = argument(args, at + 1);
    if (!PARAMETERS.has(word)) return SYNTAX;
    const [limit, unit] = PARAMETERS.get(word)!;
    if (limit in given) return new ErrorReply(`ERR ${word} specified multiple times`);
    const value = integer(text);
    if (value < 1 || value > IDEMPOTENCY_MAX[limit]) {
      return new ErrorReply(`ERR ${word} must be between 1 and ${IDEMPOTENCY_MAX[limit]} ${unit}`);
    }
    given[limit] = value;
  }
  const old = stream.idempotency?.limits ?? DEFAULT_IDEMPOTENCY;
  const limits = { ...old, ...given };
  if (limits.seconds === old.seconds && limits.size === old.size) return OK;
  stream.idempotency = new Idempotency(limits, stream.idempotency);
  context.db.amend(args[1]!, stream);
  return OK;
}

function xidmprecord(context: CommandContext, [, key, producer, name, idText]: Args): Reply {
  const id = streamId(idText!);
  if (producer === '') return EMPTY_PRODUCER;
  if (name === '') return EMPTY_NAME;
  const stream = editStream(context, key!);
  if (stream === undefined) return NO_SUCH_KEY;
  if (!stream.has(id)) return NO_SUCH_ENTRY;
  const known = stream.idempotency?.find(producer!, name!, context.now);
  if (known !== undefined) return isSameId(known, id) ? OK : NAME_IN_USE;
  rememberEntry(stream, producer!, name!, id);
  context.db.amend(key!, stream);
  return OK;
}

const row = rowsOf('stream');

export const idempotencyCommands: readonly Command[] = [
  row('xcfgset', -2, ['write', 'fast'], xcfgset, {
    level: IDEMPOTENT_XADD_LEVEL,
    keys: [key(1, 'RW update')],
    effects: () => {},
    docs: ['8.6.0', 'O(1)', 'Sets how many idempotent IDs a stream remembers, and for how long.'],
  }),
  row('xidmprecord', 5, ['write', 'denyoom', 'fast'], xidmprecord, {
    level: IDEMPOTENT_XADD_LEVEL,
    keys: [key(1, 'RW update')],
    effects: () => {},
    docs: ['8.6.2', 'O(1)', "Records an entry's idempotent ID, as Redis's append-only files do."],
  }),
];
