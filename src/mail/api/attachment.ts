// Decides which bytes an attachment has, and under which type they reach the recipient unchanged.

import { isAscii, isUtf8 } from 'node:buffer';
import { detectExtension, detectMimeType, parseHeaderValue } from 'nodemailer/lib/mime-funcs';
import { findBareLineEnd } from '../message/line-ends.js';
import { LineFolder } from '../message/line-folder.js';

export interface GivenAttachment {
  /** The bytes of a list, or of a string in UTF-8. */
  readonly content: { readonly bytes: Buffer; readonly isString: boolean };
  /** False for none. */
  readonly filename?: string | false | undefined;
  readonly content_type?: string | undefined;
  readonly content_id?: string | undefined;
  /** The older name of `content_id`. */
  readonly inline_content_id?: string | undefined;
}

export interface MailAttachment {
  readonly bytes: Buffer;
  readonly type: string;
  readonly params: Readonly<Record<string, string>>;
  readonly encoding: 'base64' | '7bit' | '8bit';
  /** Without a name, the composer numbers the attachment and appends `extension`. */
  readonly filename: string | false | undefined;
  readonly extension: string;
  readonly id: string | undefined;
}

const BINARY = 'application/octet-stream';
const TEXT_TYPE = /^(?:text|message)\/|[/+](?:json|xml|yaml|javascript|ics)$/;
/** Text files that the table of types lacks. */
const TEXT_NAME = /\.(?:md|ya?ml|toml|ini|sql|jsonl|ndjson)$/i;
/** Encoders wrap at this length or later. Shorter lines are a list of words. */
const BASE64_LINE_LENGTH_MIN = 60;
const SKIPPED_BY_DECODER = [' ', '\t', '\f', '\r'];
/** A calendar's own properties precede its events. */
const CALENDAR_HEAD_BYTES = 16 * 1_024;

/** Null if the content is a string that is neither base64 nor text. */
export function attachmentOf(given: GivenAttachment): MailAttachment | null {
  const { content, filename } = given;
  const guessed = detectMimeType(filename);
  const { value, params } = parseHeaderValue(given.content_type ?? guessed, {
    stripComments: true,
  });
  const type = value.toLowerCase();
  const isText = TEXT_TYPE.test(type) || TEXT_TYPE.test(guessed) || TEXT_NAME.test(filename || '');
  const binary = content.isString ? fromBase64(content.bytes, isText) : content.bytes;
  if (binary === null && !isText) return null;
  const bytes = binary ?? content.bytes;
  // The string is in UTF-8 now, whatever its file was in.
  if (binary === null) delete params.charset;
  if (type.startsWith('text/') && isUtf8(bytes)) params.charset ??= 'utf-8';
  const method = type === 'text/calendar' ? methodOf(bytes) : undefined;
  if (method !== undefined) params.method ??= method;
  const id = given.content_id ?? given.inline_content_id;
  const file = { bytes, filename, extension: detectExtension(type), id };
  // RFC 2045 section 6.4 forbids base64 for these types.
  if (!/^(?:multipart|message)\//.test(type)) return { ...file, type, params, encoding: 'base64' };
  if (type.startsWith('message/') && passesUnchanged(bytes))
    return { ...file, type, params, encoding: isAscii(bytes) ? '7bit' : '8bit' };
  return { ...file, type: BINARY, params: {}, encoding: 'base64' };
}

/** Null unless the string is one line of base64, or is wrapped as encoders wrap it. */
function fromBase64(string: Buffer, mayBeText: boolean): Buffer | null {
  const text = string.toString('latin1').trim();
  if (!isWrappedLikeBase64(text)) return null;
  const strict = decodeBase64(text, 'strict');
  if (strict !== null) return strict;
  // Without the rules for padding, most single words would pass as base64.
  const loose = decodeBase64(text, 'loose');
  return loose === null || (mayBeText && !isUtf8(loose)) ? null : loose;
}

function isWrappedLikeBase64(text: string): boolean {
  let width: number | undefined;
  for (let from = 0; ;) {
    const next = text.indexOf('\n', from) + 1 || text.length;
    const line = text.slice(from, next);
    const digits = line.endsWith('\n') ? line.slice(0, line.endsWith('\r\n') ? -2 : -1) : line;
    if (SKIPPED_BY_DECODER.some((space) => digits.includes(space))) return false;
    width ??= digits.length;
    if (next === text.length) return digits.length <= width;
    if (digits.length !== width || width < BASE64_LINE_LENGTH_MIN) return false;
    from = next;
  }
}

function decodeBase64(text: string, lastChunkHandling: 'strict' | 'loose'): Buffer | null {
  try {
    return Buffer.from(Uint8Array.fromBase64(text, { lastChunkHandling }).buffer);
  } catch {
    return null;
  }
}

/** Mail programs offer to answer an invitation only if its type has the method (RFC 6047). */
function methodOf(calendar: Buffer): string | undefined {
  const head = calendar.toString('latin1', 0, CALENDAR_HEAD_BYTES);
  return /^METHOD:([a-z-]{1,40})\s*$/im.exec(head)?.[1];
}

/** True if intake neither refuses nor repairs these bytes. */
function passesUnchanged(message: Buffer): boolean {
  if (message.includes(0) || findBareLineEnd(message) !== null) return false;
  return new LineFolder().add(message) === message;
}
