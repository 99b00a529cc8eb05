// A streaming editor for the header of an incoming message. Like Postfix, it copes with messages
// that have no header, or that start with an mbox separator line.

import { withAuthorDomain, withRewrittenAuthors } from './author-domain.js';

const LF = 10;
/** A longer From field is passed on unchanged. */
const AUTHOR_BYTES_MAX = 1_000;
/** A line without a colon in this many bytes is not a header field. */
const NAME_BYTES_MAX = 1_000;
/** Maximum bytes of a From field that are kept for sender checks. */
const READ_BYTES_MAX = 64 * 1_024;
const FIELD = /^([!-9;-~]+)[ \t]*:/;
const MBOX_LINE = /^>*From /;
const EMPTY_LINE = Buffer.from('\r\n');
const NOTHING: Buffer = Buffer.alloc(0);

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
  /** Replaces addresses in that field if `authorDomain` is set. HeaderFacts keeps the originals. */
  readonly rewriteAuthor?: (address: string) => string | null;
  /** The fields to add at the end, each with CR LF. It may throw, which refuses the message. */
  readonly added: (facts: HeaderFacts) => string;
}

/** `header` includes the empty line after it. */
export interface Pieces {
  readonly header: Buffer;
  readonly text: Buffer;
}

/** Expects CR LF line endings. */
export class HeaderEditor {
  readonly #rules: HeaderRules;
  readonly #names = new Set<string>();
  readonly #from: string[] = [];
  #received = 0;
  /** The incomplete line at the end of the previous chunk. */
  #rest = NOTHING;
  /** A possible mbox separator, held until the next line confirms it. */
  #mboxLine = NOTHING;
  /** The name of the field that the current line belongs to. */
  #field = '';
  /** True if the previous chunk ended in the middle of a line. */
  #isInLine = false;
  /** The From field is held back until its last line, since it may need a domain. */
  #holdsAuthor = false;
  #isOver = false;

  constructor(rules: HeaderRules) {
    this.#rules = rules;
  }

  get isOver(): boolean {
    return this.#isOver;
  }

  add(chunk: Buffer): Pieces {
    if (this.#isOver) return { header: NOTHING, text: chunk };
    const bytes = this.#rest.length === 0 ? chunk : Buffer.concat([this.#rest, chunk]);
    this.#rest = NOTHING;
    const kept: Buffer[] = [];
    for (let from = 0; from < bytes.length; ) {
      const lf = bytes.indexOf(LF, from);
      const line = bytes.subarray(from, lf < 0 ? undefined : lf + 1);
      if (lf < 0 && !this.#isInLine && line.length < NAME_BYTES_MAX) {
        this.#rest = line;
        break;
      }
      if (this.#holdsAuthor && !this.#isInLine && !/[ \t]/.test(line.toString('latin1', 0, 1))) {
        kept.push(this.#releaseAuthor());
      }
      if (!this.#isInLine && !this.#startsHeaderLine(line))
        return this.#end(kept, bytes.subarray(from));
      if (this.#field === 'from') this.#read(line);
      if (this.#holdsAuthor) {
        if (this.#from[0]!.length > AUTHOR_BYTES_MAX) kept.push(this.#releaseAuthor());
      } else if (this.#field !== '' && !this.#rules.removed.has(this.#field)) kept.push(line);
      this.#isInLine = lf < 0;
      from += line.length;
    }
    return { header: Buffer.concat(kept), text: NOTHING };
  }

  /** Flushes buffered data at the end of the message. */
  end(): Pieces {
    const last = this.#rest.length > 0 ? this.add(EMPTY_LINE) : { header: NOTHING, text: NOTHING };
    if (this.#isOver) return last;
    return this.#end([last.header, this.#holdsAuthor ? this.#releaseAuthor() : NOTHING], NOTHING);
  }

  /** Whether a line belongs to the header. */
  #startsHeaderLine(line: Buffer): boolean {
    const start = line.toString('latin1', 0, NAME_BYTES_MAX);
    if (/^[ \t]/.test(start)) return this.#field !== '';
    const name = FIELD.exec(start)?.[1]?.toLowerCase();
    if (name === undefined) {
      const isFirst = this.#field === '' && this.#mboxLine.length === 0;
      if (!isFirst || !MBOX_LINE.test(start) || line.at(-1) !== LF) return false;
      this.#mboxLine = Buffer.from(line);
      return true;
    }
    this.#field = name;
    this.#names.add(name);
    if (name === 'received') this.#received += 1;
    if (name === 'from') {
      this.#holdsAuthor = this.#from.length === 0 && this.#rules.authorDomain !== undefined;
      this.#from.push('');
    }
    return true;
  }

  #releaseAuthor(): Buffer {
    const [field = ''] = this.#from;
    const { authorDomain = '', rewriteAuthor = () => null } = this.#rules;
    this.#holdsAuthor = false;
    if (field.length > AUTHOR_BYTES_MAX) return Buffer.from(field, 'latin1');
    const completed = withAuthorDomain(field, authorDomain);
    this.#from[0] = completed;
    const rewritten = withRewrittenAuthors(field, rewriteAuthor);
    if (rewritten !== field || completed === field) return Buffer.from(rewritten, 'latin1');
    return Buffer.from(withRewrittenAuthors(completed, rewriteAuthor), 'latin1');
  }

  #read(line: Buffer): void {
    const text = this.#from.pop() ?? '';
    this.#from.push(text.length < READ_BYTES_MAX ? text + line.toString('latin1') : text);
  }

  #end(kept: readonly Buffer[], rest: Buffer): Pieces {
    this.#isOver = true;
    const from = this.#from.map((text) =>
      Buffer.from(text.slice(text.indexOf(':') + 1), 'latin1').toString(),
    );
    const added = this.#rules.added({ names: this.#names, received: this.#received, from });
    const header = Buffer.concat([...kept, Buffer.from(added), EMPTY_LINE]);
    // No header field followed, so the supposed mbox separator was the first line of the body.
    if (this.#field === '' && this.#mboxLine.length > 0) {
      return { header, text: Buffer.concat([this.#mboxLine, rest]) };
    }
    const isSeparated = rest.subarray(0, EMPTY_LINE.length).equals(EMPTY_LINE);
    return { header, text: isSeparated ? rest.subarray(EMPTY_LINE.length) : rest };
  }
}
