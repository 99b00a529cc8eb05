// Tells mail that an outage has stopped from mail that has its own reason to wait, such as a
// mistyped domain or a full mailbox. Each message is judged by its destination.
// docs/reference/delivery.md states the rule.

import { concerns, deniesRelaying, reachOf, replyIn } from '../reply-causes.js';
import { type DestinationFigures, NO_FIGURES } from './destination-figures.js';
import { destinationOfGroup, isConfigured } from './destination-names.js';
import { lastDeliveryTo, lastDirectDelivery } from './last-deliveries.js';
import { estimateOf, type SampledMessage } from './queue-sample.js';
import { DEFERRED_MAILBOXES, refusedSince } from './refusal-runs.js';

/** Greylisting and passing faults are over by then. */
export const OLD_MS = 3_600_000;
/** More than a few typos. The alert HeliosMailStalled has the same threshold. */
export const OUTAGE_MESSAGES = 10;
/** An application may write to one or two dead domains all night. */
const OUTAGE_DESTINATIONS = 3;

const FAILED_LOOKUP = /\b4\.4\.3 MX of /;

export interface DeliveryEvidence {
  readonly now: number;
  readonly figures: ReadonlyMap<string, DestinationFigures>;
  /** The result of LastDeliveries.read(). */
  readonly lastDeliveries: ReadonlyMap<string, number>;
}

export function byDestination(messages: readonly SampledMessage[]): Map<string, SampledMessage[]> {
  const groups = new Map<string, SampledMessage[]>();
  for (const message of messages) {
    const name = destinationOfGroup(message.group);
    const group = groups.get(name);
    if (group === undefined) groups.set(name, [message]);
    else group.push(message);
  }
  return groups;
}

/** The stalled messages of each destination that has any. */
export function stalledMail(
  waiting: ReadonlyMap<string, readonly SampledMessage[]>,
  evidence: DeliveryEvidence,
): Map<string, SampledMessage[]> {
  const stalled = new Map<string, SampledMessage[]>();
  const unproven: SampledMessage[] = [];
  for (const [name, messages] of waiting) {
    const figures = evidence.figures.get(name) ?? NO_FIGURES;
    const stuck = messages.filter((one) => isStuck(one, name, figures, evidence));
    if (stuck.length === 0) continue;
    if (isKnownToExist(name, figures, stuck)) stalled.set(name, stuck);
    else for (const message of stuck) unproven.push(message);
  }
  return new Map([...stalled, ...byDestination(stoppedByTotalOutage(unproven, evidence))]);
}

/** A few sampled messages may be all that there are, and must not be scaled up to an outage. */
export function stalledCount(stalled: readonly SampledMessage[]): number {
  return stalled.length < OUTAGE_MESSAGES ? stalled.length : estimateOf(stalled);
}

/** True if an old message waits for an idle destination, and not because of its recipient. */
function isStuck(
  { ageMs, reason, attempts, group, isBounce }: SampledMessage,
  name: string,
  figures: DestinationFigures,
  { now, lastDeliveries }: DeliveryEvidence,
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

/** A provider that has never taken our mail shows itself by deferring much of it. */
function isKnownToExist(
  name: string,
  { ordinaryAt }: DestinationFigures,
  stuck: readonly SampledMessage[],
): boolean {
  if (isConfigured(name) || ordinaryAt > 0) return true;
  const replies = stuck.map(({ reason }) => replyIn(reason).reason);
  return replies.filter((one) => one !== '' && !deniesRelaying(one)).length >= OUTAGE_MESSAGES;
}

/** Mail for destinations that may be typos counts only if no MX host has taken mail since it came. */
function stoppedByTotalOutage(
  messages: readonly SampledMessage[],
  { now, lastDeliveries }: DeliveryEvidence,
): SampledMessage[] {
  const { at, hasDelivered } = lastDirectDelivery(lastDeliveries);
  const stopped = messages.filter(({ ageMs }) => ageMs < now - at);
  const isOutage = !hasDelivered || byDestination(stopped).size >= OUTAGE_DESTINATIONS;
  // Without an attempt or an MX lookup, the destination may well be a known one.
  return stopped.filter(({ reason }) => isOutage || reason === '' || FAILED_LOOKUP.test(reason));
}
