// Collects the bytes that cjson.encode produces, and escapes strings as lua-cjson does.

import { putLatin1, STRING_BYTES_MAX } from '../../base/text/latin1.js';

const SHARED_BUFFER_BYTES = 64 * 1024;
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

/** Shared by all outputs. LuaVm.pushBytes copies the result before a finalizer can run. */
const sharedBuffer = Buffer.allocUnsafeSlow(SHARED_BUFFER_BYTES);

export class JsonOutput {
  bytes = sharedBuffer;
  length = 0;

  putChar(char: string): void {
    this.#reserve(1);
    this.bytes[this.length++] = char.charCodeAt(0);
  }

  putText(text: string): void {
    this.#reserve(text.length);
    putLatin1(this.bytes, this.length, text);
    this.length += text.length;
  }

  /** Writes source[start, end) as a JSON string. */
  putQuoted(source: Buffer, start: number, end: number): void {
    this.#reserve(end - start + 2);
    this.bytes[this.length++] = QUOTE;
    let at = this.#putUnescaped(source, start, end);
    while (at < end) {
      this.putText(ESCAPES[source[at]!]!);
      this.#reserve(end - at);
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

  #reserve(more: number): void {
    if (this.length + more > this.bytes.length) this.#grow(this.length + more);
  }

  #grow(needed: number): void {
    // Members of 0.3.0 build a string, so all members must stop the script at that limit.
    if (needed > STRING_BYTES_MAX) throw new RangeError('Invalid string length');
    const grown = Buffer.allocUnsafeSlow(Math.min(2 * needed, STRING_BYTES_MAX));
    this.bytes.copy(grown, 0, 0, this.length);
    this.bytes = grown;
  }
}
