// Key-value routes for strings. Values that are not valid UTF-8 are sent as base64.

import { isUtf8 } from 'node:buffer';
import { z } from 'zod';
import { HttpError } from '../../platform/http/http.js';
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

export const kvRoutes: readonly Route[] = [
  route(
    {
      method: 'GET',
      path: KEY_PATH,
      permission: 'get',
      summary: 'Returns a value',
      input: z.object({ key: keySchema }),
    },
    async ({ input, data }) => {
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
