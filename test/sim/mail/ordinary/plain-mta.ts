// A model of a plain MTA. It tries, retries by the schedule, bounces at a 5xx reply, and suppresses
// an unknown mailbox. It shares no code with the mail programs.

import { mailboxState, type RefusalCause } from '../ledger.js';
import { replyFor } from '../wording.js';
import { type OrdinaryDay, type PlannedMessage, receiverOf } from './day.js';

export interface PlainOutcome {
  readonly from: string;
  readonly to: string;
  readonly fate: 'delivered' | 'bounced' | 'expired' | 'suppressed';
  readonly at: number;
}

export const MAX_AGE_MS = 120 * 3_600_000;
const SCHEDULE_MINUTES = [1, 5, 15, 30];
const CONNECT_TIMEOUT_MS = 30_000;
const UNKNOWN_MAILBOX = /^550 5\.[14]\.1 /;

/** The delay after a 0-based attempt. */
export function plainDelayMs(attempt: number, jitter: number): number {
  return (SCHEDULE_MINUTES[attempt] ?? 60) * 60_000 * (0.9 + 0.2 * jitter);
}

export class PlainMta {
  readonly suppressed = new Set<string>();
  readonly #day: OrdinaryDay;
  readonly #sporadicLeft: Map<string, number>;

  constructor(day: OrdinaryDay) {
    this.#day = day;
    this.#sporadicLeft = new Map(day.sporadic);
  }

  send({ at, from, to: recipients }: PlannedMessage): PlainOutcome[] {
    return recipients.map((to) => ({ from, to, ...this.#deliver(to, at) }));
  }

  #deliver(to: string, queuedAt: number): Pick<PlainOutcome, 'fate' | 'at'> {
    let at = queuedAt;
    if (this.suppressed.has(to)) return { fate: 'suppressed', at };
    const hop = this.#day.smarthost ?? receiverOf(this.#day, to);
    if (hop === undefined) return { fate: 'bounced', at };
    const { wording, firstMx, downMs = 0, greylistMs = 0 } = hop;
    for (let attempt = 0; at < queuedAt + MAX_AGE_MS; attempt += 1) {
      if (firstMx === 'silent') at += CONNECT_TIMEOUT_MS;
      if (at >= downMs) {
        const cause = this.#refusalOf(to, at < queuedAt + greylistMs);
        if (cause === null) return { fate: 'delivered', at };
        const reply = replyFor(wording, cause, to, '');
        if (UNKNOWN_MAILBOX.test(reply)) this.suppressed.add(to);
        if (reply.startsWith('5')) return { fate: 'bounced', at };
      }
      at += plainDelayMs(attempt, this.#day.jitter);
    }
    return { fate: 'expired', at };
  }

  #refusalOf(to: string, isGreylisted: boolean): RefusalCause | null {
    if (receiverOf(this.#day, to) === undefined) return 'unknown domain';
    const left = this.#sporadicLeft.get(to) ?? 0;
    this.#sporadicLeft.set(to, left - 1);
    if (left > 0) return 'sporadic';
    const state = mailboxState(to);
    if (state !== 'live') return state;
    return isGreylisted ? 'greylisted' : null;
  }
}
