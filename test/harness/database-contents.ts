// The contents of a database as text, to compare servers.

import type { Redis } from 'ioredis';
import { formatDouble, parseDouble } from '../../src/base/numbers.js';
import { HAS_FIELD_TIMES } from './redis-server.js';

/** By key: type, expiry and value. Members are sorted where Redis promises no order. */
export async function databaseContents(client: Redis, db: number): Promise<Map<string, string>> {
  await client.select(db);
  const out = new Map<string, string>();
  for (const key of await client.keysBuffer('*')) {
    const name = key.latin1Slice();
    const type = await client.type(key);
    const at = Number(await client.call('PEXPIRETIME', key));
    out.set(name, `${type} ${Math.max(at, 0)} ${await contents(client, type, key)}`);
  }
  return out;
}

function shortest(score: string): string {
  return formatDouble(parseDouble(score) ?? Number.NaN);
}

async function contents(client: Redis, type: string, key: Buffer): Promise<string> {
  const list = (items: (Buffer | null)[]) => items.map((item) => item!.latin1Slice());
  if (type === 'string') return (await client.getBuffer(key))!.latin1Slice();
  if (type === 'list') return JSON.stringify(list(await client.lrangeBuffer(key, 0, -1)));
  if (type === 'set') return JSON.stringify(list(await client.smembersBuffer(key)).sort());
  if (type === 'zset') {
    // Redis 7.0 prints scores with 17 digits, 7.2 with as few as needed: compare the numbers.
    const flat = list((await client.callBuffer('ZRANGE', key, 0, -1, 'WITHSCORES')) as Buffer[]);
    return JSON.stringify(flat.map((text, i) => (i % 2 === 0 ? text : shortest(text))));
  }
  if (type === 'stream') {
    const info = await client.callBuffer('XINFO', 'STREAM', key, 'FULL', 'COUNT', '0');
    return JSON.stringify(streamFacts(latin1(info)));
  }
  const flat = list((await client.callBuffer('HGETALL', key)) as Buffer[]);
  const pairs = flat.flatMap((field, i) => (i % 2 === 0 ? [[field, flat[i + 1]!]] : []));
  const fields = JSON.stringify(pairs.sort((a, b) => (a[0]! < b[0]! ? -1 : 1)));
  const expiring = HAS_FIELD_TIMES ? await fieldTimes(client, key, pairs) : [];
  return expiring.length === 0
    ? fields
    : `${fields} ${JSON.stringify(Object.fromEntries(expiring))}`;
}

async function fieldTimes(client: Redis, key: Buffer, pairs: string[][]) {
  const names = pairs.map(([name]) => Buffer.from(name!, 'latin1'));
  const times = await client.call('HPEXPIRETIME', key, 'FIELDS', names.length, ...names);
  return pairs
    .map(([name], at) => [name!, (times as number[])[at]!] as const)
    .filter(([, time]) => time > 0);
}

type Plain = string | number | null | readonly Plain[];

function latin1(reply: unknown): Plain {
  if (Array.isArray(reply)) return reply.map(latin1);
  return reply instanceof Buffer ? reply.latin1Slice() : (reply as number | null);
}

/**
 * The stream properties that all Redis versions report: entries, ids, groups and pending entries.
 */
function streamFacts(info: Plain): Plain {
  const fact = (map: Plain, name: string): Plain => {
    const items = map as readonly Plain[];
    return items[items.indexOf(name) + 1]!;
  };
  const ids = ['last-generated-id', 'max-deleted-entry-id', 'recorded-first-entry-id'];
  const names = ['name', 'last-delivered-id', 'entries-read', 'pending'];
  const groups = fact(info, 'groups') as readonly Plain[];
  return [
    ...['entries', 'entries-added', ...ids].map((name) => fact(info, name)),
    groups.map((group) => [
      ...names.map((name) => fact(group, name)),
      (fact(group, 'consumers') as readonly Plain[]).map((each) => fact(each, 'name')),
    ]),
  ];
}
