// Reads a database as a client would, with the same commands on the source and on the target.

import type { Redis } from 'ioredis';
import { HAS_FIELD_TIMES } from '../../harness/redis-server.js';

type HashField = readonly [name: string, value: string, expiresAt: number];

interface StoredKey {
  readonly key: string;
  readonly type: string;
  readonly expiresAt: number;
  readonly value: unknown;
}

type Call = <Reply>(...words: (string | number)[]) => Promise<Reply>;

export async function readDatabase(client: Redis, db: number): Promise<readonly StoredKey[]> {
  const call = ((name, ...args) => client.call(String(name), args)) as Call;
  await call('SELECT', db);
  const keys: string[] = await call('KEYS', '*');
  return Promise.all(
    keys.map(async (key) => {
      const type: string = await call('TYPE', key);
      const value = await readValue(call, client, key, type).catch((error: Error) => error);
      const expiresAt: number = await call('PEXPIRETIME', key);
      // A key may expire between two commands.
      if (value instanceof Error && expiresAt !== -2) throw value;
      return { key, type, expiresAt, value };
    }),
  );
}

/** What is left at `time`. The two sides are read at different moments, which both precede it. */
export function contentsAt(time: number, keys: readonly StoredKey[]): Record<string, unknown> {
  const lives = (expiresAt: number): boolean => expiresAt === -1 || expiresAt > time;
  const contents: Record<string, unknown> = {};
  for (const { key, type, expiresAt, value } of keys.filter((each) => lives(each.expiresAt))) {
    const fields = type === 'hash' ? (value as HashField[]).filter(([, , at]) => lives(at)) : null;
    if (fields?.length !== 0) contents[key] = { type, expiresAt, value: fields ?? value };
  }
  return contents;
}

async function readValue(call: Call, client: Redis, key: string, type: string): Promise<unknown> {
  switch (type) {
    case 'string': {
      const text = (await client.getBuffer(key))?.toString('latin1');
      // Redis caches the count of a HyperLogLog in its bytes.
      return text?.startsWith('HYLL') ? call('PFCOUNT', key, key) : text;
    }
    case 'list':
      return call('LRANGE', key, 0, -1);
    case 'set':
      return (await call<string[]>('SMEMBERS', key)).sort();
    case 'zset': {
      const words: string[] = await call('ZRANGE', key, 0, -1, 'WITHSCORES');
      // Servers print the same score with different numbers of digits, and some keep -0.
      return words.map((word, at) => (at % 2 === 0 ? word : Number(word) + 0));
    }
    case 'hash':
      return Promise.all(
        (await call<string[]>('HKEYS', key)).sort().map(async (field) => {
          const value = await call('HGET', key, field);
          const [at] = HAS_FIELD_TIMES
            ? await call<number[]>('HPEXPIRETIME', key, 'FIELDS', 1, field)
            : [-1];
          return [field, value, at];
        }),
      );
    case 'stream':
      return readStream(call, key);
    default:
      return null;
  }
}

/** Omits idle consumers, delivery counts and read counters: a Redis replica can differ in them. */
async function readStream(call: Call, key: string): Promise<unknown> {
  const field = (reply: unknown[], name: string) => reply[reply.indexOf(name) + 1] as unknown[][];
  const info = await call<unknown[]>('XINFO', 'STREAM', key, 'FULL', 'COUNT', 0);
  const entries = field(info, 'entries');
  return {
    entries,
    lastId: field(info, 'last-generated-id'),
    added: field(info, 'entries-added'),
    groups: field(info, 'groups').map((group) => ({
      name: field(group, 'name'),
      lastId: field(group, 'last-delivered-id'),
      // A replica drops the pending ID of a deleted entry earlier than its primary.
      pending: field(group, 'pending')
        .filter(([id]) => entries.some(([entry]) => entry === id))
        .map(([id, consumer]) => [id, consumer]),
    })),
  };
}
