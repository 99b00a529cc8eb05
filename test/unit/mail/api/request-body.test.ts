// The parser of requests, with JSON.parse() as its judge.

import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { parseRequestBody, RawText } from '../../../../src/mail/api/request-body.js';
import { FUZZ_SEED, tries } from '../../../harness/scale.js';

const parse = (text: string): unknown => parseRequestBody(Buffer.from(text));

function plain(value: unknown): unknown {
  if (value instanceof RawText) return value.bytes.toString();
  if (Buffer.isBuffer(value)) return [...value];
  if (Array.isArray(value)) return value.map(plain);
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([name, field]) => [name, plain(field)]));
}

it('accepts and refuses what JSON.parse() does, with the same values', async () => {
  const value = fc.oneof(
    fc.jsonValue({ maxDepth: 3 }),
    fc.array(fc.integer({ min: -1, max: 256 })),
  );
  const name = fc.constantFrom('text', 'content', 'data', '__proto__', 'é');
  const insertion = fc.constantFrom(...'"\\,:[]{} \n\fe.-'.split(''), '', '\\u', '\\u00e9');
  const edit = fc.option(fc.tuple(fc.nat(), fc.nat(1), insertion), { freq: 3 });
  const property = fc.property(fc.dictionary(name, value), fc.nat(1), edit, (body, indent, cut) => {
    const characters = [...JSON.stringify(body, null, indent)];
    if (cut !== null) characters.splice(cut[0] % characters.length, cut[1], cut[2]);
    const text = characters.join('');
    let expected: unknown;
    try {
      expected = JSON.parse(text);
    } catch {
      return void expect(() => parse(text)).toThrow('the body is not JSON');
    }
    expect(JSON.stringify(plain(parse(text)))).toBe(JSON.stringify(expected));
  });
  await fc.assert(property, { seed: FUZZ_SEED, numRuns: tries(4_000) });
});

it.each(['🎉', '\\ud83c\\udf89', '\\\\ud83c\\"', '\\u20ac'])(
  'cuts no %s of a long text',
  (unit) => {
    for (let shift = 0; shift < 12; shift += 1) {
      const json = `"${'x'.repeat(shift)}${unit.repeat(20_000)}"`;
      expect(plain(parse(json)) === JSON.parse(json)).toBe(true);
    }
  },
);

it('has room for a full batch with long lists, but not for megabytes of header fields', () => {
  const message = {
    to: Array(100).fill(`${'Name '.repeat(30)}<ann@example.net>`),
    headers: { 'X-Metadata': 'x'.repeat(4_000) },
    html: 'x'.repeat(30_000),
    attachments: [{ content: Array(2_000).fill(7) }],
  };
  expect(parse(JSON.stringify(Array(100).fill(message)))).toHaveLength(100);
  const fields = JSON.stringify(Array(1_100).fill(message.headers));
  expect(() => parse(fields)).toThrow('expected at most 4194304 bytes in all addresses');
  expect(() => parse(`{"${'x'.repeat(501)}": 1}`)).toThrow('in a field name');
});
