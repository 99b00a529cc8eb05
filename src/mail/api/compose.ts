// Turns a request into a MIME message. It is encoded a slice at a time, as the node reads it.

import { buildHeaderValue, quoteString } from 'nodemailer/lib/mime-funcs';
import * as quotedPrintable from 'nodemailer/lib/qp';
import type { Entropy } from '../../platform/crypto/entropy.js';
import { findBareLineEnd } from '../message/line-ends.js';
import type { MessageData } from '../receive/intake.js';
import type { MailAttachment } from './attachment.js';
import type { Email } from './email.js';
import { addressField, callerField, folded, phraseText, textField } from './header-fields.js';

interface MimePart {
  /** The part's header, the empty line and its content. */
  readonly pieces: Iterable<string | Buffer>;
  readonly isEightBit: boolean;
}

const LF = 10;
const CR = 13;
const LINE_LENGTH = 76;
const BYTES_PER_LINE = 57;
const SLICE_BYTES = 1_024 * BYTES_PER_LINE;
/** Quoted-printable is encoded in one piece, so a longer text goes as base64. */
const READABLE_BYTES_MAX = 512 * 1_024;
/** Base64 has about this factor, so other scripts are shorter in it. */
const READABLE_GROWTH_MAX = 1.4;

/** Intake adds Date and Message-ID, unless the request has them. */
export function composeMessage(email: Email, entropy: Entropy): MessageData {
  const { text, html, attachments } = email;
  const boundary = entropy.uuid();
  const hasHtml = html !== undefined && html.length > 0;
  const { related = [], attached = [] } = Object.groupBy(
    attachments.map(attachmentPart),
    (_, at) => (hasHtml && attachments[at]!.id !== undefined ? 'related' : 'attached'),
  );
  const versions: MimePart[] = [];
  if (text?.length || !hasHtml) versions.push(textPart('plain', text ?? Buffer.alloc(0)));
  if (hasHtml) versions.push(multipart('related', boundary, [textPart('html', html), ...related]));
  const readable = multipart('alternative', boundary, versions);
  const { pieces } = multipart('mixed', boundary, [readable, ...attached]);
  return { chunks: inChunks(Iterator.concat(headerOf(email), pieces)), abort() {} };
}

function* headerOf(email: Email): Generator<string> {
  yield addressField('From', [email.from]);
  yield addressField('To', email.to);
  yield addressField('Cc', email.cc);
  yield addressField('Reply-To', email.reply_to);
  yield textField('Subject', email.subject);
  for (const [name, value] of Object.entries(email.headers)) {
    const isOverridden = email.reply_to.length > 0 && name.toLowerCase() === 'reply-to';
    if (!isOverridden) yield callerField(name, value)!;
  }
  yield 'MIME-Version: 1.0\r\n';
}

/** A single part needs no wrapper. */
function multipart(subtype: string, unique: string, parts: readonly MimePart[]): MimePart {
  if (parts.length === 1) return parts[0]!;
  const boundary = `${subtype}-${unique}`;
  const isEightBit = parts.some((part) => part.isEightBit);
  const root = subtype === 'related' ? '; type="text/html"' : '';
  function* pieces(): Generator<string | Buffer> {
    yield folded('Content-Type', `multipart/${subtype}${root}; boundary="${boundary}"`);
    if (isEightBit) yield 'Content-Transfer-Encoding: 8bit\r\n';
    for (const part of parts) {
      yield `\r\n--${boundary}\r\n`;
      yield* part.pieces;
    }
    yield `\r\n--${boundary}--\r\n`;
  }
  return { pieces: pieces(), isEightBit };
}

function textPart(subtype: string, text: Buffer): MimePart {
  function* pieces(): Generator<string | Buffer> {
    const content = withCrLf(text);
    const readable = content.length <= READABLE_BYTES_MAX ? quotedPrintable.encode(content) : null;
    const isReadable = readable !== null && readable.length <= READABLE_GROWTH_MAX * content.length;
    yield `Content-Type: text/${subtype}; charset=utf-8\r\n`;
    yield `Content-Transfer-Encoding: ${isReadable ? 'quoted-printable' : 'base64'}\r\n\r\n`;
    if (!isReadable) return yield* slicesOf(content, 'base64');
    const wrapped = (line: string): string => quotedPrintable.wrap(line, LINE_LENGTH);
    yield readable.replace(/^.{77,}/gm, wrapped);
  }
  return { pieces: pieces(), isEightBit: false };
}

/** Base64 hides line ends from the node, so they become CR LF here (RFC 2045 section 6.8). */
function withCrLf(text: Buffer): Buffer {
  if (findBareLineEnd(text) === null) return text;
  // The untouched rest of the buffer uses no memory.
  const result = Buffer.allocUnsafe(2 * text.length);
  let length = 0;
  for (let at = 0; at < text.length; at += 1) {
    const byte = text[at]!;
    if (byte === CR && text[at + 1] === LF) continue;
    if (byte === CR || byte === LF) result[length++] = CR;
    result[length++] = byte === CR ? LF : byte;
  }
  return result.subarray(0, length);
}

function attachmentPart(attachment: MailAttachment, index: number): MimePart {
  const { bytes, type, params, encoding, id, extension } = attachment;
  const { filename = `attachment-${index + 1}.${extension}` } = attachment;
  function* pieces(): Generator<string | Buffer> {
    const others = Object.entries(params).filter(([key]) => !filename || !/^name\b/.test(key));
    const contentType = buildHeaderValue({ value: type, params: Object.fromEntries(others) });
    // Programs that lack RFC 2231 read this parameter, and expect encoded words in it.
    const name = filename ? phraseText(filename).replace(/^[^"].*/, quoteString) : '';
    yield folded('Content-Type', contentType + (name && `; name=${name}`));
    const value = id !== undefined && type.startsWith('image/') ? 'inline' : 'attachment';
    yield folded(
      'Content-Disposition',
      buildHeaderValue({ value, params: filename ? { filename } : {} }),
    );
    if (id !== undefined) yield `Content-ID: <${id.replace(/^<|>$/g, '')}>\r\n`;
    yield `Content-Transfer-Encoding: ${encoding}\r\n\r\n`;
    yield* slicesOf(bytes, encoding);
  }
  return { pieces: pieces(), isEightBit: encoding === '8bit' };
}

function* slicesOf(content: Buffer, encoding: MailAttachment['encoding']): Generator<Buffer> {
  for (let at = 0; at < content.length; at += SLICE_BYTES) {
    const slice = content.subarray(at, at + SLICE_BYTES);
    if (encoding !== 'base64') yield slice;
    else yield Buffer.from(slice.toString('base64').replace(/.{1,76}/g, '$&\r\n'), 'latin1');
  }
}

/** Joins small pieces, since the node has a fixed cost for each chunk. */
async function* inChunks(pieces: Iterable<string | Buffer>): AsyncGenerator<Buffer> {
  const pending: Buffer[] = [];
  let bytes = 0;
  for (const piece of pieces) {
    pending.push(typeof piece === 'string' ? Buffer.from(piece) : piece);
    bytes += piece.length;
    if (bytes < SLICE_BYTES) continue;
    yield Buffer.concat(pending.splice(0));
    bytes = 0;
  }
  yield Buffer.concat(pending);
}
