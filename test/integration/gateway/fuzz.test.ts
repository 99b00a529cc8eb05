// Fuzzes all routes with requests generated from their schemas and from earlier responses.

import { afterAll, beforeAll, expect, it } from 'vitest';
import { z } from 'zod';
import type { Route } from '../../../src/gateway/route.js';
import { silentLogger } from '../../../src/observe/logger.js';
import { systemEntropy } from '../../../src/platform/crypto/entropy.js';
import { tcp } from '../../../src/platform/network/net.js';
import { systemPskTls } from '../../../src/store/platform/connections/psk-tls.js';
import { Shards } from '../../../src/store/server/sharding/shards.js';
import { SCALE } from '../../harness/scale.js';
import { RandomSource } from '../fuzz/fuzzing.js';
import { ALL_ROUTES, startGateway, type TestGateway } from './test-gateway.js';

const random = new RandomSource('HTTP API');

let gateway: TestGateway;
beforeAll(async () => {
  gateway = await startGateway();
  new Shards({
    server: gateway.server,
    net: tcp,
    tls: false,
    pskTls: systemPskTls,
    entropy: systemEntropy,
    logger: silentLogger,
    loadKey: () => Promise.reject(new Error('an unsharded node needs no key')),
  });
});
afterAll(() => gateway.close());

const EDGE_VALUES: readonly unknown[] = [
  null,
  true,
  '',
  ' ',
  '\0',
  'a b',
  '\ud800',
  '__proto__',
  'constructor',
  '../..',
  'é\r\nx: y',
  0,
  -1,
  1.5,
  2 ** 53,
  1e308,
  '9'.repeat(400),
  'x'.repeat(70_000),
  [],
  [[]],
  {},
  { a: [1] },
];

/** Strings from earlier responses, such as job and lease IDs. */
const knownStrings = ['a', 'b', 'node-1', '127.0.0.1:7001', 'aGk=', '1-1'];
const KNOWN_STRINGS_MAX = 60;

function remember(value: unknown): void {
  if (typeof value === 'object' && value !== null) Object.values(value).forEach(remember);
  if (typeof value !== 'string' || value.length > 60) return;
  if (knownStrings.length < KNOWN_STRINGS_MAX) knownStrings.push(value);
  else knownStrings[random.below(KNOWN_STRINGS_MAX)] = value;
}

const chance = (percent: number): boolean => random.below(100) < percent;

interface Schema {
  readonly type?: string;
  readonly enum?: readonly unknown[];
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly items?: Schema;
}

function valueFor(schema: Schema, oddPercent: number): unknown {
  if (chance(oddPercent)) return random.pick(EDGE_VALUES);
  if (schema.enum !== undefined) return random.pick(schema.enum);
  if (schema.type === 'integer' || schema.type === 'number') return random.below(100);
  if (schema.type === 'boolean') return chance(50);
  if (schema.type === 'array') return [valueFor(schema.items ?? {}, oddPercent)];
  if (schema.type === 'object') return objectFor(schema, oddPercent);
  return random.pick(knownStrings);
}

function objectFor({ properties = {} }: Schema, oddPercent: number): Record<string, unknown> {
  const fields = Object.entries(properties).filter(() => chance(90));
  return Object.fromEntries(fields.map(([name, schema]) => [name, valueFor(schema, oddPercent)]));
}

function requestTo(route: Route): { url: string; body: string | null } {
  const schema = z.toJSONSchema(route.input, { io: 'input', unrepresentable: 'any' }) as Schema;
  const input = objectFor(schema, random.pick([0, 10, 50]));
  const path = route.path.replace(/\{(\w+)\}/g, (_, name) => {
    return encodeURIComponent(String(input[name] ?? '').replace(/[\ud800-\udfff]/g, '?'));
  });
  if (route.method === 'GET') {
    const query = new URLSearchParams();
    for (const [name, value] of Object.entries(input)) query.set(name, String(value));
    return { url: `${path}?${query}`, body: null };
  }
  const text = JSON.stringify(input);
  return { url: path, body: chance(10) ? text.slice(0, random.below(text.length + 1)) : text };
}

const AUTHORIZATION = ['Bearer', 'Bearer a.b.c', 'Basic', 'Basic Og==', 'Basic ////', 'x y z'];

it('never responds to a random request with a 5xx status', async () => {
  const statuses = new Set<number>();
  for (let i = 0; i < 200 * SCALE; i++) {
    const route = random.pick(ALL_ROUTES);
    const { url, body } = requestTo(route);
    const headers = chance(5) ? { authorization: random.pick(AUTHORIZATION) } : {};
    const controller = new AbortController();
    const { method } = route;
    const { signal } = controller;
    const answer = await fetch(gateway.url + url, { method, body, headers, signal });
    const { status } = answer;
    if (answer.headers.get('content-type') === 'application/json') remember(await answer.json());
    controller.abort();
    statuses.add(status);
    expect(status, `${method} ${url} ${body}`.slice(0, 500)).toBeLessThan(500);
  }
  expect([...statuses]).toEqual(expect.arrayContaining([200, 400]));
});
