// Splits a server's output into SMTP replies (RFC 5321, 4.2).

import { isUtf8 } from 'node:buffer';
import { kindOfReply, type RefusalKind, UNANSWERED } from '../replies/refusal.js';

const REPLY_CODE = /^\d{3}(?!\d)/;

export interface ServerReply {
  /** 0 if the text does not begin with a reply code. */
  readonly code: number;
  /** All lines with their codes, separated by LF. */
  readonly text: string;
}

/** The server sent a reply that ends the session or the transaction. */
export class UnexpectedReplyError extends Error {
  override readonly name = 'UnexpectedReplyError';
  /** `unanswered` if the reply violates the protocol. */
  readonly kind: RefusalKind;

  constructor(reply: ServerReply) {
    super(
      REPLY_CODE.test(reply.text) || isRefusal(reply) ? reply.text : `no SMTP reply: ${reply.text}`,
    );
    this.kind = isRefusal(reply) ? kindOfReply(reply.code) : UNANSWERED;
  }
}

export function isPositive({ code }: ServerReply): boolean {
  return code >= 200 && code < 300;
}

export function isRefusal({ code }: ServerReply): boolean {
  return code >= 400 && code < 600;
}

export function requirePositive(reply: ServerReply): ServerReply {
  if (!isPositive(reply)) throw new UnexpectedReplyError(reply);
  return reply;
}

const UNREAD_BYTES_MAX = 1024 * 1024;

export class ReplyBuffer {
  /** Decoded as latin1, so that string length equals byte count. */
  readonly #completeReplies: string[] = [];
  #completeBytes = 0;
  #pendingLines = '';
  #partialLine = '';

  get hasReply(): boolean {
    return this.#completeReplies.length > 0;
  }

  get isOverfull(): boolean {
    return (
      this.#completeBytes + this.#pendingLines.length + this.#partialLine.length > UNREAD_BYTES_MAX
    );
  }

  add(chunk: Buffer): void {
    const pieces = chunk.toString('latin1').split('\n');
    pieces[0] = this.#partialLine + pieces[0];
    this.#partialLine = pieces.pop()!;
    for (const piece of pieces) {
      const line = piece.endsWith('\r') ? piece.slice(0, -1) : piece;
      // A refusal replaces an unfinished reply: postscreen may end its 220 greeting with a 521.
      if (/^[45]\d\d(?:[ -]|$)/.test(line) && line.slice(0, 3) !== this.#pendingLines.slice(0, 3))
        this.#pendingLines = '';
      if (/^\d{3}-/.test(line)) this.#pendingLines += `${line}\n`;
      else if (line.trim() !== '') this.#finishReply(line);
    }
  }

  /** Call when the server hangs up. A truncated refusal counts, but a truncated 250 does not. */
  end(): void {
    if (/^[45]\d\d[ -]/.test(this.#pendingLines + this.#partialLine))
      this.#finishReply(this.#partialLine);
    this.#partialLine = '';
  }

  take(): ServerReply | null {
    const raw = this.#completeReplies.shift();
    if (raw === undefined) return null;
    this.#completeBytes -= raw.length;
    const bytes = Buffer.from(raw, 'latin1');
    const text = isUtf8(bytes) ? bytes.toString() : raw;
    return { code: Number(REPLY_CODE.exec(text)?.[0] ?? 0), text };
  }

  #finishReply(lastLine: string): void {
    const reply = this.#pendingLines + lastLine;
    this.#completeReplies.push(reply);
    this.#completeBytes += reply.length;
    this.#pendingLines = '';
  }
}
