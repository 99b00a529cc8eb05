// Decodes text files in UTF-8, or in UTF-16 with a byte order mark. Other encodings are rejected
// instead of being misread.

import { isAscii } from 'node:buffer';

/** `message` continues a sentence that begins with the name of the file. */
export class EncodingError extends Error {}

const BOMS: readonly [mark: string, encoding: string][] = [
  ['efbbbf', 'utf-8'],
  ['fffe', 'utf-16le'],
  ['feff', 'utf-16be'],
];

/** Strips the byte order mark. An EncodingError never quotes the text, which may be secret. */
export function decodeText(bytes: Buffer): string {
  if (isAscii(bytes) && !bytes.includes(0)) return bytes.latin1Slice();
  const start = bytes.toString('hex', 0, 3);
  const [mark = '', encoding = 'utf-8'] = BOMS.find(([mark]) => start.startsWith(mark)) ?? [];
  const body = bytes.subarray(mark.length / 2);
  if (encoding === 'utf-8' && body.includes(0)) {
    throw new EncodingError('has zero bytes and may be UTF-16; save it as UTF-8');
  }
  try {
    return new TextDecoder(encoding, { fatal: true, ignoreBOM: true }).decode(body);
  } catch {
    const line = encoding === 'utf-8' ? ` in line ${firstBadLine(body)}` : '';
    throw new EncodingError(
      `has bytes${line} that are not ${encoding.toUpperCase()}; save it as UTF-8`,
    );
  }
}

/** Stands for bytes that are not UTF-8. */
export const REPLACEMENT_CHARACTER = '\ufffd';

/** Like decodeText(), but leaves it to the caller to refuse values with REPLACEMENT_CHARACTER. */
export function decodeTextLossily(bytes: Buffer): string {
  return bytes.includes(0) ? decodeText(bytes) : new TextDecoder().decode(bytes);
}

function firstBadLine(bytes: Buffer): number {
  const lines = bytes.latin1Slice().split('\n');
  const isBad = (line: string): boolean => {
    const raw = Buffer.from(line, 'latin1');
    return !raw.equals(Buffer.from(raw.toString()));
  };
  return lines.findIndex(isBad) + 1;
}

/** Decodes leniently, for formats such as PEM in which only ASCII characters matter. */
export function asciiText(bytes: Buffer): string {
  let text = bytes.latin1Slice();
  try {
    text = decodeText(bytes);
  } catch (error) {
    if (!(error instanceof EncodingError)) throw error;
  }
  return linesOf(text).join('\n');
}

/** Splits on LF, CRLF or CR. */
export function linesOf(text: string): string[] {
  return text.split(/\r\n?|\n/);
}
