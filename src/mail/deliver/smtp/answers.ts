// Collects the replies of a destination's servers during one delivery attempt. Recipients that one
// server defers stay open, so that the next server can be tried.

import { hasVerdict, isRejected, noVerdict } from '../replies/refusal.js';
import { LookupError, SendError } from '../replies/send-error.js';
import { allRefused, type SendResult } from './sending.js';

export interface SentTo extends SendResult {
  /** `host:port` or `name[address]:port`; comma-separated if several servers replied. */
  readonly server: string;
}

export class RecipientResults {
  /** Results for accepted and permanently rejected recipients. */
  readonly #finalResults: SentTo[] = [];
  #openRecipients: readonly string[];
  /** The latest result for the deferred recipients; null before the first reply. */
  #lastDeferral: SentTo | SendError | null = null;
  #isStopped = false;

  constructor(to: readonly string[]) {
    this.#openRecipients = to;
  }

  /** Recipients to offer to the next server. */
  get open(): readonly string[] {
    return this.#isStopped ? [] : this.#openRecipients;
  }

  get isEmpty(): boolean {
    return this.#lastDeferral === null;
  }

  /** Records a reply for each open recipient. A 5xx for an `unconfirmed` recipient only defers. */
  add(answer: SentTo, unconfirmed: readonly string[] = []): void {
    const all = answer.refused.map((refusal) => ({
      server: answer.server,
      ...refusal,
      ...(isRejected(refusal) && unconfirmed.includes(refusal.to) && noVerdict('doubted')),
    }));
    const refused = all.filter(isRejected);
    const deferred = all.filter((one) => !isRejected(one));
    if (answer.accepted.length + refused.length > 0)
      this.#finalResults.push({ ...answer, refused });
    this.#openRecipients = deferred.map(({ to }) => to);
    this.#lastDeferral = { ...answer, accepted: [], refused: deferred, reply: '' };
  }

  /**
   * A backup MX may have an outdated list of mailboxes. If it rejects a recipient that the previous
   * server has only deferred, the deferral takes precedence.
   */
  withEarlierDeferrals(answer: SentTo): SentTo {
    const last = this.#lastDeferral;
    if (last === null || last instanceof SendError) return answer;
    const atRcpt = last.refused.filter(({ is, stage }) => is === 'deferred' && stage === 'rcpt');
    const deferrals = new Map(atRcpt.map((one) => [one.to, one]));
    const refused = answer.refused.map((one) =>
      isRejected(one) && one.stage === 'rcpt' ? (deferrals.get(one.to) ?? one) : one,
    );
    return { ...answer, refused };
  }

  /** No further server is asked, because the last one may have the message. */
  stop(): void {
    this.#isStopped = true;
  }

  /** Fails all open recipients. `mayHaveIt`: the server may have accepted the message. */
  fail(error: SendError, mayHaveIt: boolean): void {
    this.#isStopped = mayHaveIt || isRejected(error.kind);
    // Keep an earlier SMTP reply, which is more informative than a connection error.
    if (hasVerdict(error.kind) || mayHaveIt || this.isEmpty) this.#lastDeferral = error;
  }

  /** Throws SendError if a single error applies to all recipients. */
  result(): SentTo {
    const last = this.#lastDeferral;
    if (last === null || this.#openRecipients.length === 0) return mergeResults(this.#finalResults);
    if (!(last instanceof SendError)) return mergeResults([...this.#finalResults, last]);
    if (this.#finalResults.length === 0) throw last;
    return mergeResults([...this.#finalResults, refusedBy(this.#openRecipients, last)]);
  }
}

export function refusedBy(to: readonly string[], error: SendError): SentTo {
  const { kind, message, server, stage } = error;
  const denial = error instanceof LookupError && isRejected(kind) && { isDeniedByDns: true };
  const result = allRefused(to, kind, message);
  return {
    ...result,
    refused: result.refused.map((refusal) => ({ ...refusal, server, stage, ...denial })),
    server,
  };
}

export function mergeResults(results: readonly SentTo[]): SentTo {
  const replies = results.flatMap((result) =>
    result.accepted.map((to) => [to, result.replies?.get(to) ?? result.reply] as const),
  );
  return {
    replies: new Map(replies),
    accepted: results.flatMap(({ accepted }) => accepted),
    refused: results.flatMap(({ refused }) => refused),
    reply: results.findLast(({ reply }) => reply !== '')?.reply ?? '',
    notifies: results.every(({ accepted, notifies }) => notifies || accepted.length === 0),
    server: [...new Set(results.map(({ server }) => server))].join(', '),
  };
}
