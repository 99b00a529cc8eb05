// Commands are read back from a payload as they were written.

import { expect, it } from 'vitest';
import { Rng } from '../../../../src/base/rng.js';
import { CommandReader, encodeCommand } from '../../../../src/store/resp/request.js';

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
