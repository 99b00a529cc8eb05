// Parsing of common recipient file formats, and reloading when the file changes.

import { renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import {
  RecipientFile,
  readRecipientFile,
} from '../../../../src/mail/recipients/recipient-file.js';
import { readRecipients } from '../../../../src/mail/recipients/recipient-table.js';
import { type Clock, systemClock } from '../../../../src/platform/time/clock.js';
import { type LogLine, recordingLogger } from '../../../e2e/smtp/node.js';
import { temporaryDirectory } from '../../../harness/temporary-directory.js';

const directory = temporaryDirectory();
afterAll(() => rmSync(directory, { recursive: true }));

describe('a recipient list', () => {
  it.each([
    ['ann@example.org'],
    ['Ann@EXAMPLE.org OK'],
    ['ann@example.org\tann@mailbox.example.org, bob@example.net'],
    ['  ann@example.org   # since May'],
    ['Ann Smith <ann@example.org>'],
    ['"ann@example.org","Smith, Ann"'],
    ['SMTP:ann@example.org'],
    ['bob@example.org, ann@example.org;'],
    ['"ann"@example.org OK'],
    ['Ann Smith,ann@example.org'],
    ['Smith;Ann;ann@example.org;512'],
    ['"Smith, Ann","ann@example.org","example.org"'],
    ['Ann Smith\tann@example.org\t550'],
    ['Room #5,ann@example.org'],
    ['ann@example.org\t512'],
    ['ann@example.org 550 MB'],
    ['ann@example.org\t500\tSales'],
    ['ann@example.org,example.org'],
    ['example.org,ann@example.org'],
    ['example.org\tann@example.org'],
    ['bob@example.org ann@example.org'],
    ['bob@example.org,Bob Lee,ann@example.org'],
    ['Bob <bob@example.org>; Ann <ann@example.org>'],
    ['"SMTP:bob@example.org;smtp:ann@example.org;SIP:eve@example.org"'],
    ['Ann   {SMTP:ann@example.org, smtp:a@example.org}'],
    ['| 7 | ann@example.org | example.org |'],
    ["'ann@example.org'"],
    ['mail: ann@example.org'],
    ['mailto:ann@example.org'],
    ['ann@example.org:{SHA}abc=:5000:5000::/home/ann'],
    ['ann@example.org # was eve@example.org'],
    [',,\rann@example.org\r;;'],
    ['team@example.org bob@example.org,\n  ann@example.org, joe@example.net'],
  ])('finds the recipient ann@example.org in the entry %j', (line) => {
    const { table, warnings } = readRecipients(`# people\n${line}\n`);
    expect(table.has('ann@example.org')).toBe(true);
    expect(table.has('ANN+news@Example.Org')).toBe(true);
    expect(table.has('eve@example.org')).toBe(false);
    expect(table.has('ann@example.net')).toBe(null);
    expect(warnings).toEqual([]);
  });

  it.each([['@example.org'], ['example.org OK'], ['@EXAMPLE.ORG\tx']])(
    'treats %j as a catch-all',
    (line) => {
      const { table } = readRecipients(
        `${line}\nold@example.org REJECT gone\nold2@example.org 550 no`,
      );
      expect(table.has('eve@example.org')).toBe(true);
      expect(table.has('old@example.org')).toBe(false);
      expect(table.has('old2@example.org')).toBe(false);
      expect(table.has('eve@below.example.org')).toBe(null);
    },
  );

  it('names the lines without a recipient', () => {
    const text =
      'ann@example.org\r\n\r\nbob\r\n# x\r\nann example.org\r\neve@example.org OK\r\n  more\r\n';
    const { table, warnings } = readRecipients(text);
    expect(warnings.map(({ line }) => line)).toEqual([3, 5]);
    expect(table.size).toBe(2);
  });

  it.each([
    'max,example.org',
    'max.lee,example.org',
    'max,@example.org',
    ',example.org,512',
    'max@example.org,@example.org',
    'max@example.org, joe@',
    'max@example.org 550',
    'max@example.org 512 Sales',
    '/^.*@example\\.org$/ OK',
  ])('warns about %j, and does not make it a catch-all', (line) => {
    const { table, warnings } = readRecipients(`ann@example.org\r${line}\r`);
    expect(warnings).toMatchObject([{ line: 2 }]);
    expect(table.has('eve@example.org')).toBe(false);
  });

  it.each([
    ['prvs=0123abcdef=ann', true],
    ['prvs=ann=0123abcdef', true],
    ['btv1==5a1b2c3d4e5==ann+shop', true],
    ['msprvs1=19abcDEF=ann', true],
    ['prvs=0123abcdef=eve', false],
    ['SRS0=a+B1=7Q=far.example=joe', null],
    ['SRS1=kf3x=hop.example==aB12=7Q=far.example=joe', null],
    ['srs0', false],
  ])('looks up the local part %s with BATV and SRS tags taken into account', (local, exists) => {
    expect(readRecipients('ann@example.org').table.has(`${local}@example.org`)).toBe(exists);
  });

  // With quadratic cost, any of these lines would run into the timeout of the test.
  it.each(['a@', '<', '"', ' ', 'a,', 'a:', '"\\'])('reads a long line of %j', (piece) => {
    const { warnings } = readRecipients(`<${piece.repeat(400_000)}; #`);
    expect(warnings).toMatchObject([{ line: 1 }]);
  });

  it('matches non-ASCII names in any equivalent spelling', () => {
    const { table } = readRecipients('jos\u00e9@b\u00fccher.example\nmax@xn--bcher-kva.example\n');
    expect(table.has('JOSE\u0301@xn--bcher-kva.example')).toBe(true);
    expect(table.has('max@B\u00dcCHER.example')).toBe(true);
  });
});

describe('a recipient file', () => {
  let now = 0;
  const clock: Clock = {
    ...systemClock,
    monotonic: () => now,
    every: () => ({ cancel: () => undefined }),
  };

  const open = (name: string, contents: string | Buffer) => {
    const path = join(directory, name);
    writeFileSync(path, contents);
    const log: LogLine[] = [];
    const file = new RecipientFile(path, readRecipientFile(path), clock, recordingLogger(log));
    return { path, file, log };
  };
  const many = Array.from({ length: 30 }, (_, at) => `user${at}@example.org\n`);

  it('is reloaded once it has changed and is no longer being written', () => {
    const { path, file } = open('changes', Buffer.from('\ufeffann@example.org\r\n', 'utf16le'));
    expect(file.has('ann@example.org')).toBe(true);
    writeFileSync(path, 'bob@example.org\n');
    file.look();
    expect(file.has('ann@example.org')).toBe(true);
    file.look();
    expect(file.has('ann@example.org')).toBe(false);
    expect(file.has('bob@example.org')).toBe(true);
  });

  it('keeps its previous contents in effect while missing, empty or truncated', () => {
    const { path, file, log } = open('half', 'ann@example.org\n');
    rmSync(path);
    for (let look = 0; look < 3; look += 1) file.look();
    expect(file.has('ann@example.org')).toBe(true);
    writeFileSync(path, '');
    for (let look = 0; look < 3; look += 1) file.look();
    expect(file.has('ann@example.org')).toBe(true);
    expect(log.map(({ reason }) => String(reason))).toEqual([
      expect.stringContaining('ENOENT'),
      expect.stringContaining('has no address'),
    ]);
    expect(file.problem).toContain('has no address');
    writeFileSync(path, 'bob@example.org\nan');
    for (let look = 0; look < 5; look += 1) file.look();
    expect(file.has('ann@example.org')).toBe(true);
    writeFileSync(`${path}.new`, 'bob@example.org\nann@example.org\n');
    renameSync(`${path}.new`, path);
    for (let look = 0; look < 2; look += 1) file.look();
    expect([file.has('ann@example.org'), file.has('bob@example.org')]).toEqual([true, true]);
    expect(file.problem).toBe('');
  });

  it('without a final newline is loaded once it stops changing', () => {
    const { path, file } = open('unended', 'ann@example.org');
    writeFileSync(path, 'bob@example.org');
    for (let look = 0; look < 11; look += 1) file.look();
    expect(file.has('bob@example.org')).toBe(true);
  });

  it('that loses most addresses does not make their mail bounce', () => {
    const { path, file } = open('lost', many.join(''));
    writeFileSync(path, many.slice(0, 5).join(''));
    for (let look = 0; look < 2; look += 1) file.look();
    expect([file.has('user4@example.org'), file.has('user5@example.org')]).toEqual([
      true,
      'unsure',
    ]);
    expect(file.has('eve@example.org')).toBe(false);
    writeFileSync(path, many.slice(0, 6).join(''));
    for (let look = 0; look < 2; look += 1) file.look();
    expect([file.has('user5@example.org'), file.has('user6@example.org')]).toEqual([
      true,
      'unsure',
    ]);
    now += 3_600_000;
    expect(file.has('user6@example.org')).toBe(false);
  });
});
