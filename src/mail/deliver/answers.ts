// What the servers of a destination have said about a message, one after the other. One that
// refuses recipients for now only speaks for itself, so another may be asked to take them.

import { SendError } from './send-error.js';
import { allRefused, type SendResult } from './sending.js';

export interface SentTo extends SendResult {
  /** `host:port` or `name[address]:port`, and several with commas. */
  readonly server: string;
}

export class Answers {
  /** About recipients that need no other server. */
  readonly #final: SentTo[] = [];
  #waiting: readonly string[];
  /** Why they wait; null before the first answer. */
  #last: SentTo | SendError | null = null;
  #isOver = false;

  constructor(to: readonly string[]) {
    this.#waiting = to;
  }

  /** Recipients that another server may take. */
  get open(): readonly string[] {
    return this.#isOver ? [] : this.#waiting;
  }

  get isEmpty(): boolean {
    return this.#last === null;
  }

  /**
   * An answer about each open recipient. Refusals of `unconfirmed` recipients are not permanent.
   */
  add(answer: SentTo, unconfirmed: readonly string[] = []): void {
    const all = answer.refused.map((refusal) => ({
      ...refusal,
      code: refusal.code >= 500 && unconfirmed.includes(refusal.to) ? 0 : refusal.code,
      server: answer.server,
    }));
    const refused = all.filter(({ code }) => code >= 500);
    const deferred = all.filter(({ code }) => code < 500);
    if (answer.accepted.length + refused.length > 0) this.#final.push({ ...answer, refused });
    this.#waiting = deferred.map(({ to }) => to);
    this.#last = { ...answer, accepted: [], refused: deferred, reply: '' };
  }

  /** No further server is asked, because the last one may have the message. */
  stop(): void {
    this.#isOver = true;
  }

  /** The same for all open recipients. `mayHaveIt`: nobody knows whether the server took them. */
  fail(error: SendError, mayHaveIt: boolean): void {
    this.#isOver = mayHaveIt || error.code >= 500;
    // An earlier reply tells more than that this server has given none.
    if (error.code !== 0 || mayHaveIt || this.isEmpty) this.#last = error;
  }

  /** Throws the SendError if it is about all recipients. */
  result(): SentTo {
    const last = this.#last;
    if (last === null || this.#waiting.length === 0) return joined(this.#final);
    if (!(last instanceof SendError)) return joined([...this.#final, last]);
    if (this.#final.length === 0) throw last;
    return joined([...this.#final, refusedBy(this.#waiting, last)]);
  }
}

export function refusedBy(to: readonly string[], { code, message, server }: SendError): SentTo {
  const result = allRefused(to, code, message);
  return { ...result, refused: result.refused.map((refusal) => ({ ...refusal, server })), server };
}

export function joined(results: readonly SentTo[]): SentTo {
  return {
    accepted: results.flatMap(({ accepted }) => accepted),
    refused: results.flatMap(({ refused }) => refused),
    reply: results.findLast(({ reply }) => reply !== '')?.reply ?? '',
    notifies: results.every(({ accepted, notifies }) => notifies || accepted.length === 0),
    server: [...new Set(results.map(({ server }) => server))].join(', '),
  };
}
