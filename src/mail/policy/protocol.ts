// The policy protocol of Postfix (SMTPD_POLICY_README): a request is lines of `name=value` and an
// empty line, and so is an answer.

import { OperationalError } from '../../base/errors.js';

/** Attributes by name. If a name is repeated, the last value wins. */
export type PolicyRequest = ReadonlyMap<string, string>;

/** Closes the connection without a reply, so that Postfix applies its default action. */
export class PolicyProtocolError extends OperationalError {
  constructor(text: string) {
    super('E_POLICY', text);
  }
}

/** Postfix sends less than 10 kB. */
const REQUEST_BYTES_MAX = 64 * 1024;
const LF = 0x0a;
const EMPTY = Buffer.alloc(0);

export class RequestReader {
  #partialLine: Buffer = EMPTY;
  #attributes = new Map<string, string>();
  #requestBytes = 0;

  /** True while a request is partially received. */
  get isInside(): boolean {
    return this.#requestBytes > 0 || this.#partialLine.length > 0;
  }

  /** Yields the requests that `chunk` completes. Throws PolicyProtocolError. */
  *read(chunk: Buffer): Generator<PolicyRequest> {
    const bytes =
      this.#partialLine.length === 0 ? chunk : Buffer.concat([this.#partialLine, chunk]);
    let from = 0;
    for (let end = bytes.indexOf(LF); end !== -1; end = bytes.indexOf(LF, from)) {
      const line = bytes.toString('utf8', from, end).replace(/\r$/, '');
      this.#requestBytes += end + 1 - from;
      from = end + 1;
      this.#checkSize(0);
      if (line !== '') {
        this.#addAttribute(line);
        continue;
      }
      const request = this.#attributes;
      this.#attributes = new Map();
      this.#requestBytes = 0;
      yield request;
    }
    this.#partialLine = from === bytes.length ? EMPTY : bytes.subarray(from);
    this.#checkSize(this.#partialLine.length);
  }

  #addAttribute(line: string): void {
    const at = line.indexOf('=');
    if (line.includes('\0')) throw new PolicyProtocolError('it has a NUL byte');
    if (at < 1) throw new PolicyProtocolError('a line is not name=value');
    this.#attributes.set(line.slice(0, at), line.slice(at + 1));
  }

  #checkSize(more: number): void {
    if (this.#requestBytes + more <= REQUEST_BYTES_MAX) return;
    throw new PolicyProtocolError(`it has more than ${REQUEST_BYTES_MAX / 1024} kB`);
  }
}

/** Postfix copies the action's text into its SMTP reply, so the text must be ASCII. */
export function formatAnswer(action: string): string {
  return `action=${action.replace(/[^ -~]/g, '?').slice(0, 500)}\n\n`;
}
