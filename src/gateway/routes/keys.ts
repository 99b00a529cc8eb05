// The routes of the key browser. They cover all shards, and only keys that the caller may read.

import { z } from 'zod';
import { keySlot } from '../../base/protocol/key-slot.js';
import { KEY_TYPES } from '../../base/reports/inspection.js';
import { HttpError } from '../../platform/http/http.js';
import { DATABASE_COUNT } from '../../store/keyspace/keyspace.js';
import { parseName } from '../../store/server/inspect/byte-text.js';
import {
  clusterKeyRules,
  clusterMemory,
  REPORT_PERMISSIONS,
  searchKeys,
} from '../../store/server/inspect/cluster-reports.js';
import type { KeyChange, KeyQuery } from '../../store/server/inspect/key-details.js';
import { DEFAULT_SAMPLES } from '../../store/server/inspect/key-scan.js';
import { askShard } from '../../store/server/inspect/shard-queries.js';
import { Viewer } from '../../store/server/inspect/viewer.js';
import { untilReadable, upToDate } from '../group-calls.js';
import { keyAction } from '../key-actions.js';
import { type Call, type Route, route } from '../route.js';

const database = z.coerce
  .number()
  .int()
  .min(0)
  .max(DATABASE_COUNT - 1);
const name = z.string().max(5000).describe('\\xNN stands for a byte, and \\\\ for a backslash');
/** Only stars make a long pattern slow to match. */
const keyPattern = name
  .refine((text) => text.length <= 256 || !text.includes('*'), {
    error: 'expected at most 256 characters in a pattern with *',
  })
  .describe('A glob pattern, or the exact name of a key');
const oneKey = { db: database.default(0), key: name };

async function readyViewer({ server, caller }: Call): Promise<Viewer> {
  await untilReadable(server);
  return new Viewer(server, caller!.user);
}

function ownerOfKey({ server, input }: Call<KeyQuery>): string {
  const { map, self } = server.group.machine.slots;
  return map?.ownerOf(keySlot(parseName(input.key))) ?? self;
}

function noSuchKey(): HttpError {
  return new HttpError(404, 'there is no such key');
}

async function applyChange(call: Call<KeyQuery>, change: KeyChange['change']): Promise<object> {
  const { server, caller, input } = call;
  // Stale data could hide that the key belongs to a queue.
  await upToDate(server.group);
  const viewer = new Viewer(server, caller!.user);
  const existed = await askShard(viewer, ownerOfKey(call), 'change', { ...input, change });
  if (!existed) throw noSuchKey();
  return { success: true };
}

const prefixes = z.string().describe('Key prefixes, separated by spaces');

const ruleRoutes: readonly Route[] = [
  route(
    {
      method: 'GET',
      path: '/v1/keys/rules',
      permission: REPORT_PERMISSIONS.rules,
      summary: 'The key rules, and the keys that each one decides',
      input: z.object({
        usage: z
          .enum(['true', 'false'])
          .default('true')
          .describe('Scans the keys; otherwise all counts are 0'),
      }),
    },
    async (call) => clusterKeyRules(await readyViewer(call), call.input.usage === 'false'),
  ),
  route(
    {
      method: 'PUT',
      path: '/v1/keys/rules',
      permission: 'config|set',
      summary: 'Replaces the cache prefixes and the kept prefixes',
      input: z.object({ cache: prefixes, kept: prefixes }),
    },
    async ({ data, input: { cache, kept } }) => {
      await data.call('config', 'set', 'cache-prefixes', cache, 'kept-prefixes', kept);
      return { success: true };
    },
  ),
];

export const keyRoutes: readonly Route[] = [
  ...ruleRoutes,
  route(
    {
      method: 'GET',
      path: '/v1/keys',
      permission: 'scan',
      summary: 'Searches keys by pattern and type',
      input: z.object({
        db: database.default(0),
        pattern: keyPattern.default('*'),
        type: z.enum(KEY_TYPES).optional(),
        internal: z.enum(['show', 'hide']).default('show').describe("Helios's own keys"),
        limit: z.coerce.number().int().min(1).max(200).default(50),
        cursor: z
          .string()
          .regex(/^\d{1,10}\.[\w-]*$/)
          .optional()
          .describe('From the previous page'),
      }),
    },
    async (call) => searchKeys(await readyViewer(call), call.input, call.input.cursor),
  ),
  route(
    {
      method: 'GET',
      path: '/v1/keys/memory',
      permission: REPORT_PERMISSIONS.memory,
      summary: 'Memory by key prefix, and the largest keys',
      input: z.object({ db: database.optional(), prefix: name.default('') }),
    },
    async (call) =>
      clusterMemory(await readyViewer(call), { ...call.input, samples: DEFAULT_SAMPLES }),
  ),
  route(
    {
      method: 'GET',
      path: '/v1/keys/value',
      permission: 'scan',
      summary: "A key's type, size and TTL, and one page of its value",
      input: z.object({
        ...oneKey,
        cursor: z
          .string()
          .regex(/^\d{1,20}(?:-\d{1,20}){0,2}$/)
          .default('0')
          .describe('From the previous page'),
        element: z
          .string()
          .regex(/^\d{1,20}(?:-\d{1,20}){0,2}\.\d\.\d{1,10}$/)
          .optional()
          .describe('From a truncated element, to page through that element'),
      }),
    },
    async (call) => {
      const page = await askShard(await readyViewer(call), ownerOfKey(call), 'value', call.input);
      if (page !== null) return page;
      throw call.input.element
        ? new HttpError(404, 'the element has moved, changed or been deleted')
        : noSuchKey();
    },
  ),
  route(
    {
      method: 'POST',
      path: '/v1/keys/delete',
      permission: 'del',
      summary: 'Deletes a key, unless it is a queue or coordination key',
      input: z.object(oneKey),
      audit: ({ db, key }) => keyAction({ db, key, change: 'delete' }),
    },
    (call) => applyChange(call, 'delete'),
  ),
  route(
    {
      method: 'POST',
      path: '/v1/keys/expire',
      permission: 'expire',
      summary: 'Sets or removes the TTL of a key, unless it is a queue or coordination key',
      input: z.object({
        ...oneKey,
        ttl: z
          .int()
          .min(1)
          .max(999_999_999_999)
          .nullable()
          .describe('Seconds; null removes the TTL'),
      }),
      audit: ({ db, key, ttl }) => keyAction({ db, key, change: ttl ?? 'persist' }),
    },
    (call) => applyChange(call, call.input.ttl ?? 'persist'),
  ),
];
