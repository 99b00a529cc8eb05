// Fills a server with large collections, through many commands of ordinary size.

import { type Command, RespClient } from '../../harness/resp-client.js';

const ELEMENTS_PER_COMMAND = 1000;
const COMMANDS_AT_ONCE = 20;
const REPLY_MS_MAX = 120_000;

/** Writes data to the server at a port. */
export type DataLoader = (port: number) => Promise<void>;

/** `wordsOf` returns the arguments for element number `n`. */
function batchedFill(count: number, start: Command, wordsOf: (n: number) => Command): DataLoader {
  return async (port) => {
    const client = await RespClient.connect('127.0.0.1', port, REPLY_MS_MAX);
    let sent: Promise<unknown>[] = [];
    for (let from = 0; from < count; from += ELEMENTS_PER_COMMAND) {
      const numbers = Array.from(
        { length: Math.min(ELEMENTS_PER_COMMAND, count - from) },
        (_, i) => i,
      );
      sent.push(client.call([...start, ...numbers.flatMap((i) => wordsOf(from + i))]));
      if (sent.length < COMMANDS_AT_ONCE) continue;
      await Promise.all(sent);
      sent = [];
    }
    await Promise.all(sent);
    client.close();
  };
}

export const keys = (count: number): DataLoader =>
  batchedFill(count, ['MSET'], (n) => [`key:${n}`, `${n}`]);

export const list = (name: string, count: number): DataLoader =>
  batchedFill(count, ['RPUSH', name], (n) => [`element-${n}`]);

export const set = (name: string, count: number): DataLoader =>
  batchedFill(count, ['SADD', name], (n) => [`member-${n}`]);

export const hash = (name: string, count: number): DataLoader =>
  batchedFill(count, ['HSET', name], (n) => [`field-${n}`, `value-${n}`]);

export const sortedSet = (name: string, count: number): DataLoader =>
  batchedFill(count, ['ZADD', name], (n) => [`${n}`, `member-${n}`]);

/** A stream whose entries are all pending in the consumer group `group`. */
export function pendingStream(name: string, count: number): DataLoader {
  return async (port) => {
    const client = await RespClient.connect('127.0.0.1', port, REPLY_MS_MAX);
    const add = "for i = 1, ARGV[1] do redis.call('XADD', KEYS[1], '*', 'job', 'job:' .. i) end";
    await client.call(['XGROUP', 'CREATE', name, 'group', '0', 'MKSTREAM']);
    for (let left = count; left > 0; left -= ELEMENTS_PER_COMMAND) {
      void client.call(['EVAL', add, '1', name, String(Math.min(ELEMENTS_PER_COMMAND, left))]);
      await client.call(['XREADGROUP', 'GROUP', 'group', 'one', 'STREAMS', name, '>']);
    }
    client.close();
  };
}

/** Large values: `count` keys of `bytes` each. */
export function values(count: number, bytes: number): DataLoader {
  return async (port) => {
    const client = await RespClient.connect('127.0.0.1', port, REPLY_MS_MAX);
    const value = 'v'.repeat(bytes);
    for (let n = 0; n < count; n++) await client.call(['SET', `value:${n}`, value]);
    client.close();
  };
}
