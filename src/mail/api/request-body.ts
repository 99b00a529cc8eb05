// Parses the JSON of a request from its bytes, so that memory does not depend on what they contain.
// JSON.parse() would hold the body as text and again as values, both at twice their size after one
// character outside Latin-1, and would turn each byte in an attachment's list into a value.

import { isUtf8 } from 'node:buffer';
import { JSON_VALUES_MAX } from '../../service/json-limit.js';
import { SendingError } from './errors.js';

/** Stands for the string of a text or an attachment, and for any that is too long for a header. */
export class RawText {
  /** UTF-8. */
  readonly bytes: Buffer;

  constructor(bytes: Buffer) {
    this.bytes = bytes;
  }
}

const SPACE = 0x20;
const QUOTE = 0x22;
const COMMA = 0x2c;
const ZERO = 0x30;
const COLON = 0x3a;
const LIST_START = 0x5b;
const BACKSLASH = 0x5c;
const LIST_END = 0x5d;
const LETTER_U = 0x75;
const OBJECT_START = 0x7b;
const OBJECT_END = 0x7d;
const WHITE_SPACE = new Set(Buffer.from(' \t\r\n'));
const LITERAL = /^[\w.+-]*/;
const LITERAL_BYTES_MAX = 32;
const TEXT_FIELDS = ['text', 'html', 'content'];
/** The second is that of a Buffer's JSON. */
const BYTE_FIELDS = ['content', 'data'];
/** More than a header field takes, even if all its characters are escaped. */
const SLICE_BYTES = 32 * 1_024;
/** All other strings take several times their size until they are in a header. */
const FIELD_BYTES_MAX = 4 * 2 ** 20;
const NAME_LENGTH_MAX = 500;
const DEPTH_MAX = 20;

/**
 * Like JSON.parse(), but some strings become a RawText, and an attachment's list of bytes a
 * Buffer. Overwrites `body`. Throws a SendingError.
 */
export function parseRequestBody(body: Buffer): unknown {
  if (!isUtf8(body)) throw new SendingError(400, 'the body is not UTF-8');
  return new BodyParser(body).parse();
}

class BodyParser {
  readonly #body: Buffer;
  #at = 0;
  #valueCount = 0;
  #fieldBytes = 0;

  constructor(body: Buffer) {
    this.#body = body;
  }

  parse(): unknown {
    const value = this.#value(0);
    if (this.#peek() !== undefined) throw this.#syntaxError();
    return value;
  }

  #value(depth: number, isText = false): unknown {
    this.#valueCount += 1;
    if (this.#valueCount > JSON_VALUES_MAX || depth > DEPTH_MAX) {
      const expected = `at most ${JSON_VALUES_MAX}, in ${DEPTH_MAX} levels`;
      throw new SendingError(413, `the body has too many JSON values; expected ${expected}`);
    }
    if (this.#fieldBytes > FIELD_BYTES_MAX) {
      const what = 'addresses, subjects, header fields, file names and tags';
      throw new SendingError(413, `expected at most ${FIELD_BYTES_MAX} bytes in all ${what}`);
    }
    if (this.#take(QUOTE)) return this.#string(isText);
    if (this.#take(LIST_START)) return this.#items(LIST_END, () => this.#value(depth + 1));
    if (this.#take(OBJECT_START))
      return Object.fromEntries(this.#items(OBJECT_END, () => this.#field(depth + 1)));
    const ahead = this.#body.toString('latin1', this.#at, this.#at + LITERAL_BYTES_MAX);
    const [literal] = LITERAL.exec(ahead)!;
    this.#at += literal.length;
    return this.#scalar(literal);
  }

  #items<T>(end: number, read: () => T): T[] {
    const items: T[] = [];
    while (!this.#take(end)) {
      if (items.length > 0 && !this.#take(COMMA)) throw this.#syntaxError();
      items.push(read());
    }
    return items;
  }

  #field(depth: number): [name: string, value: unknown] {
    const name = this.#take(QUOTE) ? this.#string(false) : null;
    if (name === null || !this.#take(COLON)) throw this.#syntaxError();
    if (typeof name !== 'string' || name.length > NAME_LENGTH_MAX)
      throw new SendingError(422, `expected at most ${NAME_LENGTH_MAX} characters in a field name`);
    const start = this.#at;
    const bytes = BYTE_FIELDS.includes(name) && this.#take(LIST_START) ? this.#bytes() : null;
    if (bytes === null) this.#at = start;
    return [name, bytes ?? this.#value(depth, TEXT_FIELDS.includes(name))];
  }

  /** The rest of a list. Null unless it has only bytes. */
  #bytes(): Buffer | null {
    const body = this.#body;
    const end = body.indexOf(LIST_END, this.#at);
    if (end < 0) return null;
    const bytes = Buffer.allocUnsafe(Math.ceil((end - this.#at) / 2));
    let length = 0;
    for (; !this.#take(LIST_END); length += 1) {
      if (length > 0 && !this.#take(COMMA)) return null;
      this.#peek();
      const start = this.#at;
      let byte = 0;
      for (; isDigit(body[this.#at]); this.#at += 1) byte = 10 * byte + body[this.#at]! - ZERO;
      const hasLeadingZero = body[start] === ZERO && this.#at > start + 1;
      if (this.#at === start || hasLeadingZero || byte > 255) return null;
      bytes[length] = byte;
    }
    return bytes.subarray(0, length);
  }

  /** The rest of a string. No escape is shorter than its character, so it is decoded in place. */
  #string(isText: boolean): string | RawText {
    const body = this.#body;
    const start = this.#at;
    for (let end = start; ;) {
      const from = this.#at;
      this.#at = endOfSlice(body, from);
      if (this.#at >= body.length) throw this.#syntaxError();
      const text = this.#scalar(`"${body.toString('utf8', from, this.#at)}"`) as string;
      const isLast = body[this.#at] === QUOTE;
      if (isLast) this.#at += 1;
      if (isLast && from === start && !isText) {
        this.#fieldBytes += Buffer.byteLength(text);
        return text;
      }
      end += body.write(text, end);
      if (isLast) return new RawText(body.subarray(start, end));
    }
  }

  #scalar(json: string): unknown {
    try {
      return JSON.parse(json);
    } catch {
      throw this.#syntaxError();
    }
  }

  /** The next byte that is not white space. */
  #peek(): number | undefined {
    const body = this.#body;
    while (body[this.#at]! <= SPACE && WHITE_SPACE.has(body[this.#at]!)) this.#at += 1;
    return body[this.#at];
  }

  #take(byte: number): boolean {
    if (this.#peek() !== byte) return false;
    this.#at += 1;
    return true;
  }

  #syntaxError(): SendingError {
    return new SendingError(400, `the body is not JSON: invalid syntax up to byte ${this.#at}`);
  }
}

function isDigit(byte = 0): boolean {
  return byte >= ZERO && byte <= ZERO + 9;
}

/** The position of the string's closing quote, or of a character boundary after SLICE_BYTES. */
function endOfSlice(body: Buffer, from: number): number {
  const slice = body.subarray(from, from + SLICE_BYTES);
  const limit = from + slice.length;
  // The native search skips most of an attachment.
  const isPlain = !slice.includes(QUOTE) && !slice.includes(BACKSLASH);
  let at = isPlain ? limit : from;
  for (let byte = body[at]; byte !== QUOTE; byte = body[at]) {
    if (at >= limit && !continuesCharacter(body, at)) break;
    if (byte !== BACKSLASH) at += 1;
    else at += body[at + 1] === LETTER_U ? 6 : 2;
  }
  return at;
}

/** True within a UTF-8 sequence, and between two escaped halves of a surrogate pair. */
function continuesCharacter(body: Buffer, at: number): boolean {
  const around = body.toString('latin1', at - 6, at + 4);
  return (body[at]! & 0xc0) === 0x80 || /^\\ud[89ab]..\\ud[c-f]/i.test(around);
}
