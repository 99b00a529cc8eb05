// XDELEX and XACKDEL: deleting stream entries with regard to consumer groups.

import { STREAM_REFERENCES_LEVEL } from '../../../base/feature-levels.js';
import type { ConsumerGroup } from '../../keyspace/consumer-group.js';
import type { StreamValue } from '../../keyspace/stream.js';
import { countEdits } from '../../keyspace/work.js';
import { ErrorReply, type Reply } from '../../resp/reply.js';
import { argument, int64 } from '../arguments.js';
import { SYNTAX } from '../errors.js';
import { key } from '../key-specifications.js';
import { type Args, type Command, type CommandContext, type Effects, rowsOf } from '../spec.js';
import { editStream } from '../typed-lookup.js';
import { streamIds } from './arguments.js';
import { peekStream, propagateForIds } from './effects.js';
import {
  dropReferences,
  isReferenced,
  isReferencePolicy,
  type ReferencePolicy,
} from './references.js';

const BAD_COUNT = new ErrorReply('ERR Number of IDs must be a positive integer');
const TOO_FEW_IDS = new ErrorReply('ERR The `numids` parameter must match the number of arguments');

/** Status codes, one of which is returned for each id. */
const NOT_FOUND = -1;
const DELETED = 1;
const STILL_REFERENCED = 2;

interface DeletionRequest {
  readonly key: string;
  readonly policy: ReferencePolicy;
  readonly ids: readonly string[];
}

function parseRequest(args: Args, from: number): DeletionRequest {
  let policy: ReferencePolicy | null = null;
  let ids: readonly string[] = [];
  for (let i = from; i < args.length; i++) {
    const word = args[i]!.toLowerCase();
    if (policy === null && isReferencePolicy(word)) {
      policy = word;
      continue;
    }
    if (word !== 'ids') throw SYNTAX;
    const count = Number(int64(argument(args, ++i), BAD_COUNT));
    if (count < 1) throw BAD_COUNT;
    if (i + count >= args.length) throw TOO_FEW_IDS;
    ids = args.slice(i + 1, i + 1 + count);
    i += count;
  }
  return { key: args[1]!, policy: policy ?? 'keepref', ids };
}

/** With a `group`, acknowledges each entry first and skips those that are not pending there. */
function deleteEntries(
  { db }: CommandContext,
  stream: StreamValue,
  request: DeletionRequest,
  group: ConsumerGroup | null,
): Reply {
  const sizeBefore = stream.size;
  let groupsChanged = false;
  const statuses = streamIds(request.ids, 0).map((id) => {
    if (group !== null) {
      if (!group.release(id)) return NOT_FOUND;
      groupsChanged = true;
    }
    if (request.policy === 'acked' && isReferenced(stream, id)) return STILL_REFERENCED;
    if (request.policy === 'delref' && dropReferences(stream, id)) groupsChanged = true;
    return stream.delete([id]) > 0 || group !== null ? DELETED : NOT_FOUND;
  });
  countEdits(statuses.length);
  if (stream.size < sizeBefore) db.update(request.key, stream, 'xdel');
  else if (groupsChanged) db.amend(request.key, stream);
  return statuses;
}

function xdelex(context: CommandContext, args: Args): Reply {
  const stream = editStream(context, args[1]!);
  const request = parseRequest(args, 2);
  if (stream === undefined) return request.ids.map(() => NOT_FOUND);
  return deleteEntries(context, stream, request, null);
}

function xackdel(context: CommandContext, args: Args): Reply {
  const stream = editStream(context, args[1]!);
  const request = parseRequest(args, 3);
  const group = stream?.group(args[2]!);
  if (stream === undefined || group === undefined) return request.ids.map(() => NOT_FOUND);
  return deleteEntries(context, stream, request, group);
}

/** Replicas may predate both commands, so they receive XACK and XDEL. */
function asAckAndDelete(hasGroup: boolean): Effects {
  return ({ context, args, reply }, propagate) => {
    const { key, policy, ids } = parseRequest(args, hasGroup ? 3 : 2);
    const statuses = reply as readonly number[];
    const released = hasGroup ? ids.filter((_, at) => statuses[at] !== NOT_FOUND) : ids;
    if (policy === 'delref') {
      for (const { name } of peekStream(context, key)?.groups ?? []) {
        propagateForIds(['XACK', key, name], released, propagate);
      }
    } else if (hasGroup) {
      propagateForIds(['XACK', key, args[2]!], released, propagate);
    }
    const deleted = ids.filter((_, at) => statuses[at] === DELETED);
    propagateForIds(['XDEL', key], deleted, propagate);
  };
}

const row = rowsOf('stream');

export const streamDeletionCommands: readonly Command[] = [
  row('xdelex', -5, ['write', 'fast'], xdelex, {
    keys: [key(1, 'RW delete')],
    level: STREAM_REFERENCES_LEVEL,
    effects: asAckAndDelete(false),
    docs: [
      '8.2.0',
      'O(G) for each id, with G groups',
      'Deletes entries, optionally only if every group has acknowledged them.',
    ],
  }),
  row('xackdel', -6, ['write', 'fast'], xackdel, {
    keys: [key(1, 'RW update delete')],
    level: STREAM_REFERENCES_LEVEL,
    effects: asAckAndDelete(true),
    docs: ['8.2.0', 'O(G) for each id, with G groups', 'Acknowledges entries and deletes them.'],
  }),
];
