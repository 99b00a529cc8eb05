// Commands are read back from a payload as they were written.

import { expect, it } from 'vitest';
import { Rng } from '../../../../src/store/base/rng.js';
import { CommandReader, encodeCommand, hasArgumentOf } from '../../../../src/store/resp/request.js';

it('distinguishes consecutive commands whose prefixes differ in one byte', () => {
  const rng = new Rng(1);
  const sha = () => 'b'.padStart(1 + rng.below(40), 'a').padEnd(40, 'a');
  const word = () => [sha(), 'a'.repeat(40), 'a'.repeat(40), '', '\r\n'][rng.below(5)]!;
  const commands = Array.from({ length: 3000 }, () => [
    ['EVALSHA', 'EVALSHA', 'EVALSHa', 'SET'][rng.below(4)]!,
    ...Array.from({ length: rng.below(3) }, word),
  ]);
  commands.push(['EVALSHA', sha()], ['X']);
  const payload = Buffer.concat([Buffer.from('-'), ...commands.map(encodeCommand)]).subarray(1);
  const reader = new CommandReader(payload);
  expect(commands.map(() => reader.next())).toEqual(commands);
  expect(reader.at).toBe(payload.length);
});

it('finds a large argument, and mistakes no content or count for its length', () => {
  const has = (...commands: string[][]) =>
    hasArgumentOf(Buffer.concat(commands.map(encodeCommand)), 100);
  const small = ['SET', '', '\r\n$500\r\n'.padEnd(99)];
  expect(has(small, small, ['SET', 'k', 'v'.repeat(100)])).toBe(true);
  expect(has(['SET', 'k', 'v'.repeat(100)], small)).toBe(true);
  expect(has(small, small, small)).toBe(false);
  expect(has(Array(200).fill('a'))).toBe(false);
  expect(has()).toBe(false);
});
