// JSON handling: exact payloads and character encodings.

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { elementsOf, fieldOf } from '../../../src/service/json-source.js';
import { Rng } from '../../../src/store/base/rng.js';
import { startGateway, type TestGateway } from './test-gateway.js';

let gateway: TestGateway;
beforeAll(async () => {
  gateway = await startGateway();
});
afterAll(() => gateway.close());

async function send(
  path: string,
  body: string | Buffer,
  type = 'application/json',
  method = 'POST',
): Promise<{ status: number; text: string }> {
  const headers = { 'content-type': type };
  const response = await fetch(gateway.url + path, {
    method,
    headers,
    body: new Uint8Array(Buffer.from(body)),
  });
  return { status: response.status, text: await response.text() };
}

const read = async (path: string): Promise<string> => (await fetch(gateway.url + path)).text();

describe('a payload', () => {
  const NESTED = `${'['.repeat(30_000)}${']'.repeat(30_000)}`;
  const PAYLOADS = [
    '12345678901234567890',
    '1e400',
    '-0',
    '1.10',
    'null',
    '"\\ud800 \\u00e9"',
    '"é\u2028"',
    '{"b": 1, "a": 2, "1": 3, "a": 4}',
    '{"payload":[1 , "]}"],"headers":{"x":"\\""}}',
    '[{"__proto__":{"headers":{}}}]',
    '"\\\\"',
    '"\\\\\\""',
    NESTED,
  ];

  it.each(PAYLOADS)('%.40s reaches workers and lists as it was sent', async (payload) => {
    const at = '/v1/queues/exact';
    const job = `{"priority":1,"payl\\u006fad": ${payload} ,"headers":{"headers":",{\\"headers\\":{"}}`;
    expect((await send(`${at}/enqueue`, job)).status).toBe(200);
    const batch = `{"jobs":[{"payload":1}, ${job} ]}`;
    expect((await send(`${at}/enqueue_batch`, batch)).status).toBe(200);
    expect(await read(`${at}/jobs`)).toContain(`"payload":${payload}}`);
    const { text } = await send(`${at}/lease`, '{"max_jobs":3}');
    expect(text.split(`"payload":${payload}}`)).toHaveLength(3);
    const leased = JSON.parse(text).jobs as { id: string; lease_id: string; headers?: object }[];
    expect(leased[1]!.headers).toEqual({ headers: ',{"headers":{' });
    const { id, lease_id } = leased[1]!;
    const failure = JSON.stringify({ job_id: id, lease_id, delay_ms: 0 });
    for (let tries = 0; tries < 3; tries++) await send('/v1/nack', failure);
    expect(await read(`${at}/jobs/${id}`)).toContain(`"payload":${payload}}`);
    for (const each of leased)
      await fetch(`${gateway.url}${at}/jobs/${each.id}`, { method: 'DELETE' });
  });

  it('is minified to fit the size limit, without changing its numbers', async () => {
    const escaped = `[${' '.repeat(200_000)}"${'\\u00e9'.repeat(40_000)}", 12345678901234567890]`;
    expect((await send('/v1/queues/large/enqueue', `{"payload":${escaped}}`)).status).toBe(200);
    const { text } = await send('/v1/queues/large/lease', '{}');
    expect(text).toContain(`["${'é'.repeat(40_000)}",12345678901234567890]`);
  });
});

it('fieldOf and elementsOf agree with JSON.parse', () => {
  const rng = new Rng(7);
  const pick = <T>(all: readonly T[]): T => all[rng.below(all.length)]!;
  const space = (): string => pick(['', '', ' ', '\n\t ']);
  const randomJson = (depth: number): string => {
    const kind = depth === 0 ? 0 : rng.below(3);
    if (kind === 0) return pick(['1', '-1.5e3', 'null', '""', '"a,]}"', '"\\""', '"\\\\"', '"[{"']);
    const items = Array.from({ length: rng.below(4) }, () => {
      const value = space() + randomJson(depth - 1) + space();
      return kind === 1
        ? value
        : `${space()}${pick(['"a"', '"\\u0061"', '"b,"'])}${space()}:${value}`;
    });
    return kind === 1 ? `[${items.join()}${space()}]` : `{${items.join()}${space()}}`;
  };
  for (let i = 0; i < 2000; i++) {
    const text = `{${space()}"x":${randomJson(3)}${space()},"a":[${space()}${randomJson(3)},${randomJson(2)}${space()}]}`;
    const value = JSON.parse(text) as { x: unknown; a: unknown[] };
    expect(JSON.parse(fieldOf(text, 'x')!)).toEqual(value.x);
    expect(elementsOf(fieldOf(text, 'a')!).map((each) => JSON.parse(each))).toEqual(value.a);
    expect(fieldOf(text, 'b')).toBeUndefined();
  }
  expect(elementsOf(' [ ] ')).toEqual([]);
});

describe('a body', () => {
  const TEXT = '{"value":"Zoë €"}';
  const utf16be = (text: string): Buffer => Buffer.from(text, 'utf16le').swap16();
  it.each([
    ['UTF-8 with a byte order mark', Buffer.from(`\ufeff${TEXT}`), 'application/json'],
    ['UTF-16 with a byte order mark', Buffer.from(`\ufeff${TEXT}`, 'utf16le'), 'application/json'],
    [
      'big-endian UTF-16 with a byte order mark',
      utf16be(`\ufeff${TEXT}`),
      'text/plain; charset=utf-16',
    ],
    ['UTF-16 declared in Content-Type', Buffer.from(TEXT, 'utf16le'), 'a/b;charset=UTF-16LE'],
    [
      'Windows-1252 declared in Content-Type',
      Buffer.from(TEXT.replace('€', '\x80'), 'latin1'),
      'application/json; charset="Windows-1252"',
    ],
  ])('is decoded from %s', async (_name, body, type) => {
    expect((await send('/api/v1/kv/zoe', body, type, 'PUT')).status).toBe(200);
    expect(JSON.parse(await read('/api/v1/kv/zoe'))).toEqual({ key: 'zoe', value: 'Zoë €' });
  });

  it.each([
    [Buffer.from(TEXT, 'latin1'), 'application/json', 400, 'is not UTF-8 text'],
    [Buffer.from(TEXT, 'latin1'), 'application/json', 400, '; charset=iso-8859-1'],
    [Buffer.from(TEXT, 'utf16le'), 'application/json', 400, '; charset=utf-16le'],
    [Buffer.from(TEXT), 'application/json; charset=klingon', 415, 'klingon is not supported'],
    [
      Buffer.from('{"value":"\\ud83d"}'),
      'application/json',
      400,
      'value: contains an unpaired surrogate',
    ],
  ])('is refused if decoding would lose data: %s %s', async (body, type, status, message) => {
    const answer = await send('/api/v1/kv/zoe', body, type, 'PUT');
    expect([answer.status, answer.text]).toEqual([status, expect.stringContaining(message)]);
  });
});

describe('a payload that consists of escapes', () => {
  it.each(['\\n', '\\"', '\\\\'])('is refused as too large with 8 MB of %s', async (escaped) => {
    const body = `{"jobs":[{"payload":"${escaped.repeat(4_000_000)}"}]}`;
    const { status, text } = await send('/v1/queues/escapes/enqueue_batch', body);
    expect([status, text]).toEqual([400, expect.stringContaining('the limit is 262144')]);
  });

  it('keeps its strings when it is minified to fit', async () => {
    const strings = ['', '\\', ' \\" ', '\\\\ "', ' a '];
    const payload = `[${' '.repeat(300_000)}${JSON.stringify(strings, null, 1).slice(1)}`;
    await send('/v1/queues/minified/enqueue', `{"payload":${payload}}`);
    expect(await read('/v1/queues/minified/jobs')).toContain(JSON.stringify(strings));
  });
});

describe('the limit on JSON values', () => {
  const BATCH = '/v1/queues/values/enqueue_batch';
  const list = (item: string, count: number): string => `[${Array(count).fill(item).join()}]`;
  const nested = (depth: number): string => '['.repeat(depth) + ']'.repeat(depth);
  const batchOf = (payload: string, count = 1): string =>
    `{"jobs":${list(`{"payload":${payload}}`, count)}}`;

  it.each([
    ['a deep payload', BATCH, batchOf(nested(1_000_000))],
    ['a wide payload', BATCH, batchOf(list('{}', 1_000_000))],
    ['a list of jobs', BATCH, batchOf('[]', 200_000)],
    ['brackets that never close', BATCH, `{"jobs":${'['.repeat(1_000_000)}"`],
    ['a single job', '/v1/queues/values/enqueue', `{"payload":${nested(200_000)}}`],
    ['a list of leases', '/v1/ack_batch', `{"leases":${list('0', 1_000_000)}}`],
    ['an unknown field', '/api/v1/kv/a', `{"payload":${nested(400_000)}}`],
  ])('refuses %s', async (_, path, body) => {
    const { status, text } = await send(path, body);
    expect([status, text]).toEqual([413, expect.stringContaining('too many JSON values')]);
  });

  it('admits a batch of the densest payloads that a job can have', async () => {
    const payload = list('0', 131_000);
    expect((await send(BATCH, batchOf(payload, 4))).status).toBe(200);
    const { text } = await send('/v1/queues/values/lease', '{"max_jobs":9}');
    expect(text.split(`"payload":${payload}}`)).toHaveLength(5);
  });

  it('does not count punctuation in strings', async () => {
    const value = '"[{,'.repeat(150_000);
    expect((await send('/api/v1/kv/text', JSON.stringify({ value }))).status).toBe(200);
  });

  it.each([
    ['in a payload', '{"payload":[1}}'],
    ['after a payload', '{"payload":[1] 2}'],
    ['in a string that never ends', '{"payload":["'],
  ])('refuses a large batch with a syntax error %s', async (_, last) => {
    const jobs = `{"payload":${list('0', 100_000)}},`.repeat(2) + last;
    const { status, text } = await send('/v1/queues/broken/enqueue_batch', `{"jobs":[${jobs}]}`);
    expect([status, text]).toEqual([400, expect.stringContaining('is not JSON')]);
  });

  it('names only the first of many invalid fields', async () => {
    const { text } = await send(BATCH, `{"jobs":${list('{}', 1000)}}`);
    expect(text).toMatch(/jobs\.19\.payload: is missing; and 980 more/);
  });
});
