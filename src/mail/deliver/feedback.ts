// What a delivery tells the scheduler about its destination.

export type Signal =
  /** A server dealt with the message, even if it refused recipients. */
  | 'answered'
  /** A server asked us to slow down during the transaction. */
  | 'throttled'
  /** A server accepted the TCP connection but refused the session. */
  | 'refused'
  /** No TCP connection, or no greeting. */
  | 'unreachable'
  /** The login was refused. */
  | 'login'
  /** No OAuth token could be obtained for the login. */
  | 'token'
  /** Another failure that may concern this domain alone, such as its TLS policy. */
  | 'failed'
  /** Nothing was learned about the destination. */
  | 'none';

/** The step of a transaction. `data` is the DATA command, and `message` its content. */
export type TransactionStage = 'mail' | 'rcpt' | 'data' | 'message';

export interface Feedback {
  readonly signal: Signal;
  readonly reason: string;
  /** Where the transaction failed. */
  readonly stage?: TransactionStage | undefined;
}

export const NO_FEEDBACK: Feedback = { signal: 'none', reason: '' };

const THROTTLING_CODE = /^\d{3}[ -]4\.(?:3\.2|4\.5|7\.28)\b/;
const THROTTLING_TEXT =
  /\brate.?limit|throttl|slow down|server busy|too (?:many|much) (?:con|mail|messages|sessions)/i;
/** A busy mailbox and greylisting say nothing about the load on the destination. */
const RECIPIENT_DEFERRAL = /^\d{3}[ -]4\.[12]\.|gr[ae]y.?list/i;

export function isLoginFailure(signal: Signal): boolean {
  return signal === 'login' || signal === 'token';
}

export function isThrottling({ code, reason }: { code: number; reason: string }): boolean {
  if (code < 400 || code >= 500 || RECIPIENT_DEFERRAL.test(reason)) return false;
  return code === 421 || THROTTLING_CODE.test(reason) || THROTTLING_TEXT.test(reason);
}
