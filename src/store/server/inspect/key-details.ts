// Shows, deletes or expires one key of this shard for the key browser.

import type { KeySummary, ValuePage } from '../../../base/reports/inspection.js';
import type { Database } from '../../keyspace/database.js';
import { typeName } from '../../keyspace/value.js';
import { libraryKeys } from '../../machine/library-keys.js';
import { ProtectedKeys } from '../../machine/replay/protected-keys.js';
import { ErrorReply, type Reply } from '../../resp/reply.js';
import { InternalWrite } from '../internal-write.js';
import type { Server } from '../server.js';
import { RefusedError } from '../sharding/link.js';
import { formatName, NAME_BYTES_MAX, parseName } from './byte-text.js';
import { elementRows, valueLength, valueRows } from './value-rows.js';
import type { Viewer } from './viewer.js';

export interface KeyQuery {
  readonly db: number;
  readonly key: string;
}

export interface KeyChange extends KeyQuery {
  /** A number sets the TTL in seconds. */
  readonly change: 'delete' | 'persist' | number;
}

/** The key must exist. */
export function summarizeKey(
  { group }: Server,
  { index, table }: Database,
  key: string,
): KeySummary {
  const { slots, feeds, settings } = group.machine;
  const slot = table.find(key);
  const value = table.valueAt(slot)!;
  const expireAt = table.expireAt(slot);
  const isOfLibrary = libraryKeys(
    settings.keyRules,
    new ProtectedKeys(table, slots.isOnOtherShard),
  );
  return {
    db: index,
    key: formatName(key),
    type: typeName(value),
    bytes: table.bytesAt(slot),
    length: valueLength(value),
    ttl_ms: expireAt === 0 ? null : Math.max(0, Math.round(expireAt - group.now())),
    read_only: feeds.isStream(index, key) || isOfLibrary(key),
  };
}

/** Null for a missing key and for an unreadable key alike. */
function findKey(viewer: Viewer, query: KeyQuery): { db: Database; key: string } | null {
  const { group, commands } = viewer.server;
  const key = parseName(query.key);
  if (key.length > NAME_BYTES_MAX) {
    throw new RefusedError(`ERR the key is longer than ${NAME_BYTES_MAX} bytes; use redis-cli`);
  }
  if (group.machine.slots.guard.refusal(commands.get('type')!, ['type', key], false) !== null) {
    throw new RefusedError('BUSY the key is migrating to another shard; try again');
  }
  const db = group.machine.keyspace.database(query.db);
  return db.has(key, group.now()) && viewer.mayRead(db.index, key) ? { db, key } : null;
}

/** Null if the key or the requested element is missing. */
export function readValue(
  viewer: Viewer,
  query: KeyQuery & { readonly cursor: string; readonly element?: string | undefined },
): ValuePage | null {
  const found = findKey(viewer, query);
  if (found === null) return null;
  const { db, key } = found;
  const summary = summarizeKey(viewer.server, db, key);
  const { cursor, element } = query;
  const value = db.peek(key, 0)!;
  const now = viewer.server.group.now();
  const rows = element ? elementRows(value, element, cursor, now) : valueRows(value, cursor, now);
  if (rows === null) return null;
  return {
    ...summary,
    ...rows,
    expires_at: db.table.expireAt(db.table.find(key)) || null,
    may_delete: !summary.read_only && viewer.mayRun(db.index, ['del', key]),
    may_expire: !summary.read_only && viewer.mayRun(db.index, ['expire', key, '1']),
  };
}

/** Resolves with false if the key is missing. The write runs as the user, so ACLs apply. */
export async function changeKey(viewer: Viewer, query: KeyChange): Promise<boolean> {
  const { server, user } = viewer;
  const { group, gates } = server;
  const found = findKey(viewer, query);
  if (found === null) return false;
  const { db, key } = found;
  if (summarizeKey(server, db, key).read_only) {
    throw new RefusedError('DENIED queue, feed and coordination keys are read-only here');
  }
  const command = commandFor(key, query.change);
  // Memory backpressure must not prevent a deletion.
  if (gates.find('pause') !== undefined) {
    throw new RefusedError('BUSY writes are paused; try again later');
  }
  const refusal = group.refusal() ?? server.tooFewReplicas;
  if (refusal !== null) throw new RefusedError(refusal.text);
  const reply = await new Promise<Reply>((resolve) => {
    group.write(new InternalWrite(command, db.index, user.number, resolve));
  });
  if (reply instanceof ErrorReply) throw new RefusedError(reply.text);
  return reply === 1 || query.change === 'persist';
}

function commandFor(key: string, change: KeyChange['change']): readonly string[] {
  if (typeof change === 'number') return ['expire', key, String(change)];
  return [change === 'delete' ? 'del' : 'persist', key];
}
