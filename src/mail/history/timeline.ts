// Turns the events of a message into a timeline and an outcome for each recipient. For a recipient
// without a final event, the queue decides: it is either still waiting, or unrecorded.

import { isFinal, safeText } from './events.js';
import type { MailEvent, MessageHistory, RecipientHistory } from './history-types.js';
import type { HistoryView } from './view.js';

/** Finds those of the queue entries that still await delivery. */
export type QueueLookup = (
  entryIds: readonly string[],
) => Promise<readonly { readonly to: readonly string[]; readonly isHeld: boolean }[]>;

type WaitingState = 'held' | 'pending';

/** Null if the history has no event of the message. */
export async function readTimeline(
  view: HistoryView,
  lookUp: QueueLookup,
  id: string,
): Promise<MessageHistory | null> {
  const events = await view.eventsOf(id);
  if (events.length === 0) return null;
  const recorded = timelineOf(events);
  const open = recorded.recipients.filter(({ outcome }) => !isFinal(outcome));
  if (open.length === 0) return recorded;
  const entryIds = new Set(open.map((recipient) => recipient.events[0]!.entryId ?? id));
  const waiting = new Map<string, WaitingState>();
  for (const { to, isHeld } of await lookUp([...entryIds])) {
    for (const address of to) waiting.set(safeText(address), isHeld ? 'held' : 'pending');
  }
  if (open.every(({ to }) => waiting.has(to))) return timelineOf(events, waiting);
  // A recipient may have been delivered since its events were read.
  await view.catchUp();
  return timelineOf(await view.eventsOf(id), waiting);
}

/** `events` belong to one message and must not be empty. */
export function timelineOf(
  events: readonly MailEvent[],
  waiting: ReadonlyMap<string, WaitingState> = new Map(),
): MessageHistory {
  const { queueId: id, from, messageId = '', user = '' } = events[0]!;
  const origin = events.find(({ type }) => ['accepted', 'refused', 'unmatched'].includes(type));
  const byRecipient = new Map<string, MailEvent[]>();
  for (const event of events) {
    const own = byRecipient.get(event.to);
    if (own === undefined) byRecipient.set(event.to, [event]);
    // A stored complaint is not marked `late`.
    else if (event.late || event.type === 'complained') own.push(event);
    // An operator's action or the notice of a pause can race with the delivery.
    else if (!isFinal(own.at(-1)!.type)) own.push(event);
    // Deleting a message does not stop a delivery that is under way.
    else if (own.at(-1)!.type === 'deleted' && event.type === 'delivered') own.push(event);
  }
  return {
    id,
    from,
    messageId,
    subject: origin?.subject ?? '',
    bytes: origin?.bytes ?? null,
    receivedAt: origin?.at ?? null,
    node: origin?.node ?? '',
    client: origin?.client ?? '',
    user,
    recipients: [...byRecipient].map(([to, own]) => recipientOf(own, waiting.get(to))),
  };
}

function recipientOf(events: readonly MailEvent[], state?: WaitingState): RecipientHistory {
  const { to, type } = events.at(-1)!;
  if (isFinal(type)) return { to, outcome: type, events };
  const isDeferred = state === 'pending' && events.some((event) => event.type === 'deferred');
  return { to, outcome: isDeferred ? 'deferred' : (state ?? 'unrecorded'), events };
}
