// Turns the events of a message into a timeline and an outcome for each recipient. For a recipient
// without a final event, the queue decides: it is either still waiting, or unrecorded.

import { isFinal, safeText } from './events.js';
import type { MailEvent, MessageHistory, RecipientHistory } from './history-types.js';
import type { HistoryView } from './view.js';

/** A queue entry that still awaits delivery. */
export interface WaitingEntry {
  readonly id: string;
  readonly to: readonly string[];
  readonly isHeld: boolean;
}

/** Finds those of the queue entries that still await delivery. */
export type QueueLookup = (entryIds: readonly string[]) => Promise<readonly WaitingEntry[]>;

type WaitingState = 'held' | 'pending';

/** Omits the messages of which the history has no event. */
export async function readTimelines(
  view: HistoryView,
  lookUp: QueueLookup,
  ids: readonly string[],
): Promise<MessageHistory[]> {
  const eventsById = await view.eventsOfEach(ids);
  const recorded = [...eventsById.values()].flatMap((events) =>
    events.length === 0 ? [] : timelineOf(events),
  );
  const waiting = await readWaiting(lookUp, recorded);
  const isUnexplained = (message: MessageHistory): boolean =>
    openRecipients(message).some(({ to }) => !waiting.get(message.id)!.has(to));
  const unexplained = recorded.filter(isUnexplained).map(({ id }) => id);
  if (unexplained.length > 0) {
    // A recipient may have been delivered since its events were read.
    await view.catchUp();
    for (const [id, events] of await view.eventsOfEach(unexplained)) {
      if (events.length > 0) eventsById.set(id, events);
    }
  }
  return recorded.map((message) => {
    const states = waiting.get(message.id);
    return states === undefined ? message : timelineOf(eventsById.get(message.id)!, states);
  });
}

function openRecipients({ recipients }: MessageHistory): RecipientHistory[] {
  return recipients.filter(({ outcome }) => !isFinal(outcome));
}

/** For each message with open recipients: the states of those that are in the queue. */
async function readWaiting(
  lookUp: QueueLookup,
  messages: readonly MessageHistory[],
): Promise<Map<string, Map<string, WaitingState>>> {
  const byMessage = new Map<string, Map<string, WaitingState>>();
  const byEntry = new Map<string, Map<string, WaitingState>>();
  for (const message of messages) {
    for (const { events } of openRecipients(message)) {
      if (!byMessage.has(message.id)) byMessage.set(message.id, new Map());
      byEntry.set(events[0]!.entryId ?? message.id, byMessage.get(message.id)!);
    }
  }
  for (const { id, to, isHeld } of await lookUp([...byEntry.keys()])) {
    for (const address of to) byEntry.get(id)!.set(safeText(address), isHeld ? 'held' : 'pending');
  }
  return byMessage;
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
