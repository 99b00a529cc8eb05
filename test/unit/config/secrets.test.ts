// Passwords in flags and files are either accepted verbatim or rejected with a reason. No message
// leaks any part of them.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { ConfigError } from '../../../src/config/problem.js';
import { infoText } from '../../../src/config/show.js';
import { ATLASD } from '../../../src/store/settings/atlas-settings.js';
import { type Config, loadConfig } from '../../../src/store/settings/load.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';

/** A password fragment that must not appear in any message. */
const CORE = 'Zk3vQx9';

function load(argv: readonly string[]): { config: Config | null; told: string } {
  try {
    const command = loadConfig({ argv: [...argv, '-check-config'], env: {} });
    if (command.do !== 'check') throw new Error(command.do);
    const told = [infoText(ATLASD, command), ...command.config.notes].join('\n');
    return { config: command.config, told };
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    return { config: null, told: error.message };
  }
}

function fileWith(content: string | Buffer): string {
  const file = join(temporaryDirectory(), 'file');
  writeFileSync(file, content);
  return file;
}

const inYaml = (line: string) => load([`-config=${fileWith(`atlas:\n  ${line}\n`)}`]);

it.each([
  '0123',
  '1_000',
  '1e999',
  '0x1F',
  '0o17',
  '.5',
  '+1',
  '12345678901234567890',
  '12:30:45',
  'true',
  'No',
  'on',
  '.inf',
  '2026-01-02',
  "it's",
  'a:b',
  'a#b',
  '$a{b}',
  'pass word',
  '=x',
  '"!a"',
  "'&a'",
])('accepts %s as a password in a YAML file', (typed) => {
  const { config, told } = inYaml(`requirepass: ${typed}`);
  expect(config?.requirepass).toBe(typed.replace(/^(["'])(.*)\1$/, '$2'));
  expect(told).toContain('requirepass: "(redacted)"');
});

it.each([
  [`!${CORE}`, /begins with !.* single quotes/],
  [`!!${CORE} x`, /begins with !.* single quotes/],
  [`! ${CORE}`, /begins with !.* single quotes/],
  [`&${CORE}`, /begins with &.* single quotes/],
  [`&a ${CORE}`, /begins with &.* single quotes/],
  [`*${CORE}`, /begins with \*.* single quotes/],
  [`|${CORE}`, /begins with \| or >.* single quotes/],
  [`>${CORE}`, /begins with \| or >.* single quotes/],
  [`%${CORE}`, /single quotes/],
  [`@${CORE}`, /single quotes/],
  [`\`${CORE}`, /single quotes/],
  [`"a\\${CORE}"`, /backslash.* single quotes/],
  [`"a" ${CORE}`, /single quotes/],
  [`“${CORE}”`, /typographic quote.* single quotes/],
  [`[${CORE}]`, /is a list/],
  [`{${CORE}}`, /is a list or map/],
  [`#${CORE}`, /has no value/],
  ['~', /has no value/],
])('%s in a YAML file is refused with the reason', (typed, reason) => {
  const { config, told } = inYaml(`requirepass: ${typed}`);
  expect(config).toBeNull();
  expect(told).toMatch(reason);
  expect(told).not.toContain(CORE);
});

it('warns when a YAML comment may have truncated a password', () => {
  const { config, told } = inYaml(`requirepass: a #${CORE}`);
  expect(config?.requirepass).toBe('a');
  expect(told).toMatch(/requirepass: ends before #.* single quotes/);
  expect(told).not.toContain(CORE);
  expect(inYaml('requirepass: a # of all nodes').config?.notes).toEqual([]);
});

it('rejects a missing space after the colon without leaking the password', () => {
  for (const line of [`requirepass:${CORE}`, `{requirepass:${CORE}}`]) {
    const { config, told } = inYaml(line);
    expect(config).toBeNull();
    expect(told).not.toContain(CORE);
  }
});

it('does not redact an empty password', () => {
  expect(inYaml("requirepass: ''").told).toContain('requirepass: "" #');
});

it('resolves YAML aliases and applies no type coercion to passwords', () => {
  const { config } = inYaml('requirepass: &p 0123\n  cluster_secret: *p');
  expect([config?.requirepass, config?.clusterSecret]).toEqual(['0123', ['0123']]);
  expect(inYaml('requirepass: !!str 0123').config?.requirepass).toBe('0123');
});

const utf16 = (text: string): Buffer => Buffer.from(`\ufeff${text}`, 'utf16le');
const SECRET = 'Zürich 1';

it.each([
  ['a byte order mark', Buffer.from(`\ufeff${SECRET}`), ''],
  ['UTF-16', utf16(`${SECRET}\r\n`), ''],
  ['UTF-16 of the other order', utf16(SECRET).swap16(), ''],
  ['empty lines at its end', `${SECRET}\n\r\n  `, ''],
  ['Windows-1252', Buffer.from(SECRET, 'latin1'), 'not UTF-8'],
  ['UTF-16 without a mark', Buffer.from(SECRET, 'utf16le'), 'UTF-16'],
  ['nothing but a mark', '\ufeff\n', 'is empty'],
])('reads a password file with %s, or explains why it cannot', (_, content, reason) => {
  const { config, told } = load([`-requirepass-file=${fileWith(content)}`]);
  if (reason === '') expect(config?.requirepass).toBe(SECRET);
  else expect(told).toMatch(`${reason}`);
  expect(told).not.toContain('rich');
});

it('warns about whitespace around the password in a file', () => {
  const { config } = load([`-requirepass-file=${fileWith('secret \r\n')}`]);
  expect(config?.requirepass).toBe('secret ');
  expect(config?.notes).toEqual([expect.stringMatching(/white space is part of the value/)]);
});

it('accepts a binary cluster secret, as earlier versions did', () => {
  const bytes = Buffer.from([0xc3, 0x28, 0xff, 0x41]);
  const { config } = load([`-cluster-secret-file=${fileWith(bytes)}`]);
  expect(config?.clusterSecret).toEqual([bytes.toString()]);
});

it('does not print stray arguments that may be part of a password', () => {
  const one = load(['--requirepass', `-${CORE}`, '--port', '7']).config;
  expect([one?.requirepass, one?.listen.port]).toEqual([`-${CORE}`, 7]);
  for (const words of [
    ['a', CORE],
    ['a', `-${CORE}`],
    [`--${CORE}`, 'b', CORE],
  ]) {
    const { config, told } = load(['--requirepass', ...words, '--port', '7']);
    expect(config).toBeNull();
    expect(told).toMatch(/^-requirepass: is followed by a word that is not an option; /);
  }
});
