// A streaming editor for the header of an incoming message. Like Postfix, it copes with messages
// that have no header, or that start with an mbox separator line.

import { SmtpReply } from '../smtp-reply.js';
import { withAuthorDomain, withRecipientDomain } from './author-domain.js';
import { KEY_FIELDS } from './message-head.js';

const LF = 10;
/** Exim has the same size limit by default. Each line costs time, so short lines need their own. */
const HEADER_BYTES_MAX = 1024 * 1024;
const HEADER_LINES_MAX = 20_000;
const HEADER_TOO_LARGE = new SmtpReply(
  552,
  `5.3.4 The header is larger than the limit of ${HEADER_BYTES_MAX} bytes or ${HEADER_LINES_MAX} lines`,
);
/** A longer field with addresses is passed on unchanged. */
const AUTHOR_BYTES_MAX = 1_000;
const AUTHOR_FIELDS = ['from', 'sender', 'reply-to'];
export const AGENT_FIELDS = ['sender', 'resent-from', 'resent-sender'];
const RECIPIENT_FIELDS = ['to', 'cc'];
/** A line without a colon in this many bytes is not a header field. */
const NAME_BYTES_MAX = 1_000;
const FROM_BYTES_MAX = 64 * 1_024;
const CAPTURED_FIELDS = ['message-id', 'subject', 'content-type', ...KEY_FIELDS] as const;
const CAPTURED_BYTES_MAX = 2_000;
const FIELD_NAME = /^([!-9;-~]+)[ \t]*:/;
const MBOX_LINE = /^>*From /;
const EMPTY_LINE = Buffer.from('\r\n');
const EMPTY: Buffer = Buffer.alloc(0);

/** A field that names who sends the message on behalf of its author. */
export interface AgentField {
  readonly name: string;
  readonly value: string;
}

export interface HeaderFacts {
  /** The names of all fields, in lower case. */
  readonly names: ReadonlySet<string>;
  readonly received: number;
  /** The value of each From field. */
  readonly from: readonly string[];
  readonly agents: readonly AgentField[];
}

export interface HeaderRules {
  /** Names of fields that are removed, in lower case. */
  readonly removed: ReadonlySet<string>;
  /** Completes the address in From, Sender and Reply-To if it has no domain. */
  readonly authorDomain?: string | undefined;
  /** The same for To and Cc. */
  readonly recipientDomain?: string | undefined;
  /** Edits From, Sender and Reply-To if `authorDomain` is set. HeaderFacts keeps the originals. */
  readonly editAuthor?: (name: string, field: string) => string;
  /** Replaces each Received field. Ends with CR LF. */
  readonly received?: string | undefined;
  /** The fields to add at the end, each with CR LF. It may throw, which refuses the message. */
  readonly added: (facts: HeaderFacts) => string | Buffer;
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
  readonly #agentFields: string[] = [];
  readonly #capturedFields = new Map<string, string>();
  #isCapturing = false;
  #receivedCount = 0;
  #headerBytes = 0;
  #headerLines = 0;
  #partialLine = EMPTY;
  /** A possible mbox separator, held until the next line confirms it. */
  #mboxLine = EMPTY;
  #currentField = '';
  #isMidLine = false;
  /** An address field is held back until its last line, so that it can be edited as a whole. */
  #heldField: string | null = null;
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
    return valueIn(field).replaceAll('\r\n', '').trim();
  }

  /** Throws SmtpReply if the header is too large. */
  add(chunk: Buffer): SplitChunk {
    if (this.#isHeaderDone) return { header: EMPTY, text: chunk };
    const bytes =
      this.#partialLine.length === 0 ? chunk : Buffer.concat([this.#partialLine, chunk]);
    this.#partialLine = EMPTY;
    const kept: Buffer[] = [];
    for (let from = 0; from < bytes.length;) {
      const lf = bytes.indexOf(LF, from);
      const line = bytes.subarray(from, lf < 0 ? undefined : lf + 1);
      if (lf < 0 && !this.#isMidLine && line.length < NAME_BYTES_MAX) {
        this.#partialLine = line;
        break;
      }
      const startsField = !this.#isMidLine && !/[ \t]/.test(line.toString('latin1', 0, 1));
      if (startsField && this.#heldField !== null) kept.push(this.#flushHeld());
      if (!this.#isMidLine && !this.#acceptHeaderLine(line))
        return this.#endHeader(kept, bytes.subarray(from));
      this.#count(line);
      if (this.#currentField === 'from') appendToLast(this.#fromFields, line);
      if (AGENT_FIELDS.includes(this.#currentField)) appendToLast(this.#agentFields, line);
      if (this.#isCapturing) this.#capture(line);
      kept.push(this.#outputFor(line, startsField));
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
    return this.#endHeader([last.header, this.#flushHeld()], EMPTY);
  }

  #count(line: Buffer): void {
    this.#headerBytes += line.length;
    if (!this.#isMidLine) this.#headerLines += 1;
    if (this.#headerBytes > HEADER_BYTES_MAX || this.#headerLines > HEADER_LINES_MAX)
      throw HEADER_TOO_LARGE;
  }

  #outputFor(line: Buffer, startsField: boolean): Buffer {
    const { removed, received } = this.#rules;
    if (this.#heldField !== null) {
      this.#heldField += line.toString('latin1');
      return this.#heldField.length > AUTHOR_BYTES_MAX ? this.#flushHeld() : EMPTY;
    }
    if (this.#currentField === 'received' && received !== undefined) {
      return startsField ? Buffer.from(received) : EMPTY;
    }
    return this.#currentField === '' || removed.has(this.#currentField) ? EMPTY : line;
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
      !this.#fieldNames.has(name) &&
      (KEY_FIELDS.some((each) => each === name) || !this.#rules.removed.has(name)) &&
      CAPTURED_FIELDS.some((each) => each === name);
    this.#fieldNames.add(name);
    if (name === 'received') this.#receivedCount += 1;
    if (name === 'from') this.#fromFields.push('');
    if (AGENT_FIELDS.includes(name)) this.#agentFields.push('');
    if (this.#rules.authorDomain !== undefined && AUTHOR_FIELDS.includes(name))
      this.#heldField = '';
    if (this.#rules.recipientDomain !== undefined && RECIPIENT_FIELDS.includes(name))
      this.#heldField = '';
    return true;
  }

  #flushHeld(): Buffer {
    const { authorDomain = '', recipientDomain = '', editAuthor, removed } = this.#rules;
    const field = this.#heldField;
    const name = this.#currentField;
    this.#heldField = null;
    if (field === null) return EMPTY;
    const isWhole = field.length <= AUTHOR_BYTES_MAX;
    const isFirstFrom = name === 'from' && this.#fromFields.length === 1;
    if (isWhole && isFirstFrom) this.#fromFields[0] = withAuthorDomain(field, authorDomain);
    if (removed.has(name)) return EMPTY;
    if (isWhole && RECIPIENT_FIELDS.includes(name))
      return Buffer.from(withRecipientDomain(field, recipientDomain), 'latin1');
    const edited = isWhole && editAuthor !== undefined ? editAuthor(name, field) : field;
    return Buffer.from(isWhole ? withAuthorDomain(edited, authorDomain) : edited, 'latin1');
  }

  #capture(line: Buffer): void {
    const text = this.#capturedFields.get(this.#currentField) ?? '';
    const more = line.toString('latin1', 0, CAPTURED_BYTES_MAX - text.length);
    this.#capturedFields.set(this.#currentField, text + more);
  }

  #endHeader(kept: readonly Buffer[], rest: Buffer): SplitChunk {
    this.#isHeaderDone = true;
    const added = this.#rules.added({
      names: this.#fieldNames,
      received: this.#receivedCount,
      from: this.#fromFields.map(valueIn),
      agents: this.#agentFields.map((field) => ({
        name: FIELD_NAME.exec(field)![1]!,
        value: valueIn(field),
      })),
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

function appendToLast(fields: string[], line: Buffer): void {
  const text = fields.pop() ?? '';
  fields.push(text.length < FROM_BYTES_MAX ? text + line.toString('latin1') : text);
}

/** `field` is decoded as latin1, and its value as UTF-8. */
function valueIn(field: string): string {
  return Buffer.from(field.slice(field.indexOf(':') + 1), 'latin1').toString();
}
