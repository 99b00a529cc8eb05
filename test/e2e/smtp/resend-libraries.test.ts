// Requests in the form of each of Resend's libraries and drivers, and what each needs in a reply.
// sending-api.test.ts runs the library for Node.js itself.

import PostalMime from 'postal-mime';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { z } from 'zod';
import type { Daemon } from '../../harness/daemon.js';
import { eventually } from '../../harness/waiting.js';
import { ListsRig } from './lists-rig.js';
import { removeStore, startSingleStore, urlOf } from './store.js';

interface Library {
  readonly name: string;
  readonly fields: object;
  /** What its JSON encoder escapes beyond the minimum. */
  readonly escapes?: RegExp;
  /** It streams the body, without a Content-Length. */
  readonly isChunked?: boolean;
  /** Part of what PostalMime must find. */
  readonly finds: object;
}

const NOT_ASCII = /[^ -~]/g;
const PNG = [137, 80, 255, 255];
const BASE64 = Buffer.from(PNG).toString('base64');
const CALENDAR = 'BEGIN:VCALENDAR\r\nMETHOD:REQUEST\r\nSUMMARY:Café\r\nEND:VCALENDAR\r\n';
const tags = [{ name: 'order', value: '1042' }];
const logo = { filename: 'logo.png', content: BASE64 };
const inline = { attachments: [{ ...logo, mimeType: 'image/png', contentId: '<logo>' }] };
const field = (key: string, value: string) =>
  expect.arrayContaining([expect.objectContaining({ key, value })]);

const LIBRARIES: readonly Library[] = [
  {
    name: 'Python',
    fields: { tags, attachments: [{ ...logo, content: PNG, inline_content_id: 'logo' }] },
    escapes: NOT_ASCII,
    finds: inline,
  },
  {
    name: 'PHP',
    fields: { tags, attachments: [logo] },
    escapes: /[^ -~]|\//g,
    finds: { attachments: [logo] },
  },
  {
    name: 'Ruby',
    fields: { tags, reply_to: 'help@example.org', attachments: [{ ...logo, content: PNG }] },
    finds: { replyTo: [{ address: 'help@example.org' }], attachments: [logo] },
  },
  {
    name: 'Go',
    fields: { tags, attachments: [{ ...logo, content_id: 'logo', inline_content_id: 'logo' }] },
    escapes: /[<>&]/g,
    finds: inline,
  },
  {
    name: 'Java',
    fields: {
      tags,
      reply_to: ['help@example.org'],
      attachments: [{ ...logo, content_id: 'logo' }],
    },
    finds: inline,
  },
  {
    name: '.NET',
    fields: { tags, attachments: [logo, { filename: 'a.txt', content: 'Plain text' }] },
    escapes: /[^ -~]|[<>&+']/g,
    isChunked: true,
    finds: { attachments: [logo, { content: btoa('Plain text') }] },
  },
  {
    name: 'Laravel',
    fields: {
      cc: [],
      bcc: [],
      reply_to: [],
      text: null,
      tags: [],
      headers: { 'X-Note': '=?utf-8?Q?Caf?=\r\n =?utf-8?Q?=C3=A9?=' },
      attachments: [{ content_type: 'text/calendar', content: CALENDAR, filename: 'visit.ics' }],
    },
    escapes: /[^ -~]|\//g,
    finds: { attachments: [{ mimeType: 'text/calendar', method: 'REQUEST' }] },
  },
  {
    name: 'Symfony',
    fields: {
      tags,
      headers: { 'X-Priority': '1 (Highest)', 'Resend-Idempotency-Key': 'order/1042' },
      attachments: [{ ...logo, filename: 'sales.gzip' }],
    },
    escapes: /[^ -~]|[<>&']/g,
    finds: { headers: field('x-priority', '1 (Highest)'), attachments: [{ content: BASE64 }] },
  },
  {
    name: 'Rails',
    fields: {
      headers: { Date: '2030-01-02T03:04:05.000+00:00', 'In-Reply-To': 'first@example.org' },
      attachments: [
        { filename: 'empty.csv', content: [] },
        { ...logo, content: PNG },
      ],
    },
    escapes: /[<>&]/g,
    finds: {
      date: '2030-01-02T03:04:05.000Z',
      inReplyTo: '<first@example.org>',
      attachments: [{ filename: 'empty.csv' }, logo],
    },
  },
  {
    name: 'Anymail',
    fields: {
      text: '',
      reply_to: ['=?utf-8?q?Zo=C3=AB?= <help@example.org>'],
      headers: { 'X-Tags': '["order"]' },
      attachments: [
        { content: 'w6k=', filename: 'a.txt', content_type: 'text/plain; charset="utf-8"' },
      ],
    },
    escapes: NOT_ASCII,
    finds: { replyTo: [{ name: 'Zoë' }], headers: field('x-tags', '["order"]') },
  },
];

// The library for .NET is the strictest reader: it needs GUIDs, a date and known names.
const sent = z.object({ id: z.uuid() });
const addresses = z.array(z.email());
const status = sent.extend({
  from: z.email(),
  to: addresses,
  cc: addresses.nullable(),
  subject: z.string(),
  created_at: z.iso.datetime(),
  last_event: z.enum(['queued', 'sent', 'delivered']),
  tags: z.array(z.object({ name: z.string(), value: z.string() })).optional(),
});
const batch = z.object({
  data: z.tuple([sent]),
  errors: z.tuple([z.object({ index: z.int(), message: z.string() })]),
});
const refusal = z.object({
  statusCode: z.literal(422),
  name: z.literal('validation_error'),
  message: z.string(),
});

let store: Daemon;
beforeAll(async () => {
  store = await startSingleStore();
});
afterAll(() => removeStore(store));

function jsonOf({ escapes }: Library, value: object): string {
  const escaped = (unit: string) =>
    unit === '/' ? '\\/' : `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`;
  return escapes ? JSON.stringify(value).replace(escapes, escaped) : JSON.stringify(value);
}

it('delivers what each library sends, and replies in a form that it can parse', async () => {
  const rig = await ListsRig.open(urlOf(store));
  const { apiPort } = await rig.node({ smtp: { auth: {}, api: { port: 0 } } });
  const { apiKey } = await rig.smtp<{ apiKey: string }>('logins add shop --senders example.org');
  for (const [at, library] of LIBRARIES.entries()) {
    const call = async (path: string, value?: object): Promise<unknown> => {
      const json = value && jsonOf(library, value);
      const response = await fetch(`http://127.0.0.1:${apiPort}/emails${path}`, {
        method: value ? 'POST' : 'GET',
        headers: { authorization: `Bearer ${apiKey}`, 'x-batch-validation': 'permissive' },
        body: json && library.isChunked ? new Blob([json]).stream() : (json ?? null),
        duplex: 'half',
      });
      expect(response.headers.get('content-type')).toMatch(/^application\/json/);
      return response.json();
    };
    const to = `user${at}@example.net`;
    const common = { from: '"Café" <shop@example.org>', subject: 'Grüße 🎉', html: '<p>Hi</p>' };
    const mail = { ...common, to: [to], ...library.fields };
    const reply = await call('', mail);
    expect(reply, library.name).toEqual({ id: expect.any(String) });
    const { id } = sent.parse(reply);
    const { text } = await eventually(
      `the message of ${library.name} arrives`,
      () => rig.sink.received.find((one) => one.to.includes(to)) ?? null,
    );
    expect(
      await PostalMime.parse(text, { attachmentEncoding: 'base64' }),
      library.name,
    ).toMatchObject({
      from: { name: 'Café' },
      subject: common.subject,
      ...library.finds,
    });
    const shown = status.parse(await call(`/${id}`));
    expect([shown.id, shown.tags ?? []]).toEqual([id, 'tags' in mail ? mail.tags : []]);
    const invalid = { ...mail, to: ['ann'] };
    batch.parse(await call('/batch', [mail, invalid]));
    refusal.parse(await call('', invalid));
  }
});
