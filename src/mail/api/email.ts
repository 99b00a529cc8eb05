// Validates the JSON of one message. It refuses every field that Helios does not implement, and
// every value that could add a line to the header.

import MimeNode from 'nodemailer/lib/mime-node';
import { z } from 'zod';
import { fieldProblems, PLAIN_MESSAGES } from '../../base/text/field-problems.js';
import { parseAddress } from '../address/mailbox.js';
import { SendingError } from './errors.js';

export interface NamedAddress {
  readonly name: string;
  readonly address: string;
}

const LINE_LENGTH_MAX = 4_000;
const HEADERS_MAX = 100;
const ATTACHMENTS_MAX = 100;
const NAME_AND_ADDRESS = /^(?:"((?:[^"\\]|\\.)*)"\s*|([^<>]*))<([^<>]*)>$/;
/** Finds the end of an earlier address in what would pass as the unquoted name of the last. */
const LISTED_ADDRESS = /@[^\s@,;]+\s*[,;]/;
const FIELD_NAME = /^[!-9;-~]{1,200}$/;
/** Other fields of the request determine these. */
const COMPOSED_FIELD =
  /^(?:from|to|cc|bcc|subject|mime-version|content-(?:type|transfer-encoding))$/i;
/** A multipart type would need parts, and the content is only bytes. */
const CONTENT_TYPE = /^(?!multipart\/)[\w.+-]+\/[\w.+-]+\s*(?:;[ -~]*)?$/i;
const MAY_BE_EMPTY = new Set(['subject', 'text', 'html', 'content']);
const NOT_SUPPORTED = 'is not supported';

const unsupported = z.unknown().refine(() => false, NOT_SUPPORTED);

const line = z
  .string()
  .max(LINE_LENGTH_MAX, { abort: true })
  .trim()
  .regex(/^[\t\P{Cc}]*$/u, 'must not contain line breaks or control characters');

const mailbox = line.transform((text, context): NamedAddress => {
  const [, quoted, bare = '', given = text] = NAME_AND_ADDRESS.exec(text) ?? [];
  const isSingle = !/[<>]/.test(given) && !LISTED_ADDRESS.test(bare);
  const address = isSingle ? parseAddress(given.toWellFormed()) : null;
  // The composer would silently leave out an address that it cannot write.
  if (address !== null && MimeNode.encodeHeaderValue('To', { name: '', address }) !== '') {
    return { name: quoted?.replace(/\\(.)/g, '$1') ?? bare.trim(), address };
  }
  context.addIssue('expected one address, as ann@example.org or Ann <ann@example.org>');
  return z.NEVER;
});

const mailboxes = z.preprocess(
  (value) => (typeof value === 'string' ? [value] : value),
  z.array(mailbox),
);

const byteList = z.array(z.int().min(0).max(255));

/** Some of Resend's libraries send an array of bytes, or the JSON of a Buffer. */
const bytes = z.union([
  byteList,
  z.object({ type: z.literal('Buffer'), data: byteList }).transform(({ data }) => data),
]);

/** The decoder skips spaces, so it would turn a few plain words into garbage. */
const base64 = z.string().refine((text) => !/\S \S/.test(text));

const content = z.unknown().transform((value, context) => {
  try {
    if (Buffer.isBuffer(value)) return value;
    if (typeof value !== 'string') return Buffer.from(bytes.parse(value));
    return Buffer.from(Uint8Array.fromBase64(base64.parse(value)).buffer);
  } catch {
    context.addIssue('expected base64');
    return z.NEVER;
  }
});

const attachment = fieldsOf({
  path: z.never(`${NOT_SUPPORTED}, because a mail node fetches nothing; send content`).optional(),
  content,
  filename: z.union([z.literal(false), line]).optional(),
  content_type: line.regex(CONTENT_TYPE, 'expected a type such as image/png').optional(),
  content_id: line.regex(/^[!-~]{1,200}$/, 'expected ASCII without spaces').optional(),
});

const headers = z.record(z.string(), line).superRefine((fields, context) => {
  const names = Object.keys(fields);
  if (names.length > HEADERS_MAX) return context.addIssue(`expected at most ${HEADERS_MAX} fields`);
  for (const name of names) {
    const refuse = (message: string) => context.addIssue({ code: 'custom', path: [name], message });
    if (!FIELD_NAME.test(name)) refuse('is not the name of a header field');
    if (COMPOSED_FIELD.test(name)) refuse('is set from the other fields of the request');
  }
});

const email = fieldsOf({
  from: mailbox,
  to: mailboxes,
  cc: mailboxes.default([]),
  bcc: mailboxes.default([]),
  reply_to: mailboxes.default([]),
  subject: line,
  text: z.string().optional(),
  html: z.string().optional(),
  headers: headers.default({}),
  attachments: z.array(attachment).max(ATTACHMENTS_MAX).default([]),
});

export type Email = z.output<typeof email>;

/** Applications and Resend's libraries write an absent field as null, or leave it empty. */
function fieldsOf<Shape extends z.ZodRawShape>(shape: Shape) {
  const withoutAbsent = (value: unknown): unknown => {
    if (typeof value !== 'object' || value === null || Array.isArray(value)) return value;
    const isPresent = ([name, field]: [string, unknown]): boolean => {
      if (field === '') return MAY_BE_EMPTY.has(name);
      return Array.isArray(field) ? field.length > 0 : field !== null;
    };
    return Object.fromEntries(Object.entries(value).filter(isPresent));
  };
  return z.preprocess(withoutAbsent, z.object(shape).catchall(unsupported));
}

export function parseEmail(value: unknown): Email | SendingError {
  const { data, error } = email.safeParse(value, PLAIN_MESSAGES);
  if (error !== undefined) return new SendingError(422, fieldProblems(error), errorNameOf(error));
  if (data.text !== undefined || data.html !== undefined) return data;
  return new SendingError(422, 'expected html or text', 'missing_required_field');
}

function errorNameOf({ issues: [first] }: z.ZodError): string | undefined {
  if (first?.path[0] === 'attachments') return 'invalid_attachment';
  return first?.message === 'is missing' ? 'missing_required_field' : undefined;
}
