// Sender rewriting tables, and their effect on the From field.

import { expect, it } from 'vitest';
import {
  parseRewriteTable,
  type RewriteRule,
  SenderRewriter,
} from '../../../src/mail/address/sender-rewriting.js';
import { withRewrittenAuthors } from '../../../src/mail/message/author-domain.js';
import { HeaderEditor } from '../../../src/mail/message/header-editor.js';

const rules = parseRewriteTable(`# generic
@host.local       @a.test
Root@Host.local
    Ops@a.test
root@host.local   ignored@a.test
www               web@a.test
@mx.test          nobody`) as RewriteRule[];
const rewriter = new SenderRewriter(rules, { hostname: 'mx.test', defaultDomain: 'mx.test' });

it.each([
  ['ROOT+cron@HOST.local', 'Ops@a.test'],
  ['Www@host.local', 'Www@a.test'],
  ['www', 'web@a.test'],
  ['www@mx.test', 'web@a.test'],
  ['ann', 'nobody@mx.test'],
  ['www@other.test', null],
  ['', null],
])('maps the sender <%s> to %s', (sender, expected) => {
  expect(rewriter.sender(sender)?.address ?? null).toBe(expected);
});

it.each(['/.+/ a@a.test', '<> a@a.test', 'a', 'a b@a.test, c@a.test'])(
  'rejects the line %s',
  (line) => {
    expect(parseRewriteTable(`\n${line}`)).toMatchObject({
      what: expect.stringMatching(/^line 2: /),
    });
  },
);

it.each([
  ['root (Cron Daemon)', 'Ops@a.test (Cron Daemon)'],
  ['"root@host.local, x"\r\n <root@host.local>', '"root@host.local, x"\r\n <Ops@a.test>'],
  ['root <b@b.test>, www', 'root <b@b.test>, www@a.test'],
  ['Doe, John <root@host.local>', 'Doe, John <Ops@a.test>'],
  ['"a b"@host.local', '"a b"@host.local'],
])(
  'the From header %j is rewritten to %j, while sender checks see the original address',
  (from, expected) => {
    const editor = new HeaderEditor({
      removed: new Set(),
      authorDomain: 'default.test',
      editAuthor: (_, field) =>
        withRewrittenAuthors(
          field,
          (address) => rewriter.author(address, 'root@host.local')?.address ?? null,
        ),
      added(facts) {
        expect(facts.from.join()).not.toContain('@a.test');
        return '';
      },
    });
    expect(String(editor.add(Buffer.from(`From: ${from}\r\n\r\n`)).header)).toBe(
      `From: ${expected}\r\n\r\n`,
    );
  },
);
