// Alias files as people write them, and their expansion.

import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { readFiles } from '../../../../src/mail/settings/key-files.js';
import { mailConfigOf } from '../../../harness/settings.js';
import { temporaryDirectory } from '../../../harness/temporary-directory.js';

function load(text: string | Buffer) {
  const directory = temporaryDirectory();
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const file = join(directory, 'aliases');
  writeFileSync(file, text);
  const smtp = 'smtp: { hostname: mx.test, relay_domains: [corp.test] }';
  return readFiles(mailConfigOf(`${smtp}\nrewrite: { alias_files: ["hash:${file}"] }`)).aliases;
}

const TABLE = [
  '\ufeff# aliases',
  'Postmaster:\troot',
  'root : "Smith, Ann" <ann@a.test>,',
  '   bob@b.test (Bob)  # on call',
  'root: ignored@a.test',
  'carl: \\carl, "archive@a.test"',
  'team@corp.test  root,ann@a.test team@corp.test',
  '@old.test @corp.test',
  '@all.test inbox@all.test',
  'jo@xn--bcher-kva.test jo@a.test',
].join('\r\n');

it.each([
  ['POSTMASTER', ['ann@a.test', 'bob@b.test']],
  ['root+cron@mx.test', ['ann@a.test', 'bob@b.test']],
  ['root@corp.test', null],
  ['carl@localhost', ['carl@corp.test', 'archive@a.test']],
  ['team@old.test', ['ann@a.test', 'bob@b.test', 'team@corp.test']],
  ['Dora@old.test', ['Dora@corp.test']],
  ['any@all.test', ['inbox@all.test']],
  ['jo@bücher.test', ['jo@a.test']],
])('expands %s to %j', (address, targets) => {
  expect(load(TABLE).targetsOf(address)).toEqual(targets);
});

const numbered = (count: number, line: (n: number) => string): string =>
  Array.from({ length: count }, (_, n) => line(n)).join('\n');

it.each([
  ['a pipe', 'a: b, "|/usr/bin/ticket new"', /line 2: "a" has a pipe/],
  ['a file', 'a: /dev/null', /line 2: "a" has a file/],
  ['an included file', 'a: :include:/etc/list', /line 2: "a" has a file/],
  ['a regexp', '/.*/ qa@a.test', /line 2: .*rewrite\.redirect_to/],
  ['a missing target', 'a:', /line 2: "a" has no target/],
  ['a name without brackets', 'a: Ann Smith ann@a.test', /line 2: .*commas/],
  ['an indented table', '  a@a.test b@b.test\n  c@a.test d@b.test', /line 2: is indented/],
  ['a loop', 'a: b\nb: c@a.test, a', /line 2: alias loop: a -> b -> a/],
  ['a loop of domains', '@a.test @b.test\n@b.test @a.test', /line 2: alias loop/],
  ['a long list', `a:${numbered(1_001, (n) => ` u${n}@a.test,`)}`, /line 2: a has over 1000/],
  ['a long chain', numbered(200, (n) => `a${n}: a${n + 1}`), /line 102: .*nested/],
])('refuses %s, and names the line', (_, text, problem) => {
  expect(() => load(`# first\n${text}`)).toThrow(problem);
});

it('reads UTF-8 beside a Latin-1 comment, and refuses a Latin-1 address', () => {
  const comment = Buffer.from('# Jürgen\n', 'latin1');
  const entry = 'jo: jo@bücher.test';
  const mixed = Buffer.concat([comment, Buffer.from(entry)]);
  expect(load(mixed).targetsOf('jo')).toEqual(['jo@bücher.test']);
  expect(() => load(Buffer.from(entry, 'latin1'))).toThrow(/line 1: .* is not UTF-8/);
});

it('visits each of many overlapping lists once', () => {
  const text = numbered(60, (n) => `a${n}: a${n + 1}, a${n + 2}`);
  expect(load(text).targetsOf('a0')).toEqual(['a60@corp.test', 'a61@corp.test']);
});
