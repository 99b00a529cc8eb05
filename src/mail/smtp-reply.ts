// SMTP replies and their enhanced status codes (RFC 3463).

/**
 * A refusal that is sent to the client. The text starts with the enhanced code, which smtp-server
 * would otherwise derive from the reply code.
 */
export class SmtpReply extends Error {
  override readonly name = 'SmtpReply';
  readonly responseCode: number;

  constructor(responseCode: number, text: string) {
    super(text);
    this.responseCode = responseCode;
  }
}

/**
 * The enhanced code at the beginning of a reason, which may be a reply, or the most general one for
 * `code`, also if the reply contradicts itself; 0: no reply.
 */
export function enhancedCode(code: number, text: string): string {
  const [, enhanced] = /^(?:\d{3}[ -])?([245]\.\d{1,3}\.\d{1,3})(?: |$)/.exec(text) ?? [];
  const kind = code === 0 ? 4 : Math.floor(code / 100);
  if (enhanced?.startsWith(`${kind}.`)) return enhanced;
  return code === 0 ? '4.4.0' : `${kind}.0.0`;
}
