// Writes one restored key atomically. A large value is assembled under a temporary name and then
// renamed, so that clients never see a part of it and no request exceeds the node's limits.

import { randomUUID } from 'node:crypto';
import { hasErrorCode } from '../../base/protocol/error-replies.js';
import { keySlot } from '../../base/protocol/key-slot.js';
import { type Value, valueBytes } from '../../store/keyspace/value.js';
import { dumpValue } from '../../store/storage/rdb/dump.js';
import { PIECE_BYTES, requestBytes, valueCommands } from '../import/large-values.js';
import type { LiveCluster, SendCommand } from './live-cluster.js';

export interface RestoredKey {
  readonly db: number;
  readonly key: string;
  readonly value: Value;
  /** Unix time in ms; 0 for no expiry. */
  readonly expireAt: number;
}

export const STAGING_PREFIX = 'helios:restore:';
/** A temporary key that an interrupted restore leaves behind expires after this time. */
const STAGING_TTL_MS = String(10 * 60_000);

/** A temporary key without a TTL was evicted or flushed, and has only the later pieces. */
const PUBLISH_SCRIPT = `
local staged, key, rename, expireAt = KEYS[1], KEYS[2], ARGV[1], ARGV[2]
if redis.call('PTTL', staged) < 0 then
  return redis.error_reply('ERR its temporary copy was evicted or deleted')
end
if redis.call(rename, staged, key) == 0 then return 0 end
if expireAt == '0' then redis.call('PERSIST', key) else redis.call('PEXPIREAT', key, expireAt) end
return 1`;

/** Resolves with false if the key exists and `replace` is false. */
export function writeKey(
  cluster: LiveCluster,
  entry: RestoredKey,
  replace: boolean,
): Promise<boolean> {
  const write = valueBytes(entry.value) <= PIECE_BYTES ? writeWhole : writeInPieces;
  // A retry usually finds the key that the first attempt has written.
  return cluster.atKey(
    entry.db,
    entry.key,
    async (send, isRetry) => (await write(send, entry, replace)) || isRetry,
  );
}

async function writeWhole(
  send: SendCommand,
  { key, value, expireAt }: RestoredKey,
  replace: boolean,
): Promise<boolean> {
  const options = replace ? ['ABSTTL', 'REPLACE'] : ['ABSTTL'];
  try {
    await send('RESTORE', key, String(expireAt), dumpValue(value)!, ...options);
    return true;
  } catch (error) {
    if (hasErrorCode(error, 'BUSYKEY')) return false;
    throw error;
  }
}

async function writeInPieces(
  send: SendCommand,
  { key, value, expireAt }: RestoredKey,
  replace: boolean,
): Promise<boolean> {
  // Each attempt has its own name, because pieces of an earlier attempt may still arrive.
  const staged = `${STAGING_PREFIX}{${hashTagFor(keySlot(key))}}${randomUUID()}`;
  try {
    let condition = 'NX';
    for (const piece of piecesOf(staged, value)) {
      piece.push(['PEXPIRE', staged, STAGING_TTL_MS, condition]);
      await Promise.all(piece.map((args) => send(...args)));
      condition = 'XX';
    }
    const rename = replace ? 'RENAME' : 'RENAMENX';
    return (await send('EVAL', PUBLISH_SCRIPT, '2', staged, key, rename, String(expireAt))) === 1;
  } finally {
    await send('UNLINK', staged).catch(() => {});
  }
}

/** Groups the commands that build a value into pipelines. The first only creates the key. */
function* piecesOf(key: string, value: Value): Generator<(readonly string[])[]> {
  let piece: (readonly string[])[] = [];
  let bytes = PIECE_BYTES;
  for (const args of valueCommands(key, value, 0)) {
    if (args[0] === 'DEL') continue;
    piece.push(args);
    bytes += requestBytes(args);
    if (bytes < PIECE_BYTES) continue;
    yield piece;
    piece = [];
    bytes = 0;
  }
  yield piece;
}

function hashTagFor(slot: number): number {
  let tag = 0;
  while (keySlot(String(tag)) !== slot) tag++;
  return tag;
}
