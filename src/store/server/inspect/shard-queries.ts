// Runs a query on one shard. Another shard receives it as GROUPS INSPECT with the user's name, and
// applies that user's ACL itself.

import type { Server } from '../server.js';
import { RefusedError, sanitizeErrorMessage } from '../sharding/link.js';
import { Shards } from '../sharding/shards.js';
import { utf8Bytes } from './byte-text.js';
import { changeKey, readValue } from './key-details.js';
import { measureShard, searchShard } from './key-scan.js';
import { askMembers, profileMembers } from './member-queries.js';
import { PROFILE_MS_MAX } from './profiler.js';
import { measureRules } from './rule-usage.js';
import { Viewer } from './viewer.js';

const ANSWER_TIMEOUT_MS = PROFILE_MS_MAX + 5000;

const HANDLERS = {
  search: searchShard,
  memory: measureShard,
  rules: measureRules,
  value: readValue,
  change: changeKey,
  cpu: profileMembers,
  slowlog: (viewer: Viewer, _query: null) => askMembers(viewer, 'slowlog'),
  clients: (viewer: Viewer, _query: null) => askMembers(viewer, 'clients'),
};

export type ShardTopic = keyof typeof HANDLERS;
export type ShardQuery<T extends ShardTopic> = Parameters<(typeof HANDLERS)[T]>[1];
export type ShardAnswer<T extends ShardTopic> = Awaited<ReturnType<(typeof HANDLERS)[T]>>;

/** Sorted. An unsharded cluster counts as one shard. */
export function allShardIds({ group }: Server): string[] {
  const { map, self } = group.machine.slots;
  return [self, ...(map?.shards.keys() ?? [])].sort();
}

/** Rejects with RefusedError. */
export async function askShard<T extends ShardTopic>(
  viewer: Viewer,
  shard: string,
  topic: T,
  query: ShardQuery<T>,
): Promise<ShardAnswer<T>> {
  const { server, user } = viewer;
  if (shard === server.group.machine.slots.self) {
    return (await runLocally(viewer, topic, query)) as ShardAnswer<T>;
  }
  // The query gets its own link, because it would delay gossip on the shared one.
  const link = await Shards.of(server)!
    .openLink(shard)
    .catch((error: unknown) => {
      throw new RefusedError(`CLUSTERDOWN ${sanitizeErrorMessage(error)}`);
    });
  try {
    link.answerMs = ANSWER_TIMEOUT_MS;
    const reply = await link.ask('GROUPS', 'INSPECT', user.name, topic, encodeJson(query));
    return decodeJson(reply) as ShardAnswer<T>;
  } catch (error) {
    throw refusalFor(error);
  } finally {
    link.close();
  }
}

function refusalFor(error: unknown): RefusedError {
  if (error instanceof RefusedError) return error;
  return new RefusedError(`UNKNOWN the shard did not answer: ${sanitizeErrorMessage(error)}`);
}

/** Answers GROUPS INSPECT. */
export async function answerShard(
  server: Server,
  [name = '', topic = '', query = '']: readonly string[],
): Promise<string> {
  const user = server.group.machine.users.find(name);
  if (user === undefined) throw new RefusedError('NOPERM the user is unknown on this shard');
  if (!Object.hasOwn(HANDLERS, topic)) throw new RefusedError('ERR unknown subcommand');
  const viewer = new Viewer(server, user);
  return encodeJson(await runLocally(viewer, topic as ShardTopic, decodeJson(query)));
}

function runLocally(viewer: Viewer, topic: ShardTopic, query: unknown): unknown {
  return HANDLERS[topic](viewer, query as never);
}

export function encodeJson(value: unknown): string {
  return utf8Bytes(JSON.stringify(value));
}

function decodeJson(bytes: string): unknown {
  return JSON.parse(Buffer.from(bytes, 'latin1').toString());
}
