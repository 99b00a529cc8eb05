// Converts keys and values, which are arbitrary bytes, to text that is safe to display, and back.

import { isUtf8 } from 'node:buffer';
import type { ValueText } from '../../../base/reports/inspection.js';

/** Longer names are truncated, and cannot be opened in the key browser. */
export const NAME_BYTES_MAX = 1024;

const UNSAFE_IN_NAME = /[\\\p{Cc}\p{Cf}\u2028\u2029]/gu;
const UNSAFE_IN_VALUE = /(?![\t\n\r])[\p{Cc}\u202a-\u202e\u2066-\u2069]/u;
const ESCAPE_SEQUENCE = /\\(?:\\|x([0-9a-fA-F]{2}))/g;
const ESCAPE_OR_BACKSLASH = /\\(?:\\|x([0-9a-fA-F]{2}))?/g;
const ESCAPES = Array.from({ length: 256 }, (_, byte) => {
  if (byte === 0x5c) return '\\\\';
  const isPrintable = byte >= 0x20 && byte < 0x7f;
  return isPrintable ? String.fromCharCode(byte) : `\\x${byte.toString(16).padStart(2, '0')}`;
});

/** Encodes text as UTF-8, with one character per byte. */
export function utf8Bytes(text: string): string {
  return Buffer.from(text).latin1Slice();
}

function escapeBytes(bytes: Buffer): string {
  return Array.from(bytes, (byte) => ESCAPES[byte]).join('');
}

/** `parseName` reverses this, unless the name was truncated. */
export function formatName(name: string, bytesMax = NAME_BYTES_MAX): string {
  const bytes = Buffer.from(name.slice(0, bytesMax), 'latin1');
  const text = isUtf8(bytes)
    ? bytes.toString().replace(UNSAFE_IN_NAME, (unsafe) => escapeBytes(Buffer.from(unsafe)))
    : escapeBytes(bytes);
  return name.length > bytesMax ? `${text}…` : text;
}

export function parseName(text: string): string {
  return utf8Bytes(text).replace(ESCAPE_SEQUENCE, (_, hex?: string) => escapedByte(hex));
}

/**
 * Like `parseName`, but an escaped byte never acts as a wildcard. A single backslash may escape a
 * wildcard, as in `cart\[*`, or belong to the name, as in `App\Models\*`. Returns both readings.
 */
export function parsePatterns(text: string): string[] {
  const readings = [ESCAPE_SEQUENCE, ESCAPE_OR_BACKSLASH].map((escapes) =>
    utf8Bytes(text).replace(escapes, (_, hex?: string) => `\\${escapedByte(hex)}`),
  );
  return [...new Set(readings)];
}

function escapedByte(hex: string | undefined): string {
  return hex === undefined ? '\\' : String.fromCharCode(Number.parseInt(hex, 16));
}

/** Truncates a value between UTF-8 characters, and escapes it unless it is plain text. */
export function formatValue(value: string, bytesMax: number): ValueText {
  let end = Math.min(value.length, bytesMax);
  while (end > bytesMax - 3 && (value.charCodeAt(end) & 0xc0) === 0x80) end--;
  const bytes = Buffer.from(value.slice(0, end), 'latin1');
  const text = bytes.toString();
  const binary = !isUtf8(bytes) || UNSAFE_IN_VALUE.test(text);
  return { text: binary ? escapeBytes(bytes) : text, binary, omitted_bytes: value.length - end };
}
