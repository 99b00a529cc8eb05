// Decodes text files as browsers do: in UTF-8, or in UTF-16 with a byte order mark.

import { isUtf8 } from 'node:buffer';
import { legacyHookDecode } from '@exodus/bytes/encoding-lite.js';

/** `message` continues a sentence that begins with the name of the file. */
export class EncodingError extends Error {}

/** Stands for bytes that are not valid in the file's encoding. */
export const REPLACEMENT_CHARACTER = '\ufffd';

/** Refuses what would be misread. An EncodingError never quotes the text, which may be secret. */
export function decodeText(bytes: Buffer): string {
  const text = decodeTextLossily(bytes);
  if (!text.includes(REPLACEMENT_CHARACTER) || isUtf8(bytes)) return text;
  const line = linesOf(text).findIndex((each) => each.includes(REPLACEMENT_CHARACTER)) + 1;
  throw new EncodingError(`has bytes in line ${line} that are not UTF-8; save it as UTF-8`);
}

/** Like decodeText(), but leaves it to the caller to refuse values with REPLACEMENT_CHARACTER. */
export function decodeTextLossily(bytes: Buffer): string {
  const text = legacyHookDecode(bytes);
  if (!text.includes('\0')) return text;
  throw new EncodingError('has zero bytes and may be UTF-16; save it as UTF-8');
}

/** Never throws. For formats such as PEM, in which only ASCII characters matter. */
export function asciiText(bytes: Buffer): string {
  return linesOf(legacyHookDecode(bytes)).join('\n');
}

/** Splits on LF, CRLF or CR. */
export function linesOf(text: string): string[] {
  return text.split(/\r\n?|\n/);
}
