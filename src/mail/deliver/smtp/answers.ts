// Collects the replies of a destination's servers during one delivery attempt. Recipients that one
// server defers stay open, so that the next server can be tried. That server may be a backup MX
// with an outdated list of mailboxes, so it can deliver them but cannot bounce them.

import { hasVerdict, isRejected, noVerdict, type RecipientRefusal } from '../replies/refusal.js';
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
  /** The temporary replies so far, each with its server. */
  readonly #deferrals: RecipientRefusal[] = [];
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
    const replies = answer.refused.map((refusal) => ({ server: answer.server, ...refusal }));
    const all = withEarlierDeferrals(replies, this.#deferrals).map((refusal) => ({
      ...refusal,
      ...(isRejected(refusal) && unconfirmed.includes(refusal.to) && noVerdict('doubted')),
    }));
    this.#deferrals.push(...replies.filter(({ is }) => is === 'deferred'));
    const refused = all.filter(isRejected);
    const deferred = all.filter((one) => !isRejected(one));
    if (answer.accepted.length + refused.length > 0)
      this.#finalResults.push({ ...answer, refused });
    this.#openRecipients = deferred.map(({ to }) => to);
    this.#lastDeferral = { ...answer, accepted: [], refused: deferred, reply: '' };
  }

  /** Records a temporary reply for all open recipients, without making it their result. */
  noteDeferral(error: SendError): void {
    this.#deferrals.push(...refusedBy(this.#openRecipients, error).refused);
  }

  /** No further server is asked, because the last one may have the message. */
  stop(): void {
    this.#isStopped = true;
  }

  /** Fails all open recipients. `mayHaveIt`: the server may have accepted the message. */
  fail(error: SendError, mayHaveIt: boolean): void {
    this.#isStopped = mayHaveIt || isRejected(error.kind);
    if (error.kind.is === 'deferred') this.noteDeferral(error);
    if (isRejected(error.kind) && this.#deferrals.length > 0) {
      this.add(refusedBy(this.#openRecipients, error));
      return;
    }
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

/** Replaces each rejection with the last deferral of that recipient by another server, if any. */
export function withEarlierDeferrals(
  refused: readonly RecipientRefusal[],
  deferrals: readonly RecipientRefusal[],
): RecipientRefusal[] {
  return refused.map((one) => {
    if (!isRejected(one)) return one;
    return deferrals.findLast(({ to, server }) => to === one.to && server !== one.server) ?? one;
  });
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
