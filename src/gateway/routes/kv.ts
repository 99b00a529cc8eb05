// Key-value routes for strings. Values that are not valid UTF-8 are sent as base64.

import { isUtf8 } from 'node:buffer';
import { z } from 'zod';
import { HttpError } from '../../platform/http/http.js';
import { isString } from '../../store/keyspace/value.js';
import { utf8Bytes } from '../../store/server/inspect/byte-text.js';
import type { Server } from '../../store/server/server.js';
import { type Route, route } from '../route.js';

const KEY_PATH = '/api/v1/kv/{key}';
const keySchema = z.string().min(1);
const VALUE_BYTES_MAX = 1024 * 1024;

const setSpec = {
  path: KEY_PATH,
  permission: 'set',
  summary: 'Sets a value',
  bodyMax: VALUE_BYTES_MAX,
  input: z
    .object({
      key: keySchema,
      value: z
        .string()
        .refine(
          (text) => !/\p{Surrogate}/u.test(text),
          'contains an unpaired surrogate; expected base64',
        )
        .optional(),
      base64: z.base64().optional().describe('A binary value, instead of value'),
      ttl: z.int().positive().optional().describe('Seconds until the key expires'),
    })
    .refine(({ value, base64 }) => (value === undefined) !== (base64 === undefined), {
      message: 'expected either value or base64',
    }),
} as const;

const setValue: Parameters<typeof route<typeof setSpec.input>>[1] = async ({ input, data }) => {
  const { value, base64, ttl } = input;
  const bytes = value ?? Buffer.from(base64!, 'base64');
  await data.call('set', input.key, bytes, ...(ttl === undefined ? [] : ['ex', ttl]));
  return { success: true };
};

/** The length of a string as this node last saw it; 0 for a number, or if it has none. */
function localLength({ group }: Server, key: string): number {
  const { keyspace, time } = group.machine;
  const value = keyspace.database(0).peek(utf8Bytes(key), time);
  return value !== undefined && isString(value) && typeof value !== 'number' ? value.length : 0;
}

export const kvRoutes: readonly Route[] = [
  route(
    {
      method: 'GET',
      path: KEY_PATH,
      permission: 'get',
      summary: 'Returns a value',
      input: z.object({ key: keySchema }),
    },
    async ({ input, data, server, replyRoom }) => {
      await replyRoom.reserve(localLength(server, input.key));
      const [value, seconds] = await Promise.all([
        data.bytes('get', input.key),
        data.call('ttl', input.key),
      ]);
      if (value === null) throw new HttpError(404, 'there is no such key');
      const ttl = Number(seconds) < 0 ? {} : { ttl: seconds };
      const shown = isUtf8(value)
        ? { value: value.toString() }
        : { base64: value.toString('base64') };
      return { key: input.key, ...shown, ...ttl };
    },
  ),
  route({ ...setSpec, method: 'PUT' }, setValue),
  route({ ...setSpec, method: 'POST' }, setValue),
  route(
    {
      method: 'DELETE',
      path: KEY_PATH,
      permission: 'del',
      summary: 'Deletes a key',
      input: z.object({ key: keySchema }),
    },
    async ({ input, data }) => {
      if ((await data.call('del', input.key)) === 1) return { success: true };
      throw new HttpError(404, 'there is no such key');
    },
  ),
];
