// Recognizes mail for a return address that a next hop has routed back to these nodes. Anybody can
// write a queue ID into a header, and so does another cluster, so only the history proves a pass.

import { concurrencyLimit } from '../../base/async/concurrency-limit.js';
import type { Logger } from '../../observe/logger.js';
import { mailboxKey } from '../address/table-lookup.js';
import type { MailEvent } from '../history/history-types.js';
import type { HistoryRecorder } from '../history/recorder.js';
import type { Envelope } from '../message/envelope.js';
import { headerOf, QUEUE_ID_HEADER } from '../message/message-head.js';
import type { KeptMail } from '../queue/kept-mail.js';

interface ReturnedMailParts {
  readonly history: Pick<HistoryRecorder, 'eventsOf'>;
  readonly kept: KeptMail;
  readonly log: Logger;
}

const QUEUE_ID_FIELD = new RegExp(`^${QUEUE_ID_HEADER}:[ \\t]*(\\w{22}[!-~]{0,10})\\r?$`, 'gim');
/** Two rounds through these nodes and through a smarthost that is another cluster. */
const QUEUE_IDS_MAX = 4;
/** A lookup may read the history's whole index, and any client can cause one. */
const CONCURRENT_LOOKUPS = 2;
const NEVER_SENT: readonly string[] = ['bounced', 'expired', 'deleted', 'discarded', 'held'];

/** The methods take the beginning of a message, and reject if the store is unavailable. */
export class ReturnedMail {
  readonly #parts: ReturnedMailParts;
  readonly #lookups = concurrencyLimit(CONCURRENT_LOOKUPS);

  constructor(parts: ReturnedMailParts) {
    this.#parts = parts;
  }

  /** Counts only passes with the same sender and recipients, since others take other routes. */
  async countPasses(message: Buffer, { from, to }: Envelope): Promise<number> {
    let passes = 0;
    for (const id of new Set(queueIdsIn(headerOf(message)).slice(0, QUEUE_IDS_MAX))) {
      const events = await this.#lookups(() => this.#parts.history.eventsOf(id));
      if (to.every((recipient) => wasSent(events, from, recipient))) passes += 1;
    }
    return passes;
  }

  /** Call for a report that reaches no mailbox. If it is our bounce, its failure is unreported. */
  async noteUnread(message: Buffer): Promise<void> {
    const { kept, log } = this.#parts;
    const header = headerOf(message);
    // Each pass prepends an ID. The delivery status in the body names the failed job.
    const bounce = queueIdsIn(header).at(-1);
    if (bounce === undefined) return;
    const [original] = queueIdsIn(message.subarray(header.length));
    if (original === undefined) return;
    const [copy] = await kept.copiesOf([original]);
    if (!copy?.batches.some((one) => one.bounce === bounce && one.state !== 'unreported')) return;
    await kept.review(original, bounce);
    log.warn('Bounce came back without reaching a mailbox; see helios-cli queue --unreported', {
      original,
      bounce,
    });
  }
}

function queueIdsIn(text: Buffer): string[] {
  return [...text.toString('latin1').matchAll(QUEUE_ID_FIELD)].map(([, id]) => id!);
}

/** Mail can be back before its delivery is recorded. */
function wasSent(events: readonly MailEvent[], from: string, to: string): boolean {
  const last = events.findLast((event) => mailboxKey(event.to) === mailboxKey(to));
  if (last === undefined || NEVER_SENT.includes(last.type)) return false;
  return mailboxKey(last.from) === mailboxKey(from);
}
