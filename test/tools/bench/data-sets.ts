// Data sets for the memory and loading benchmarks, typical of a mail service.

import { ask } from '../../harness/resp-client.js';
import type { Load } from './load-client.js';

export interface DataSet {
  readonly name: string;
  readonly keys: number;
  /** The command that creates one key. Each `#` is replaced by the key's nine-digit number. */
  readonly command: readonly string[];
  /** Limit for memory use and load time, relative to redis-server. */
  readonly memoryMax: number;
}

/** The command arguments for eight elements. */
const eight = (element: (n: number) => readonly string[]): string[] =>
  Array.from({ length: 8 }, (_, n) => element(n)).flat();

const SESSION = [
  'id',
  '#',
  'user',
  'user#',
  'ip',
  '192.0.2.17',
  'port',
  '49152',
  'helo',
  'mx.example.org',
  'tls',
  '1.3',
  'state',
  'data',
  'since',
  '1734#',
];

export const DATA_SETS: readonly DataSet[] = [
  { name: 'strings', keys: 1_000_000, command: ['SET', 'k:#', 'v:#ab'], memoryMax: 1.6 },
  { name: 'hashes', keys: 200_000, command: ['HSET', 'session:#', ...SESSION], memoryMax: 1.5 },
  {
    name: 'sets of words',
    keys: 200_000,
    command: ['SADD', 'set:#', ...eight((n) => [`member-${n}`])],
    memoryMax: 1.5,
  },
  {
    // These sets are so small that process overhead would dominate at 200,000 keys.
    name: 'sets of integers',
    keys: 1_000_000,
    command: ['SADD', 'set:#', ...eight((n) => [`${n + 1}1234`])],
    memoryMax: 1.5,
  },
  {
    // As in a rate limiter: the score is a timestamp in ms, and the member is unique.
    name: 'sorted sets',
    keys: 200_000,
    command: ['ZADD', 'limit:#', ...eight((n) => [`${1730 + n}#`, `${1730 + n}#-${n}`])],
    memoryMax: 1.5,
  },
  {
    name: 'lists',
    keys: 200_000,
    command: ['RPUSH', 'list:#', ...eight((n) => [`element-${n}`])],
    memoryMax: 1.5,
  },
];

/** Writes all keys and checks that they are there. */
export async function fill(load: Load, port: number, { keys, command }: DataSet): Promise<void> {
  load(port, command, { keys, requests: keys, connections: 10, pipeline: 50 });
  const found = await ask(port, 'DBSIZE');
  if (found !== String(keys)) throw new Error(`${found} keys instead of ${keys} at port ${port}`);
}
