// A streaming editor for the header of an incoming message. Like Postfix, it copes with messages
// that have no header, or that start with an mbox separator line.

import { withAuthorDomain, withRewrittenAuthors } from './author-domain.js';

const LF = 10;
/** A longer From field is passed on unchanged. */
const AUTHOR_BYTES_MAX = 1_000;
/** A line without a colon in this many bytes is not a header field. */
const NAME_BYTES_MAX = 1_000;
const FROM_BYTES_MAX = 64 * 1_024;
const CAPTURED_FIELDS = ['message-id', 'subject'] as const;
const CAPTURED_BYTES_MAX = 2_000;
const FIELD_NAME = /^([!-9;-~]+)[ \t]*:/;
const MBOX_LINE = /^>*From /;
const EMPTY_LINE = Buffer.from('\r\n');
const EMPTY: Buffer = Buffer.alloc(0);

export interface HeaderFacts {
  /** The names of all fields, in lower case. */
  readonly names: ReadonlySet<string>;
  readonly received: number;
  /** The value of each From field. */
  readonly from: readonly string[];
}

export interface HeaderRules {
  /** Names of fields that are removed, in lower case. */
  readonly removed: ReadonlySet<string>;
  /** Completes the address in the first From field if it has no domain. */
  readonly authorDomain?: string | undefined;
  /** Rewrites From addresses if `authorDomain` is set. HeaderFacts keeps the originals. */
  readonly rewriteAuthor?: (address: string) => string | null;
  /** The fields to add at the end, each with CR LF. It may throw, which refuses the message. */
  readonly added: (facts: HeaderFacts) => string;
}

/** A chunk split into header bytes, including the empty line, and body text. */
export interface SplitChunk {
  readonly header: Buffer;
  readonly text: Buffer;
}

/** Expects CR LF line endings. */
export class HeaderEditor {
  readonly #rules: HeaderRules;
  readonly #fieldNames = new Set<string>();
  readonly #fromFields: string[] = [];
  readonly #capturedFields = new Map<string, string>();
  #isCapturing = false;
  #receivedCount = 0;
  #partialLine = EMPTY;
  /** A possible mbox separator, held until the next line confirms it. */
  #mboxLine = EMPTY;
  #currentField = '';
  #isMidLine = false;
  /** The From field is held back until its last line, since it may need a domain. */
  #isHoldingFrom = false;
  #isHeaderDone = false;

  constructor(rules: HeaderRules) {
    this.#rules = rules;
  }

  get isOver(): boolean {
    return this.#isHeaderDone;
  }

  /** The unfolded beginning of the first field with this name; null if there is none. */
  fieldValue(name: (typeof CAPTURED_FIELDS)[number]): string | null {
    const field = this.#capturedFields.get(name);
    if (field === undefined) return null;
    const value = Buffer.from(field.slice(field.indexOf(':') + 1), 'latin1').toString();
    return value.replaceAll('\r\n', '').trim();
  }

  add(chunk: Buffer): SplitChunk {
    if (this.#isHeaderDone) return { header: EMPTY, text: chunk };
    const bytes =
      this.#partialLine.length === 0 ? chunk : Buffer.concat([this.#partialLine, chunk]);
    this.#partialLine = EMPTY;
    const kept: Buffer[] = [];
    for (let from = 0; from < bytes.length; ) {
      const lf = bytes.indexOf(LF, from);
      const line = bytes.subarray(from, lf < 0 ? undefined : lf + 1);
      if (lf < 0 && !this.#isMidLine && line.length < NAME_BYTES_MAX) {
        this.#partialLine = line;
        break;
      }
      if (this.#isHoldingFrom && !this.#isMidLine && !/[ \t]/.test(line.toString('latin1', 0, 1))) {
        kept.push(this.#flushFrom());
      }
      if (!this.#isMidLine && !this.#acceptHeaderLine(line))
        return this.#endHeader(kept, bytes.subarray(from));
      if (this.#currentField === 'from') this.#appendToFrom(line);
      if (this.#isCapturing) this.#capture(line);
      if (this.#isHoldingFrom) {
        if (this.#fromFields[0]!.length > AUTHOR_BYTES_MAX) kept.push(this.#flushFrom());
      } else if (this.#currentField !== '' && !this.#rules.removed.has(this.#currentField))
        kept.push(line);
      this.#isMidLine = lf < 0;
      from += line.length;
    }
    return { header: Buffer.concat(kept), text: EMPTY };
  }

  /** Flushes buffered data at the end of the message. */
  end(): SplitChunk {
    const last =
      this.#partialLine.length > 0 ? this.add(EMPTY_LINE) : { header: EMPTY, text: EMPTY };
    if (this.#isHeaderDone) return last;
    return this.#endHeader([last.header, this.#isHoldingFrom ? this.#flushFrom() : EMPTY], EMPTY);
  }

  /** Records the field that this line starts. Returns false if the header has ended. */
  #acceptHeaderLine(line: Buffer): boolean {
    const start = line.toString('latin1', 0, NAME_BYTES_MAX);
    if (/^[ \t]/.test(start)) return this.#currentField !== '';
    const name = FIELD_NAME.exec(start)?.[1]?.toLowerCase();
    if (name === undefined) {
      const isFirst = this.#currentField === '' && this.#mboxLine.length === 0;
      if (!isFirst || !MBOX_LINE.test(start) || line.at(-1) !== LF) return false;
      this.#mboxLine = Buffer.from(line);
      return true;
    }
    this.#currentField = name;
    this.#isCapturing =
      !this.#fieldNames.has(name) && CAPTURED_FIELDS.some((each) => each === name);
    this.#fieldNames.add(name);
    if (name === 'received') this.#receivedCount += 1;
    if (name === 'from') {
      this.#isHoldingFrom = this.#fromFields.length === 0 && this.#rules.authorDomain !== undefined;
      this.#fromFields.push('');
    }
    return true;
  }

  #flushFrom(): Buffer {
    const [field = ''] = this.#fromFields;
    const { authorDomain = '', rewriteAuthor = () => null } = this.#rules;
    this.#isHoldingFrom = false;
    if (field.length > AUTHOR_BYTES_MAX) return Buffer.from(field, 'latin1');
    const completed = withAuthorDomain(field, authorDomain);
    this.#fromFields[0] = completed;
    const rewritten = withRewrittenAuthors(field, rewriteAuthor);
    if (rewritten !== field || completed === field) return Buffer.from(rewritten, 'latin1');
    return Buffer.from(withRewrittenAuthors(completed, rewriteAuthor), 'latin1');
  }

  #capture(line: Buffer): void {
    const text = this.#capturedFields.get(this.#currentField) ?? '';
    const more = line.toString('latin1', 0, CAPTURED_BYTES_MAX - text.length);
    this.#capturedFields.set(this.#currentField, text + more);
  }

  #appendToFrom(line: Buffer): void {
    const text = this.#fromFields.pop() ?? '';
    this.#fromFields.push(text.length < FROM_BYTES_MAX ? text + line.toString('latin1') : text);
  }

  #endHeader(kept: readonly Buffer[], rest: Buffer): SplitChunk {
    this.#isHeaderDone = true;
    const from = this.#fromFields.map((text) =>
      Buffer.from(text.slice(text.indexOf(':') + 1), 'latin1').toString(),
    );
    const added = this.#rules.added({
      names: this.#fieldNames,
      received: this.#receivedCount,
      from,
    });
    const header = Buffer.concat([...kept, Buffer.from(added), EMPTY_LINE]);
    // No header field followed, so the supposed mbox separator was the first line of the body.
    if (this.#currentField === '' && this.#mboxLine.length > 0) {
      return { header, text: Buffer.concat([this.#mboxLine, rest]) };
    }
    const isSeparated = rest.subarray(0, EMPTY_LINE.length).equals(EMPTY_LINE);
    return { header, text: isSeparated ? rest.subarray(EMPTY_LINE.length) : rest };
  }
}
