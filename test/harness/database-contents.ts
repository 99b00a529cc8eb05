// The contents of a database as text, to compare servers.

import type { Redis } from 'ioredis';
import { formatDouble, parseDouble } from '../../src/base/text/numbers.js';
import { HAS_FIELD_TIMES } from './redis-server.js';

/** Maps each key to its type, expiry and value. Sorts collections that have no defined order. */
export async function databaseContents(client: Redis, db: number): Promise<Map<string, string>> {
  await client.select(db);
  const out = new Map<string, string>();
  for (const key of await client.keysBuffer('*')) {
    const name = key.latin1Slice();
    const type = await client.type(key);
    const at = Number(await client.call('PEXPIRETIME', key));
    out.set(name, `${type} ${Math.max(at, 0)} ${await serializeValue(client, type, key)}`);
  }
  return out;
}

function normalizeScore(score: string): string {
  return formatDouble(parseDouble(score) ?? Number.NaN);
}

async function serializeValue(client: Redis, type: string, key: Buffer): Promise<string> {
  const list = (items: (Buffer | null)[]) => items.map((item) => item!.latin1Slice());
  if (type === 'string') return (await client.getBuffer(key))!.latin1Slice();
  if (type === 'list') return JSON.stringify(list(await client.lrangeBuffer(key, 0, -1)));
  if (type === 'set') return JSON.stringify(list(await client.smembersBuffer(key)).sort());
  if (type === 'zset') {
    // Redis 7.0 prints scores with 17 digits, 7.2 with as few as needed: compare the numbers.
    const flat = list((await client.callBuffer('ZRANGE', key, 0, -1, 'WITHSCORES')) as Buffer[]);
    return JSON.stringify(flat.map((text, i) => (i % 2 === 0 ? text : normalizeScore(text))));
  }
  if (type === 'stream') {
    const info = await client.callBuffer('XINFO', 'STREAM', key, 'FULL', 'COUNT', '0');
    return JSON.stringify(streamProperties(latin1(info)));
  }
  const flat = list((await client.callBuffer('HGETALL', key)) as Buffer[]);
  const pairs = flat.flatMap((field, i) => (i % 2 === 0 ? [[field, flat[i + 1]!]] : []));
  const fields = JSON.stringify(pairs.sort((a, b) => (a[0]! < b[0]! ? -1 : 1)));
  const expiring = HAS_FIELD_TIMES ? await fieldExpiries(client, key, pairs) : [];
  return expiring.length === 0
    ? fields
    : `${fields} ${JSON.stringify(Object.fromEntries(expiring))}`;
}

async function fieldExpiries(client: Redis, key: Buffer, pairs: string[][]) {
  const names = pairs.map(([name]) => Buffer.from(name!, 'latin1'));
  const times = await client.call('HPEXPIRETIME', key, 'FIELDS', names.length, ...names);
  return pairs
    .map(([name], at) => [name!, (times as number[])[at]!] as const)
    .filter(([, time]) => time > 0);
}

type PlainReply = string | number | null | readonly PlainReply[];

function latin1(reply: unknown): PlainReply {
  if (Array.isArray(reply)) return reply.map(latin1);
  return reply instanceof Buffer ? reply.latin1Slice() : (reply as number | null);
}

/**
 * The stream properties that all Redis versions report: entries, ids, groups and pending entries.
 */
function streamProperties(info: PlainReply): PlainReply {
  const property = (map: PlainReply, name: string): PlainReply => {
    const items = map as readonly PlainReply[];
    return items[items.indexOf(name) + 1]!;
  };
  const ids = ['last-generated-id', 'max-deleted-entry-id', 'recorded-first-entry-id'];
  const names = ['name', 'last-delivered-id', 'entries-read', 'pending'];
  const groups = property(info, 'groups') as readonly PlainReply[];
  return [
    ...['entries', 'entries-added', ...ids].map((name) => property(info, name)),
    groups.map((group) => [
      ...names.map((name) => property(group, name)),
      (property(group, 'consumers') as readonly PlainReply[]).map((each) => property(each, 'name')),
    ]),
  ];
}
