// Converts messages for servers without 8BITMIME (RFC 6152), as Postfix does: parts whose encoding
// is 8bit or binary become quoted-printable. What is not declared so stays as it is.

import { isAscii } from 'node:buffer';
import { encode, wrap } from 'libqp';
import type { Clock } from '../../platform/time/clock.js';

const LF = 10;
const LINE = /[^\n]*\n|[^\n]+$/g;
const EIGHT_BIT_FIELD = /^content-transfer-encoding:\s*(?:8bit|binary)\b/i;

/** Maximum multipart nesting, like Postfix's mime_nesting_limit. */
export const NESTING_MAX = 100;

export class MimeNestingError extends Error {
  constructor() {
    super(`cannot convert to 7 bit: MIME parts are nested more than ${NESTING_MAX} levels deep`);
  }
}

/** Stops reading at the first non-ASCII chunk. */
export async function isSevenBit(message: AsyncIterable<Buffer>): Promise<boolean> {
  for await (const bytes of message) {
    if (!isAscii(bytes)) return false;
  }
  return true;
}

/** Rejects with MimeNestingError. */
export async function* toSevenBit(
  message: AsyncIterable<Buffer>,
  clock: Pick<Clock, 'endOfTurn'>,
): AsyncGenerator<Buffer> {
  const converter = new SevenBitConverter();
  let rest = Buffer.alloc(0);
  for await (const chunk of message) {
    const bytes = Buffer.concat([rest, chunk]);
    const end = bytes.lastIndexOf(LF) + 1;
    rest = bytes.subarray(end);
    const text = converter.add(bytes.toString('latin1', 0, end));
    if (text !== '') yield Buffer.from(text, 'latin1');
    // The next chunks have usually been read ahead, and other sessions must not wait for them all.
    await new Promise<void>((resolve) => clock.endOfTurn(resolve));
  }
  const text = converter.add(rest.toString('latin1')) + converter.end();
  if (text !== '') yield Buffer.from(text, 'latin1');
}

/** Works on latin1 strings, so that each character is one byte. */
class SevenBitConverter {
  /** Boundaries of the enclosing multiparts, outermost first, with the leading dashes. */
  readonly #boundaries: string[] = [];
  /** Indexes into #boundaries, for constant-time lookup at any nesting depth. */
  readonly #boundaryDepths = new Map<string, number[]>();
  /** The lines of a header that has not ended; null in a body. */
  #header: string[] | null = [];
  #encodesBody = false;

  /** Converts `text`, which must consist of complete lines. */
  add(text: string): string {
    return (text.match(LINE) ?? []).map((line) => this.#convertLine(line)).join('');
  }

  end(): string {
    return this.#header === null ? '' : this.#endHeader(this.#header);
  }

  #convertLine(line: string): string {
    const depth = line.startsWith('--') ? this.#depthOf(line.trimEnd()) : -1;
    if (depth >= 0) {
      const before = this.end();
      const isLast = line.startsWith(`${this.#boundaries[depth]}--`);
      this.#popBoundariesTo(isLast ? depth : depth + 1);
      this.#header = isLast ? null : [];
      this.#encodesBody = false;
      return before + line;
    }
    if (this.#header === null) return this.#encodesBody ? toQuotedPrintable(line) : line;
    if (line !== '\r\n') {
      this.#header.push(line);
      return '';
    }
    return this.#endHeader(this.#header) + line;
  }

  #depthOf(line: string): number {
    const innermost = (boundary: string): number =>
      this.#boundaryDepths.get(boundary)?.at(-1) ?? -1;
    return Math.max(innermost(line), line.endsWith('--') ? innermost(line.slice(0, -2)) : -1);
  }

  #pushBoundary(boundary: string): void {
    if (this.#boundaries.length >= NESTING_MAX) throw new MimeNestingError();
    const depths = this.#boundaryDepths.get(boundary) ?? [];
    depths.push(this.#boundaries.length);
    this.#boundaryDepths.set(boundary, depths);
    this.#boundaries.push(boundary);
  }

  #popBoundariesTo(depth: number): void {
    for (const boundary of this.#boundaries.splice(depth)) {
      const depths = this.#boundaryDepths.get(boundary) ?? [];
      depths.pop();
      if (depths.length === 0) this.#boundaryDepths.delete(boundary);
    }
  }

  #endHeader(lines: readonly string[]): string {
    const fields = lines.join('').split(/(?<=\r\n)(?![ \t])/);
    const type = fields.find((field) => /^content-type:/i.test(field)) ?? '';
    const [, kind = ''] = /^content-type:\s*(multipart|message)\//i.exec(type) ?? [];
    const [, inQuotes, bare] = /;\s*boundary\s*=\s*(?:"([^"]+)"|([^\s;]+))/i.exec(type) ?? [];
    const boundary = inQuotes ?? bare;
    if (/multipart/i.test(kind) && boundary !== undefined) {
      this.#pushBoundary(`--${boundary}`);
    }
    this.#header = /^content-type:\s*message\/(?:rfc822|global)\b/i.test(type) ? [] : null;
    this.#encodesBody = kind === '' && fields.some((field) => EIGHT_BIT_FIELD.test(field));
    const encoding = `Content-Transfer-Encoding: ${kind === '' ? 'quoted-printable' : '7bit'}\r\n`;
    return fields.map((field) => (EIGHT_BIT_FIELD.test(field) ? encoding : field)).join('');
  }
}

function toQuotedPrintable(line: string): string {
  const text = line.replace(/\r\n$/, '');
  // A lone CR or LF is data, but encode() leaves it as a line break.
  const escaped = encode(Buffer.from(text, 'latin1'))
    .replaceAll('\r', '=0D')
    .replaceAll('\n', '=0A');
  return wrap(escaped) + line.slice(text.length);
}
