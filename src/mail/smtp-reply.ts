// SMTP replies and their enhanced status codes (RFC 3463).

/**
 * An SMTP rejection, to pass to an smtp-server callback. Start the text with an enhanced status
 * code; otherwise smtp-server derives one from the reply code.
 *
 * @example
 * callback(new SmtpReply(550, '5.7.1 Sender blocked'));
 */
export class SmtpReply extends Error {
  override readonly name = 'SmtpReply';
  readonly responseCode: number;

  constructor(responseCode: number, text: string) {
    super(text);
    this.responseCode = responseCode;
  }
}

/** The refusal by a rate limit or a quota. */
export class LimitReply extends SmtpReply {
  /** The time until the limit allows the request; 0 if that is unknown. */
  readonly retryAfterMs: number;

  constructor(responseCode: number, text: string, retryAfterMs: number) {
    super(responseCode, text);
    this.retryAfterMs = retryAfterMs;
  }
}

/** The refusal of a recipient who is on the suppression list. */
export class SuppressedReply extends SmtpReply {}

/**
 * Extracts the enhanced status code from `text`. Falls back to a generic one if it is missing or
 * contradicts `code`. A `code` of 0 means that there was no reply.
 */
export function enhancedCode(code: number, text: string): string {
  const [, enhanced] = /^(?:\d{3}[ -])?([245]\.\d{1,3}\.\d{1,3})(?: |$)/.exec(text) ?? [];
  const kind = code === 0 ? 4 : Math.floor(code / 100);
  if (enhanced?.startsWith(`${kind}.`)) return enhanced;
  return code === 0 ? '4.4.0' : `${kind}.0.0`;
}
