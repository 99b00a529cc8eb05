// Validates the JSON of one message. It refuses every field that Helios does not implement, and
// every value that the message could not carry. Lists are counted before their items are read.

import { z } from 'zod';
import { fieldProblems, PLAIN_MESSAGES } from '../../base/text/field-problems.js';
import { attachmentOf } from './attachment.js';
import { SendingError } from './errors.js';
import { callerField, decoded, hasControls, isStructured, parseMailbox } from './header-fields.js';
import { RawText } from './request-body.js';

const LINE_LENGTH_MAX = 4_000;
/** Twice what file systems allow. */
const FILENAME_LENGTH_MAX = 512;
/** For header fields, attachments, tags and the fields of any object. */
const ITEMS_MAX = 100;
/** Each recipient's events repeat the tags, so their length counts once for each. */
const TAGS_LENGTH_MAX = 200_000;
const ADDRESS_FIELDS = ['to', 'cc', 'bcc', 'reply_to'];
const FIELD_NAME = /^[!-9;-~]{1,200}$/;
/** Other fields of the request determine these. */
const COMPOSED_FIELD =
  /^(?:from|to|cc|bcc|subject|mime-version|content-(?:type|transfer-encoding))$/i;
const CONTENT_TYPE = /^[\w.+-]{1,127}\/[\w.+-]{1,127}\s*(?:;[ -~]{0,700})?$/;
const DATA_URL = /^data:\S*;base64,/;
const MAY_BE_EMPTY = new Set(['subject', 'value']);
const NOT_SUPPORTED = 'is not supported';
const UNWRITABLE = 'expected ASCII outside names, in words that fit into a line of 998 characters';

const unsupported = z.unknown().refine(() => false, NOT_SUPPORTED);

const line = z
  .string({
    error: ({ input }) =>
      input instanceof RawText ? `expected at most ${LINE_LENGTH_MAX} characters` : undefined,
  })
  .max(LINE_LENGTH_MAX, { abort: true })
  .trim()
  // Laravel passes on the folds of a long field.
  .overwrite((text) => text.replace(/\r\n(?=[ \t])/g, ''))
  .refine((text) => !hasControls(text), 'must not contain line breaks or control characters');

const mailbox = line.transform((text, context) => {
  const parsed = parseMailbox(text);
  if (parsed !== null) return parsed;
  context.addIssue('expected one address, as ann@example.org or Ann <ann@example.org>');
  return z.NEVER;
});

const mailboxes = z.preprocess(
  (value) => (typeof value === 'string' ? [value] : value),
  z.array(mailbox),
);

const text = z.instanceof(RawText, { error: 'expected text' }).transform(({ bytes }) => bytes);

/** Some of Resend's libraries send a list of bytes, or the JSON of a Buffer. */
const bytes = z.union([
  z.instanceof(Buffer),
  z.object({ type: z.literal('Buffer'), data: z.instanceof(Buffer) }).transform(({ data }) => data),
]);

const content = z
  .union(
    [
      text.transform((bytes) => ({ bytes, isString: true })),
      bytes.transform((bytes) => ({ bytes, isString: false })),
    ],
    'expected base64, text or a list of bytes',
  )
  .refine(
    ({ bytes, isString }) => !isString || !DATA_URL.test(bytes.toString('latin1', 0, 300)),
    'expected base64 without the prefix of a data: URL',
  );

/** Mail programs decode a file name again, however it is written. */
const filename = line
  .transform(decoded)
  .pipe(z.string().max(FILENAME_LENGTH_MAX))
  .refine((name) => decoded(name) === name, 'must not be encoded twice');

const contentId = line.regex(/^[!-~]{1,200}$/, 'expected ASCII without spaces').optional();

const attachment = fieldsOf({
  path: z.never(`${NOT_SUPPORTED}, because a mail node fetches nothing; send content`).optional(),
  content,
  filename: z.union([z.literal(false), filename]).optional(),
  content_type: line.regex(CONTENT_TYPE, 'expected a type such as image/png').optional(),
  content_id: contentId,
  inline_content_id: contentId,
}).transform((given, context) => {
  const parsed = attachmentOf(given);
  if (parsed !== null) return parsed;
  const message = 'expected base64, or a content_type or filename that stands for text';
  context.addIssue({ code: 'custom', path: ['content'], message });
  return z.NEVER;
});

/** A header field may have the name of a text. */
const fieldValue = z.preprocess(
  (value) =>
    value instanceof RawText ? value.bytes.toString('utf8', 0, 4 * LINE_LENGTH_MAX) : value,
  line,
);

const headers = counted(z.record(z.string(), fieldValue)).superRefine((fields, context) => {
  for (const [name, value] of Object.entries(fields)) {
    const refuse = (message: string) => context.addIssue({ code: 'custom', path: [name], message });
    if (!FIELD_NAME.test(name)) refuse('is not the name of a header field');
    else if (COMPOSED_FIELD.test(name)) refuse('is set from the other fields of the request');
    else if (isStructured(name) && callerField(name, value) === null) refuse(UNWRITABLE);
  }
});

const tagText = z
  .string()
  .regex(/^[\w-]{0,256}$/, 'expected up to 256 ASCII letters, digits, _ and -');

const tags = counted(z.array(fieldsOf({ name: tagText, value: tagText }))).transform(
  (list, context) => {
    const pairs = list.map(({ name, value }) => [name, value] as const);
    if (new Map(pairs).size < pairs.length) context.addIssue('expected each name only once');
    return Object.fromEntries(pairs);
  },
);

const email = fieldsOf({
  from: mailbox,
  to: mailboxes,
  cc: mailboxes.default([]),
  bcc: mailboxes.default([]),
  reply_to: mailboxes.default([]),
  subject: line.transform(decoded),
  text: text.optional(),
  html: text.optional(),
  headers: headers.default({}),
  attachments: counted(z.array(attachment)).default([]),
  tags: tags.optional(),
});

export type Email = z.output<typeof email>;

/** Refuses a long list or a large object before `schema` examines its items. */
function counted<Schema extends z.ZodType>(schema: Schema) {
  const countOf = (value: unknown): number => {
    if (Array.isArray(value)) return value.length;
    return isRecord(value) ? Object.keys(value).length : 0;
  };
  const isShort = (value: unknown): boolean => countOf(value) <= ITEMS_MAX;
  return z.unknown().refine(isShort, `expected at most ${ITEMS_MAX} items`).pipe(schema);
}

function isRecord(value: unknown): value is Record<string, unknown> {
  return value instanceof Object && Object.getPrototypeOf(value) === Object.prototype;
}

/** Applications and Resend's libraries write an absent field as null, or leave it empty. */
function fieldsOf<Shape extends z.ZodRawShape>(shape: Shape) {
  const withoutAbsent = (value: unknown): unknown => {
    if (!isRecord(value)) return value;
    const isPresent = ([name, field]: [string, unknown]): boolean => {
      if (field === '') return MAY_BE_EMPTY.has(name);
      return Array.isArray(field) ? field.length > 0 : field !== null;
    };
    return Object.fromEntries(Object.entries(value).filter(isPresent));
  };
  return counted(z.preprocess(withoutAbsent, z.object(shape).catchall(unsupported)));
}

export function parseEmail(value: unknown, maxRecipients: number): Email | SendingError {
  // A transaction counts the recipients exactly, without their duplicates.
  const addressesMax = Math.max(maxRecipients, ITEMS_MAX);
  for (const name of ADDRESS_FIELDS) {
    const list = isRecord(value) ? value[name] : null;
    if (Array.isArray(list) && list.length > addressesMax)
      return new SendingError(422, `${name}: expected at most ${addressesMax} addresses`);
  }
  const { data, error } = email.safeParse(value, PLAIN_MESSAGES);
  if (error !== undefined) return new SendingError(422, fieldProblems(error), errorNameOf(error));
  const { to, cc, bcc, tags = {} } = data;
  const room = Math.floor(TAGS_LENGTH_MAX / (to.length + cc.length + bcc.length));
  if (JSON.stringify(tags).length > room)
    return new SendingError(422, `tags: expected at most ${room} characters for these recipients`);
  if (data.text !== undefined || data.html !== undefined) return data;
  return new SendingError(422, 'expected html or text', 'missing_required_field');
}

function errorNameOf({ issues: [first] }: z.ZodError): string | undefined {
  if (first?.path[0] === 'attachments') return 'invalid_attachment';
  return first?.message === 'is missing' ? 'missing_required_field' : undefined;
}
