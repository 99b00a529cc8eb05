// Draws requests for the sending API, each with what its recipient must find. A value is drawn
// first and spelled afterwards, so no expectation depends on how the node reads a request.

import { isUtf8 } from 'node:buffer';
import { readFileSync } from 'node:fs';
import type { Chance } from '../../../sim/mail/chance.js';

/** A value as the request spells it, and what it means. */
interface Spelled {
  readonly given: string;
  readonly meant: string;
}

export interface ExpectedField {
  readonly name: string;
  readonly raw?: string;
  readonly text?: string;
  readonly mailboxes?: readonly (readonly [name: string, address: string])[];
}

export interface ExpectedFile {
  readonly filename: string;
  readonly content: Buffer;
  readonly id: string | null;
  /** True if a part of a type `text/*` must declare UTF-8. */
  readonly isUtf8: boolean;
}

const TYPE_TABLE = new URL('mime-types.js', import.meta.resolve('nodemailer/lib/mime-funcs'));

export const EXTENSIONS = [...readFileSync(TYPE_TABLE, 'utf8').matchAll(/^ +\['([^'/]+)', /gm)].map(
  ([, extension]) => extension!,
);

const WORDS = [
  'Order',
  '1042',
  'a',
  'Café',
  'Заказ',
  '山田',
  '🎉',
  "O'Neil",
  'x_y',
  '100%',
  'a@b.example',
  '"',
  '\\',
  ',',
  ';',
  ':',
  '(',
  ')',
  '<',
  '>',
  '=',
  '?',
  '.',
  '=20',
  '\u00a0',
  '\u2028',
];
const GAPS = [' ', ' ', ' ', '', '  ', '\t'];
const LOOKALIKES = ['=?utf-8?q?Zo=C3=AB?=', '=?utf-8?B?QQ==?=', '=?x?y?z?=', '=?utf-8?q?', '?='];
const LINE_ENDS = ['\n', '\r\n', '\r', '\n\n', ' \n', '\n.\n', '\n--', '\nFrom ', '\r\r\n', '\0'];
const TYPES = [
  'application/pdf',
  'image/png',
  'text/plain',
  'Text/CSV; header=present',
  'text/calendar',
  'message/rfc822',
  'message/delivery-status',
  'multipart/x-zip',
  'multipart/mixed; boundary=a',
];

export class DrawnRequest {
  readonly #chance: Chance;
  readonly body: Record<string, unknown> = {};
  /** The first recipient, which no other request has. */
  readonly recipient: string;
  readonly fields: ExpectedField[] = [];
  readonly texts: { readonly type: string; readonly text: string }[] = [];
  readonly files: ExpectedFile[] = [];
  /** The fields that no message can carry. A request without any must be accepted. */
  readonly faults: string[] = [];

  /** The request has an attachment for each of the `extensions`. */
  constructor(chance: Chance, number: number, extensions: readonly string[]) {
    this.#chance = chance;
    this.recipient = `user${number}@example.net`;
    this.body.from = this.#mailboxes('from', ['shop@example.org'])[0];
    this.body.to = this.#mailboxes('to', [this.recipient, ...this.#some(['bob@example.net'])]);
    this.body.cc = this.#mailboxes('cc', this.#some(['c@example.net', 'd+e@example.net']));
    this.body.reply_to = this.#mailboxes('reply_to', this.#some(['help@example.org']));
    const subject = chance.of(0.05) ? { given: '', meant: '' } : this.#line('subject');
    this.body.subject = subject.given;
    this.fields.push({ name: 'subject', text: subject.meant });
    for (const field of chance.pick([['text'], ['html'], ['text', 'html']])) this.#addText(field);
    this.body.headers = this.#headers();
    this.body.attachments = extensions.map((one, at) => this.#attachment(one, `attachments.${at}`));
  }

  #some<T>(items: readonly T[], probability = 0.3): T[] {
    return items.filter(() => this.#chance.of(probability));
  }

  #words(count: number, gaps = GAPS, words = WORDS): string {
    const chance = this.#chance;
    const pieces = Array.from({ length: count }, () => chance.pick(words) + chance.pick(gaps));
    return pieces.join('').replaceAll('=?', '= ?');
  }

  /** Text for one line, without white space around it. */
  #phrase(): string {
    const chance = this.#chance;
    const long = chance.pick(['x', 'é', 'a b', '"', ' ']).repeat(chance.pick([70, 330, 1_100]));
    const words = chance.of(0.5) ? WORDS : WORDS.filter((word) => /^[ -~]+$/.test(word));
    return `A${this.#words(chance.between(0, 8), GAPS, words)}${chance.of(0.08) ? long : ''}z`;
  }

  #encoded(text: string): string {
    if (this.#chance.of(0.5)) return `=?UTF-8?B?${Buffer.from(text).toString('base64')}?=`;
    return `=?utf-8?q?${Buffer.from(text).toString('hex').replace(/../g, '=$&')}?=`;
  }

  #line(path: string, suffix = ''): Spelled {
    const chance = this.#chance;
    if (chance.of(0.01)) {
      const meant = `A${chance.pick(['\r\nBcc: eve@example.net', '\n', '\r', '\0', '\x1b'])}z`;
      this.faults.push(path);
      return { given: chance.of(0.5) ? meant : this.#encoded(meant), meant };
    }
    const phrase = this.#phrase();
    const meant = suffix === '' ? phrase : phrase.slice(0, 400).toWellFormed() + suffix;
    if (meant.length > 200 || chance.of(0.8)) return { given: meant, meant };
    if (suffix !== '' || chance.of(0.7)) return { given: this.#encoded(meant), meant };
    const literal = `${meant} ${chance.pick(LOOKALIKES)}`;
    return { given: this.#encoded(literal), meant: literal };
  }

  #named(path: string, address: string): Spelled {
    const { given, meant } = this.#line(path);
    const isBare = !/["<>@,;\\():]/.test(given) && !/\s\s|\t/.test(given) && this.#chance.of(0.7);
    const name = isBare ? given : `"${given.replace(/["\\]/g, '\\$&')}"`;
    return { given: `${name} <${address}>`, meant };
  }

  #mailboxes(field: string, addresses: readonly string[]): string[] {
    const all = addresses.map((address) =>
      this.#chance.of(0.4) ? { given: address, meant: '' } : this.#named(field, address),
    );
    const mailboxes = all.map(({ meant }, at) => [meant, addresses[at]!] as const);
    if (all.length > 0) this.fields.push({ name: field.replace('_', '-'), mailboxes });
    return all.map(({ given }) => given);
  }

  #text(): string {
    const chance = this.#chance;
    const count = chance.of(0.02) ? 30_000 : chance.pick([0, 1, 20, 400]);
    const words = chance.pick([[...WORDS, ...LOOKALIKES], ['Thanks', 'x'.repeat(30)], ['山田']]);
    const gaps = chance.pick([[''], GAPS, [...GAPS, ...LINE_ENDS], LINE_ENDS]);
    return Array.from({ length: count }, () => chance.pick(words) + chance.pick(gaps)).join('');
  }

  #addText(field: string): void {
    const text = this.#text();
    this.body[field] = text;
    if (text !== '') this.texts.push({ type: field === 'text' ? 'text/plain' : 'text/html', text });
  }

  #headers(): Record<string, string> {
    const chance = this.#chance;
    const headers: Record<string, string> = {};
    const add = (name: string, given: string, expected: Omit<ExpectedField, 'name'>): void => {
      headers[name] = given;
      // A line of a message has at most 998 bytes.
      const isAsGiven = /^[\t -~]*$/.test(given) && given.length < 900;
      this.fields.push({ name: name.toLowerCase(), ...(isAsGiven ? { raw: given } : expected) });
    };
    for (const name of this.#some(['X-Note', 'Comments', 'organization', 'X-Entity-Ref-ID'])) {
      const { given, meant } = this.#line(`headers.${name}`);
      add(name, given, { text: meant });
    }
    for (const name of this.#some(['List-Id', 'Disposition-Notification-To', 'Sender'], 0.15)) {
      const address = name === 'List-Id' ? 'news.example.org' : 'desk@example.org';
      const { given, meant } = this.#named(`headers.${name}`, address);
      add(name, given, { mailboxes: [[meant, address]] });
    }
    for (const name of this.#some(['List-Unsubscribe', 'References', 'In-Reply-To'], 0.15)) {
      const fault = chance.of(0.1) ? chance.pick(['é', 'x'.repeat(1_000)]) : '';
      const token = fault || chance.pick(['a=b', '%C3%A9', 'x'.repeat(900)]);
      const item = name === 'List-Unsubscribe' ? `<https://example.org/?${token}>` : `<${token}@a>`;
      const given = Array(chance.between(1, 3)).fill(item).join(' ');
      if (fault !== '') this.faults.push(`headers.${name}`);
      add(name, given, { raw: given });
    }
    if (chance.of(0.1)) headers['X-Empty'] = '';
    return headers;
  }

  #bytes(): Buffer {
    const chance = this.#chance;
    const kind = chance.pick(['binary', 'text', 'message']);
    if (kind === 'text') return Buffer.from(this.#text());
    if (kind === 'binary') {
      const length = chance.of(0.02) ? 70_000 : chance.pick([0, 1, 2, 45, 57, 114, 1_000]);
      return Buffer.from(Array.from({ length }, () => chance.between(0, 255)));
    }
    const end = chance.pick(['\r\n', '\r\n', '\n']);
    const last = chance.pick(['Hello', 'Grüße', '.', 'a\rb', '\0', '\r', 'x'.repeat(998)]);
    const body = last + chance.pick(['', 'x', end]);
    return Buffer.from(['From: old@example.com', 'Subject: Old', '', body].join(end));
  }

  #spelledBytes(content: Buffer): unknown {
    const chance = this.#chance;
    const base64 = content.toString('base64');
    const form = chance.pick(['line', 'line', 'lines', 'list', 'buffer']);
    if (form === 'line') return base64;
    if (form === 'list') return [...content];
    if (form === 'buffer') return content.toJSON();
    const lines = base64.match(new RegExp(`.{1,${chance.pick([60, 64, 72, 76, 80])}}`, 'g')) ?? [];
    const end = chance.pick(['\n', '\r\n']);
    return chance.pick(['', '', end]) + lines.join(end) + chance.pick(['', end, ' ', end + end]);
  }

  #attachment(extension: string, path: string): object {
    const chance = this.#chance;
    const isPlain = chance.of(0.15);
    const isNamedAsText = isPlain && chance.of(0.5);
    const suffix = `.${isNamedAsText ? chance.pick(['txt', 'ics', 'csv', 'json']) : extension}`;
    const { given: filename, meant } = this.#line(`${path}.filename`, suffix);
    const words = chance.pick(['Thanks', 'to\ndo\n', 'Hello world', `Dear, ${this.#text()}`]);
    const content = isPlain ? Buffer.from(words) : this.#bytes();
    const drawnType = chance.of(0.3) ? chance.pick(TYPES) : undefined;
    const id = chance.of(0.2) ? `${path}@shop` : null;
    this.files.push({ filename: meant, content, id: id && `<${id}>`, isUtf8: isUtf8(content) });
    return {
      filename,
      content: isPlain ? words : this.#spelledBytes(content),
      content_type: isPlain && !isNamedAsText ? 'text/plain; charset=iso-8859-1' : drawnType,
      content_id: id,
    };
  }
}
