// Writes a caller's values as header fields. RFC 2047 allows encoded words only in unstructured
// text and in phrases, so a structured field with other text outside ASCII cannot be written.

import { quoteString } from 'nodemailer/lib/mime-funcs';
import MimeNode from 'nodemailer/lib/mime-node';
import { decodeWords } from 'postal-mime';
import { parseAddress } from '../address/mailbox.js';
import { characterStart } from '../message/line-folder.js';

export interface NamedAddress {
  /** Decoded. */
  readonly name: string;
  readonly address: string;
  /** The address as a header spells it, in angle brackets if it needs them. */
  readonly written: string;
}

const LINE_LENGTH_MAX = 998;
/** With the name of a usual field, an encoded word of this many bytes fills a line. */
const ENCODED_BYTES_MAX = 39;
/** Fits into a line even if every character needs a backslash. */
const PLAIN_PHRASE_MAX = 400;
/** As many words as fit into a line, or one longer word. */
const FOLDED_LINE = /.{0,75}[^ \t](?=[ \t]|$)|[ \t]*[^ \t]+/gs;
const PRINTABLE = /^[\t -~]*$/;
const ENCODED_WORD = /=\?[^?\s]+\?([bq])\?([^?]*)\?=/gi;
const NAME_AND_ADDRESS = /^(?:"((?:[^"\\]|\\.)*)"\s*|([^<>]*))<([^<>]*)>$/s;
/** Finds the end of an earlier address in what would pass as the unquoted name of the last. */
const LISTED_ADDRESS = /@[^\s@,;]+\s*[,;]/;
const LIST_ITEM = /(?:"(?:[^"\\]|\\.)*"?|[^,"])+/gs;
const ADDRESS_FIELD =
  /^(?:(?:resent-)?(?:from|sender|to|b?cc|reply-to)|(?:disposition-notification|return-receipt|errors|mail-followup|mail-reply)-to)$/i;
const ID_FIELD = /^(?:(?:resent-)?message-id|in-reply-to|references|content-id)$/i;
const DATE_FIELD = /^(?:resent-)?date$/i;
const OTHER_STRUCTURED_FIELD =
  /^(?:(?:list|arc|cfbl|content(?!-description$))-.*|archived-at|authentication-results|auto-submitted|dkim-signature|feedback-id|received|return-path)$/i;

/** True if the text, or what its encoded words mean, could add a line or control a terminal. */
export function hasControls(text: string): boolean {
  if (/[^\t\P{Cc}]/u.test(decoded(text))) return true;
  // The decoder turns line breaks into spaces.
  return text.matchAll(ENCODED_WORD).some(([, encoding, word = '']) => {
    if (encoding === 'q' || encoding === 'Q') return /=0[ad]/i.test(word);
    return /[\r\n]/.test(Buffer.from(word, 'base64').toString('latin1'));
  });
}

export function decoded(text: string): string {
  return text.includes('=?') ? decodeWords(text) : text;
}

/** Null unless the text is one address, with or without a name. */
export function parseMailbox(text: string): NamedAddress | null {
  const { name, bare, inBrackets } = splitName(text);
  const isSingle = !/[<>]/.test(inBrackets) && !LISTED_ADDRESS.test(bare);
  const address = isSingle ? parseAddress(inBrackets.toWellFormed()) : null;
  if (address === null) return null;
  const written = MimeNode.encodeHeaderValue('To', { name: '', address });
  return written === '' ? null : { name: decoded(name), address, written };
}

function splitName(text: string): { name: string; bare: string; inBrackets: string } {
  const [, quoted, bare = '', inBrackets = text] = NAME_AND_ADDRESS.exec(text) ?? [];
  return { name: quoted?.replace(/\\(.)/gs, '$1') ?? bare.trim(), bare, inBrackets };
}

/** Like the other fields, it ends with CR LF, and is empty if it has no value. */
export function addressField(name: string, mailboxes: readonly NamedAddress[]): string {
  return folded(name, mailboxes.map(mailboxText).join(', '));
}

/** `text` is decoded. */
export function textField(name: string, text: string): string {
  const field = isLiteral(text) && text === text.trim() ? foldedIfFits(name, text) : null;
  return field ?? folded(name, encoded(text));
}

export function isStructured(name: string): boolean {
  return [ADDRESS_FIELD, ID_FIELD, DATE_FIELD, OTHER_STRUCTURED_FIELD].some((kind) =>
    kind.test(name),
  );
}

/** A field of the request's `headers`. Null for a structured field that cannot be written. */
export function callerField(name: string, value: string): string | null {
  const asGiven = PRINTABLE.test(value) ? foldedIfFits(name, completed(name, value)) : null;
  if (asGiven !== null) return asGiven;
  if (!isStructured(name)) return textField(name, decoded(value));
  const text = withEncodedPhrases(name, value);
  return text !== null && PRINTABLE.test(text) ? foldedIfFits(name, text) : null;
}

/** Rails passes on IDs without their angle brackets, and a time in ISO 8601. */
function completed(name: string, value: string): string {
  const isBareId = ID_FIELD.test(name) && /^[^<]+$/.test(value);
  const isIsoTime = DATE_FIELD.test(name) && /^\d{4}-/.test(value);
  return isBareId || isIsoTime ? MimeNode.encodeHeaderValue(name, value) : value;
}

function withEncodedPhrases(name: string, value: string): string | null {
  if (name.toLowerCase() === 'list-id') {
    const { name: phrase, inBrackets } = splitName(value);
    return phrase === '' ? null : `${phraseText(decoded(phrase))} <${inBrackets}>`;
  }
  if (!ADDRESS_FIELD.test(name)) return null;
  const mailboxes = (value.match(LIST_ITEM) ?? []).map((item) => parseMailbox(item.trim()));
  return mailboxes.every((one) => one !== null) ? mailboxes.map(mailboxText).join(', ') : null;
}

function mailboxText({ name, written }: NamedAddress): string {
  if (name === '') return written;
  return `${phraseText(name)} ${written.startsWith('<') ? written : `<${written}>`}`;
}

export function phraseText(text: string): string {
  if (!isLiteral(text) || text.length > PLAIN_PHRASE_MAX) return encoded(text);
  return /^\w+(?: \w+)*$/.test(text) ? text : quoteString(text);
}

/** False if a reader would decode the text, or could not read it. */
function isLiteral(text: string): boolean {
  return PRINTABLE.test(text) && !text.includes('=?');
}

/** Nodemailer's encoder would take seconds for the header fields of a large batch. */
function encoded(text: string): string {
  const bytes = Buffer.from(text);
  const words: string[] = [];
  for (let from = 0, end = 0; from < bytes.length; from = end) {
    end = characterStart(bytes, from, from + ENCODED_BYTES_MAX);
    words.push(`=?UTF-8?B?${bytes.toString('base64', from, end)}?=`);
  }
  return words.join(' ');
}

/** The first word stays beside the name, because some readers would keep the space of a fold. */
export function folded(name: string, value: string): string {
  if (value === '') return '';
  const lines = `${name}:_${value}`.match(FOLDED_LINE)!;
  return `${name}: ${lines.join('\r\n').slice(name.length + 2)}\r\n`;
}

function foldedIfFits(name: string, value: string): string | null {
  const field = folded(name, value);
  return field.split('\r\n').some((line) => line.length > LINE_LENGTH_MAX) ? null : field;
}
