// Detecting the end of a header and editing it, for arbitrary chunk boundaries.

import { describe, expect, it } from 'vitest';
import {
  HeaderEditor,
  type HeaderFacts,
  type SplitChunk,
} from '../../../../src/mail/message/header-editor.js';

interface Edited {
  readonly header: string;
  readonly text: string;
  readonly facts: HeaderFacts;
}

function edit(message: string, chunkBytes: number, removed: string[] = []): Edited {
  let facts: HeaderFacts | null = null;
  const editor = new HeaderEditor({
    removed: new Set(removed),
    added(found) {
      facts = found;
      return 'X-Added: 1\r\n';
    },
  });
  const bytes = Buffer.from(message, 'latin1');
  const pieces: SplitChunk[] = [];
  for (let at = 0; at < bytes.length; at += chunkBytes) {
    pieces.push(editor.add(bytes.subarray(at, at + chunkBytes)));
  }
  pieces.push(editor.end());
  const all = (part: 'header' | 'text'): string =>
    Buffer.concat(pieces.map((one) => one[part])).toString('latin1');
  return { header: all('header'), text: all('text'), facts: facts! };
}

const END = 'X-Added: 1\r\n\r\n';
const MBOX = 'From scan@office.test Thu Jan  1 10:00:00 2026\r\n';

describe.each([1, 2, 7, 1_000_000])('a message in chunks of %d', (chunkBytes) => {
  it.each([
    ['a header', 'A: 1\r\n b\r\nC: 2\r\n', '\r\n', 'text\r\n\r\nmore\r\n'],
    ['a header only', 'A: 1\r\n', '', ''],
    ['a header and an empty text', 'A: 1\r\n', '\r\n', ''],
    ['a text without a header', '', '', 'UPS on battery\r\nLoad: 41 %\r\n\r\nSite: 3\r\n'],
    ['an indented text', '', '', '  indented text\r\n\r\nmore\r\n'],
    ['a text after an empty line', '', '\r\n', 'a: b\r\n'],
    ['a text that follows the header at once', 'A: 1\r\n', '', 'Hello Ann,\r\n\r\ntext\r\n'],
    ['a text that begins like an mbox file', '', '', 'From today on:\r\n\r\nclosed\r\n'],
    ['nothing', '', '', ''],
  ])('is split into header and body without loss: %s', (_what, header, separator, text) => {
    const edited = edit(header + separator + text, chunkBytes);
    expect([edited.header, edited.text]).toEqual([header + END, text]);
  });

  it('has a leading mbox From line removed', () => {
    const edited = edit(`${MBOX}A: 1\r\n\r\n${MBOX}`, chunkBytes);
    expect([edited.header, edited.text]).toEqual([`A: 1\r\n${END}`, MBOX]);
  });

  it('has the selected fields removed, including continuation lines', () => {
    const bcc = `Bcc: a@x.test,\r\n\tb@x.test,\r\n ${'c'.repeat(3_000)}\r\n`;
    const message = `${bcc}A: 1\r\nBCC : d@x.test\r\nB: 2\r\n${bcc}\r\n${bcc}`;
    const edited = edit(message, chunkBytes, ['bcc']);
    expect([edited.header, edited.text]).toEqual([`A: 1\r\nB: 2\r\n${END}`, bcc]);
  });

  it('has its header fields reported', () => {
    const from = 'From: J\xc3\xbcrgen\r\n <j@x.test>\r\n';
    const trace = 'Received: a\r\n b\r\nRECEIVED: c\r\n';
    const { facts } = edit(
      `${trace}${from}SENDER :\r\n s@x.test\r\nMessage-ID : <a>\r\n\r\nDate: no\r\n`,
      chunkBytes,
    );
    expect(facts).toEqual({
      names: new Set(['received', 'from', 'sender', 'message-id']),
      received: 2,
      from: [' Jürgen\r\n <j@x.test>\r\n'],
      agents: [{ name: 'SENDER', value: '\r\n s@x.test\r\n' }],
    });
  });
});

it.each([
  ['root (Cron Daemon)', 'root@a.test (Cron Daemon)'],
  ['www-data', 'www-data@a.test'],
  ['"(Cron <x> Daemon)" <root>', '"(Cron <x> Daemon)" <root@a.test>'],
  ['Cron Daemon\r\n <root>', 'Cron Daemon\r\n <root@a.test>'],
  ['Ann\r\n <ann@b.test>', null],
  ['Cron Daemon', null],
  ['nobody:;', null],
  [`root\r\n (${'x'.repeat(2_000)})\r\n <ann@b.test>`, null],
])('appends the default domain only to an unqualified From address (%#)', (given, completed) => {
  for (const size of [1, 10_000]) {
    for (const rest of ['', 'To: x\r\n']) {
      const editor = new HeaderEditor({
        removed: new Set(),
        added: () => '',
        authorDomain: 'a.test',
      });
      const bytes = Buffer.from(`From: ${given}\r\n${rest}`);
      let header = '';
      for (let at = 0; at < bytes.length; at += size) {
        header += editor.add(bytes.subarray(at, at + size)).header;
      }
      expect(header + editor.end().header).toBe(`From: ${completed ?? given}\r\n${rest}\r\n`);
    }
  }
});
