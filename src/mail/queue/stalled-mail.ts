// Tells mail that an outage has stopped from mail that has its own reason to wait, such as a
// mistyped domain or a full mailbox. Each message is judged by its destination.
// docs/reference/delivery.md states the rule.

import { concerns, deniesRelaying, reachOf, replyIn } from '../reply-causes.js';
import type { DestinationFigures } from './destination-figures.js';
import { isConfigured } from './destination-names.js';
import { lastDeliveryTo, lastDirectDelivery } from './last-deliveries.js';
import { addTo, emptyTally, type MessageState, type MessageTally } from './queued-messages.js';
import { DEFERRED_MAILBOXES, refusedSince } from './refusal-runs.js';

/** Greylisting and passing faults are over by then. */
export const OLD_MS = 3_600_000;
/** More than a few typos. The alert HeliosMailStalled has the same threshold. */
export const OUTAGE_MESSAGES = 10;
/** An application may write to one or two dead domains all night. */
const OUTAGE_DESTINATIONS = 3;

const FAILED_LOOKUP = /\b4\.4\.3 MX of /;

/** The messages of one destination for which `isStuck` holds. */
interface StuckMail {
  readonly all: MessageTally;
  /** If the destination may be a typo: those that count in a total outage, and without one. */
  readonly stopped: MessageTally;
  readonly unresolved: MessageTally;
  deferrals: number;
  isKnownToExist: boolean;
}

/** Judges the waiting messages one by one, and keeps only tallies. */
export class StalledMail {
  readonly #now: number;
  readonly #lastDeliveries: ReadonlyMap<string, number>;
  readonly #stuck = new Map<string, StuckMail>();

  /** `lastDeliveries` is the result of LastDeliveries.read(). */
  constructor(now: number, lastDeliveries: ReadonlyMap<string, number>) {
    this.#now = now;
    this.#lastDeliveries = lastDeliveries;
  }

  add(message: MessageState, name: string, figures: DestinationFigures): void {
    if (!isStuck(message, name, figures, this.#now, this.#lastDeliveries)) return;
    const stuck = this.#stuck.get(name) ?? {
      all: emptyTally(),
      stopped: emptyTally(),
      unresolved: emptyTally(),
      deferrals: 0,
      isKnownToExist: isConfigured(name) || figures.ordinaryAt > 0,
    };
    this.#stuck.set(name, stuck);
    addTo(stuck.all, message);
    if (stuck.isKnownToExist) return;
    const { reason: reply } = replyIn(message.reason);
    // A provider that has never taken our mail shows itself by deferring much of it.
    if (reply !== '' && !deniesRelaying(reply)) stuck.deferrals += 1;
    stuck.isKnownToExist = stuck.deferrals >= OUTAGE_MESSAGES;
    // Mail for a possible typo counts only if no MX host has taken mail since it came.
    if (message.ageMs >= this.#now - lastDirectDelivery(this.#lastDeliveries).at) return;
    addTo(stuck.stopped, message);
    // Without an attempt or an MX lookup, the destination may well be a known one.
    if (message.reason === '' || FAILED_LOOKUP.test(message.reason))
      addTo(stuck.unresolved, message);
  }

  /** The stalled messages of each destination that has any. */
  worstFirst(): [name: string, stalled: MessageTally][] {
    const stopped = [...this.#stuck.values()].filter(
      (stuck) => !stuck.isKnownToExist && stuck.stopped.count > 0,
    );
    const { hasDelivered } = lastDirectDelivery(this.#lastDeliveries);
    const unproven =
      !hasDelivered || stopped.length >= OUTAGE_DESTINATIONS ? 'stopped' : 'unresolved';
    return [...this.#stuck]
      .map(([name, stuck]): [string, MessageTally] => [
        name,
        stuck[stuck.isKnownToExist ? 'all' : unproven],
      ])
      .filter(([, { count }]) => count > 0)
      .sort(([, a], [, b]) => b.count - a.count);
  }
}

/** True if an old message waits for an idle destination, and not because of its recipient. */
function isStuck(
  { ageMs, reason, attempts, group, isBounce }: MessageState,
  name: string,
  figures: DestinationFigures,
  now: number,
  lastDeliveries: ReadonlyMap<string, number>,
): boolean {
  // Anyone can forge a sender, at any provider.
  if (ageMs < OLD_MS || (isBounce && !isConfigured(name))) return false;
  const recorded = isBounce ? figures.deliveredAt : figures.ordinaryAt;
  const deliveredAt = Math.min(
    Math.max(recorded, lastDeliveryTo(group, lastDeliveries)),
    ...Object.values(figures.hosts)
      .filter((host) => host.refusedAt > host.deliveredAt)
      .map((host) => host.deliveredAt),
  );
  if (now - deliveredAt < OLD_MS) return false;
  const reply = replyIn(reason);
  // The message waits for our own retry schedule.
  if (attempts < 2 && concerns('greylisting', reply.reason)) return false;
  const reach = reachOf(reply);
  // A smarthost whose resolver has failed says of every domain that it does not exist.
  if (reach === 'domain') return figures.domains.some((one) => reason.includes(`@${one}>`));
  if (reach !== 'unclear') return reach === 'all';
  const mailboxes = refusedSince(figures.deferrals, deliveredAt).length;
  // Without figures, a message counts unless later mail has passed it.
  return mailboxes === 0 ? now - ageMs > deliveredAt : mailboxes >= DEFERRED_MAILBOXES;
}
