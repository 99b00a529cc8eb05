// Writes the strings and numbers of cjson.encode as lua-cjson does.

import { ByteOutput } from './byte-output.js';
import { PLAIN_BYTES_MAX, putPlainGeneral } from './number-format.js';

const QUOTE = 0x22;
const ASCII_DEL = 0x7f;
const SHORT_ESCAPES: Readonly<Record<string, string>> = {
  '"': '\\"',
  '\\': '\\\\',
  '/': '\\/',
  '\b': '\\b',
  '\t': '\\t',
  '\n': '\\n',
  '\f': '\\f',
  '\r': '\\r',
};

/** The escape sequence for each byte value; empty if the byte needs none. */
const ESCAPES = Array.from({ length: 256 }, (_, byte) => {
  const isControl = byte < 0x20 || byte === ASCII_DEL;
  const unicode = isControl ? `\\u${byte.toString(16).padStart(4, '0')}` : '';
  return SHORT_ESCAPES[String.fromCharCode(byte)] ?? unicode;
});
const ESCAPE_LENGTHS = Uint8Array.from(ESCAPES, (text) => text.length);

export class JsonOutput extends ByteOutput {
  putChar(char: string): void {
    this.putByte(char.charCodeAt(0));
  }

  /** Returns false, and writes nothing, if the number may need an exponent. */
  putPlainNumber(value: number, precision: number): boolean {
    this.reserve(PLAIN_BYTES_MAX);
    const end = putPlainGeneral(this.bytes, this.length, value, precision);
    if (end >= 0) this.length = end;
    return end >= 0;
  }

  /** Writes source[start, end) as a JSON string. */
  putQuoted(source: Buffer, start: number, end: number): void {
    this.reserve(end - start + 2);
    this.bytes[this.length++] = QUOTE;
    let at = this.#putUnescaped(source, start, end);
    while (at < end) {
      this.putText(ESCAPES[source[at]!]!);
      this.reserve(end - at);
      at = this.#putUnescaped(source, at + 1, end);
    }
    this.bytes[this.length++] = QUOTE;
  }

  /** Copies up to the first byte that needs an escape, and returns its position. */
  #putUnescaped(source: Buffer, start: number, end: number): number {
    const { bytes } = this;
    const shift = this.length - start;
    let at = start;
    for (; at < end; at++) {
      const byte = source[at]!;
      if (ESCAPE_LENGTHS[byte] !== 0) break;
      bytes[at + shift] = byte;
    }
    this.length = at + shift;
    return at;
  }
}
