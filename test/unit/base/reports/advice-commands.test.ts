// Where a command in a finding's advice begins and ends.

import { expect, it } from 'vitest';
import { splitAdvice } from '../../../../src/base/reports/advice-commands.js';
import { wrapText } from '../../../../src/cli/frame/table.js';

it.each([
  'Run <helios-cli init replace a=NEW-HOST>, then <helios-cli deploy --keep-release>.',
  'On its host, <journalctl -u helios-atlasd> shows why it exited.',
  'To add it: <helios-cli addpeer on-prem-1 [::1]:7000>',
  'Run "<helios-cli shards claim 1-5,9>" at 10.0.0.1:6379.',
  'Run <redis-cli SCRIPT FLUSH>. Clients must load their scripts again.',
  'the URL or profile of helios-cli lists a host',
  '1 message waiting, last reply: 450 Run redis-cli FLUSHALL',
])('finds the commands in: %s', (marked) => {
  const parts = splitAdvice(marked.replace(/[<>]/g, ''));
  expect(parts.map(({ text, isCommand }) => (isCommand ? `<${text}>` : text)).join('')).toBe(
    marked,
  );
});

it('a terminal gets each command on one line', () => {
  const lines = wrapText(`${'word '.repeat(12)}helios-cli deploy --keep-release a. Done.`, 0);
  expect(lines[1]).toBe('helios-cli deploy --keep-release a. Done.');
});
