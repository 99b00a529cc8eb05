// The errors of the sending API, in Resend's form, and the error that stands for each SMTP refusal.

import { HttpError } from '../../platform/http/http.js';
import { KeyConflictError, KeyLimitError } from '../queue/idempotency-keys.js';
import { enhancedCode, LimitReply, type SmtpReply } from '../smtp-reply.js';

/** Resend's names. An error that names none gets the one for its status. */
const NAME_BY_STATUS: Readonly<Record<number, string>> = {
  401: 'missing_api_key',
  404: 'not_found',
  405: 'method_not_allowed',
  429: 'rate_limit_exceeded',
  500: 'internal_server_error',
  503: 'service_unavailable',
};
const RETRY_MS_DEFAULT = 5_000;
const TOO_MANY_RECIPIENTS = '4.5.3';

export class SendingError extends HttpError {
  readonly errorName: string | undefined;

  constructor(status: number, message: string, errorName?: string, retryMs = 0) {
    const seconds = String(Math.ceil((retryMs || RETRY_MS_DEFAULT) / 1_000));
    super(status, message, status === 429 || status === 503 ? { 'retry-after': seconds } : {});
    this.errorName = errorName;
  }
}

export function errorFields(error: HttpError) {
  const { status, message } = error;
  const given = error instanceof SendingError ? error.errorName : undefined;
  return {
    statusCode: status,
    name: given ?? NAME_BY_STATUS[status] ?? 'validation_error',
    message,
  };
}

/** `field` is the part of the request that was refused. */
export function errorOfReply(reply: SmtpReply, field = ''): SendingError {
  const { responseCode: code } = reply;
  const enhanced = enhancedCode(code, reply.message);
  const text = reply.message.replace(`${enhanced} `, '');
  const message = field === '' ? text : `${field}: ${text}`;
  if (reply instanceof KeyConflictError)
    return new SendingError(409, message, 'invalid_idempotent_request');
  if (reply instanceof LimitReply || reply instanceof KeyLimitError)
    return new SendingError(429, message, undefined, reply.retryAfterMs);
  if (code === 535) return new SendingError(403, 'the API key is invalid', 'invalid_api_key');
  if (code === 552) return new SendingError(413, message);
  // An SMTP client sends the other recipients separately, but a repeated request would fail again.
  if (code < 500 && enhanced !== TOO_MANY_RECIPIENTS) return new SendingError(503, message);
  return new SendingError(enhanced.startsWith('5.7.') ? 403 : 422, message);
}
