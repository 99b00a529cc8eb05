// Passwords in flags and files are either accepted verbatim or rejected with a reason. No message
// leaks any part of them.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { ConfigError } from '../../../src/config/problem.js';
import { infoText } from '../../../src/config/show.js';
import { secretArguments } from '../../../src/config/sources.js';
import { ATLASD } from '../../../src/store/settings/atlas-settings.js';
import { type Config, loadConfig } from '../../../src/store/settings/load.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';

/** A password fragment that must not appear in any message. */
const SECRET_FRAGMENT = 'Zk3vQx9';

function load(argv: readonly string[]): { config: Config | null; output: string } {
  try {
    const command = loadConfig({ argv: [...argv, '-check-config'], env: {} });
    if (command.do !== 'check') throw new Error(command.do);
    const output = [infoText(ATLASD, command), ...command.config.notes].join('\n');
    return { config: command.config, output };
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    return { config: null, output: error.message };
  }
}

function fileWith(content: string | Buffer): string {
  const file = join(temporaryDirectory(), 'file');
  writeFileSync(file, content);
  return file;
}

const loadYamlLine = (line: string) => load([`-config=${fileWith(`atlas:\n  ${line}\n`)}`]);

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
  const { config, output } = loadYamlLine(`requirepass: ${typed}`);
  expect(config?.requirepass).toBe(typed.replace(/^(["'])(.*)\1$/, '$2'));
  expect(output).toContain('requirepass: "(redacted)"');
});

it.each([
  [`!${SECRET_FRAGMENT}`, /begins with !.* single quotes/],
  [`!!${SECRET_FRAGMENT} x`, /begins with !.* single quotes/],
  [`! ${SECRET_FRAGMENT}`, /begins with !.* single quotes/],
  [`&${SECRET_FRAGMENT}`, /begins with &.* single quotes/],
  [`&a ${SECRET_FRAGMENT}`, /begins with &.* single quotes/],
  [`*${SECRET_FRAGMENT}`, /begins with \*.* single quotes/],
  [`|${SECRET_FRAGMENT}`, /begins with \| or >.* single quotes/],
  [`>${SECRET_FRAGMENT}`, /begins with \| or >.* single quotes/],
  [`%${SECRET_FRAGMENT}`, /single quotes/],
  [`@${SECRET_FRAGMENT}`, /single quotes/],
  [`\`${SECRET_FRAGMENT}`, /single quotes/],
  [`"a\\${SECRET_FRAGMENT}"`, /backslash.* single quotes/],
  [`"a" ${SECRET_FRAGMENT}`, /single quotes/],
  [`“${SECRET_FRAGMENT}”`, /typographic quote.* single quotes/],
  [`[${SECRET_FRAGMENT}]`, /is a list/],
  [`{${SECRET_FRAGMENT}}`, /is a list or map/],
  [`#${SECRET_FRAGMENT}`, /has no value/],
  ['~', /has no value/],
])('%s in a YAML file is refused with the reason', (typed, reason) => {
  const { config, output } = loadYamlLine(`requirepass: ${typed}`);
  expect(config).toBeNull();
  expect(output).toMatch(reason);
  expect(output).not.toContain(SECRET_FRAGMENT);
});

it('warns when a YAML comment may have truncated a password', () => {
  const { config, output } = loadYamlLine(`requirepass: a #${SECRET_FRAGMENT}`);
  expect(config?.requirepass).toBe('a');
  expect(output).toMatch(/requirepass: ends before #.* single quotes/);
  expect(output).not.toContain(SECRET_FRAGMENT);
  expect(loadYamlLine('requirepass: a # of all nodes').config?.notes).toEqual([]);
});

it('rejects a missing space after the colon without leaking the password', () => {
  for (const line of [`requirepass:${SECRET_FRAGMENT}`, `{requirepass:${SECRET_FRAGMENT}}`]) {
    const { config, output } = loadYamlLine(line);
    expect(config).toBeNull();
    expect(output).not.toContain(SECRET_FRAGMENT);
  }
});

it('does not redact an empty password', () => {
  expect(loadYamlLine("requirepass: ''").output).toContain('requirepass: "" #');
});

it('resolves YAML aliases and applies no type coercion to passwords', () => {
  const { config } = loadYamlLine('requirepass: &p 0123\n  cluster_secret: *p');
  expect([config?.requirepass, config?.clusterSecret]).toEqual(['0123', ['0123']]);
  expect(loadYamlLine('requirepass: !!str 0123').config?.requirepass).toBe('0123');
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
  const { config, output } = load([`-requirepass-file=${fileWith(content)}`]);
  if (reason === '') expect(config?.requirepass).toBe(SECRET);
  else expect(output).toMatch(`${reason}`);
  expect(output).not.toContain('rich');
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
  const one = load(['--requirepass', `-${SECRET_FRAGMENT}`, '--port', '7']).config;
  expect([one?.requirepass, one?.listen.port]).toEqual([`-${SECRET_FRAGMENT}`, 7]);
  for (const words of [
    ['a', SECRET_FRAGMENT],
    ['a', `-${SECRET_FRAGMENT}`],
    [`--${SECRET_FRAGMENT}`, 'b', SECRET_FRAGMENT],
  ]) {
    const { config, output } = load(['--requirepass', ...words, '--port', '7']);
    expect(config).toBeNull();
    expect(output).toMatch(/^-requirepass: is followed by a word that is not an option; /);
  }
});

it('hides a backup URL with credentials from the process list', () => {
  const hidden = (to: string) =>
    secretArguments(ATLASD.rows, load([`-backup-to=${to}`]).config!.origins);
  expect(hidden(`s3://admin:${SECRET_FRAGMENT}@bucket`).join()).toContain(SECRET_FRAGMENT);
  expect(hidden('s3://bucket')).toEqual([]);
});
