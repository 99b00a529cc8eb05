// Builds the kinds of row that most data sets have: a command, a request, or a run of helios-cli.

import { strict as assert } from 'node:assert';
import type { Row, Volume } from './row.js';
import type { Site } from './site.js';

/** The volume of a call that returns one page or one summary, whatever the size of the input. */
export const onePage = (): Volume => ({ items: 100 });

/** A number to compare with: the length of a list or text, or the reply itself. */
function amountOf(reply: unknown): unknown {
  return Array.isArray(reply) || Buffer.isBuffer(reply) ? reply.length : reply;
}

/** One command, whose words are separated by spaces. `expected` gives the `amountOf` its reply. */
export function command(line: string, expected: (size: number) => unknown): Row<unknown> {
  const [name, ...args] = line.split(' ');
  return {
    interface: 'RESP',
    feature: line,
    hasPeer: true,
    mayBlock: true,
    call: async ({ redis, size }) =>
      assert.equal(amountOf(await redis.call(name!, ...args)), expected(size)),
  };
}

/** Follows the cursor of a SCAN command, whose other arguments are `words`, to its end. */
export function scan(words: string, elementsPerItem = 1): Row<unknown> {
  const [name, ...key] = words.split(' ');
  return {
    interface: 'RESP',
    feature: `${name} to the end`,
    hasPeer: true,
    async call({ redis, size }) {
      let found = 0;
      let cursor = '0';
      do {
        const page = (await redis.call(name!, ...key, cursor, 'COUNT', 1000)) as [string, string[]];
        cursor = page[0];
        found += page[1].length;
      } while (cursor !== '0');
      assert.ok(found >= size * elementsPerItem, `found only ${found}`);
    },
  };
}

/** Text that an answer must match, which may depend on the size of the input. */
type Expected = RegExp | ((size: number) => RegExp);

function assertMatch(text: string, expected: Expected, { size }: Site): void {
  const pattern = typeof expected === 'function' ? expected(size) : expected;
  assert.ok(pattern.test(text), `expected ${pattern} in ${text.slice(0, 500)}`);
}

/** Matches the size of the input as helios-cli prints it, followed by `text`. */
export function countOf(text: string): Expected {
  return (size) => new RegExp(`\\b${size.toLocaleString('en').replaceAll(',', ',?')}${text}`);
}

/** A GET request whose JSON must match `expected`. */
export function get(
  kind: 'HTTP' | 'dashboard',
  path: string,
  expected: Expected,
  volume?: (size: number) => Volume,
): Row<unknown> {
  return {
    interface: kind,
    feature: `GET ${path}`,
    volume: volume ?? ((items) => ({ items })),
    call: async (site) => assertMatch(JSON.stringify(await site.http('GET', path)), expected, site),
  };
}

/** A run of helios-cli. In `line`, DIR stands for the site's directory. */
export function cli(
  line: string,
  expected: Expected,
  volume?: (size: number) => Volume,
): Row<unknown> {
  return {
    interface: 'CLI',
    feature: line,
    volume: volume ?? ((items) => ({ items })),
    async call(site) {
      const args = line.split(' ').map((word) => word.replace('DIR', site.directory));
      assertMatch(await site.cli(args), expected, site);
    },
  };
}

/** The numbers from 0 to `length`. */
export function numbersTo(length: number): number[] {
  return Array.from({ length }, (_, at) => at);
}
