// Builds the history events that apply to every recipient of a queue entry.

import type { MailEventData, MailEventType } from '../history/history-types.js';
import { originalsOf, type ReceivedMessage } from '../message/envelope.js';
import { messageIdOf } from './bodies.js';

/** The fields that every event has. */
export function baseEvent(
  type: MailEventType,
  entryId: string,
  { envelope, messageId, user, tags }: ReceivedMessage,
  to: string,
): MailEventData {
  const queueId = messageIdOf(entryId);
  return {
    type,
    queueId,
    entryId: entryId === queueId ? undefined : entryId,
    from: envelope.from,
    to,
    originalTo: originalsOf(envelope, to),
    messageId,
    user,
    envid: envelope.dsn?.envid,
    tags,
  };
}

export function acceptedEvents(entryId: string, facts: ReceivedMessage): MailEventData[] {
  const { node, clientIp: client, sizeBytes: bytes, subject } = facts;
  return facts.envelope.to.map((to) => ({
    ...baseEvent('accepted', entryId, facts, to),
    node,
    client,
    bytes,
    subject,
  }));
}

export function filterEvents(
  type: 'held' | 'discarded',
  entryId: string,
  facts: ReceivedMessage,
): MailEventData[] {
  return facts.envelope.to.map((to) => ({
    ...baseEvent(type, entryId, facts, to),
    node: facts.node,
    reply: 'content filter',
  }));
}

/** `optOuts` has the reason for each recipient. */
export function optOutEvents(
  entryId: string,
  facts: ReceivedMessage,
  optOuts: ReadonlyMap<string, string>,
  node: string,
): MailEventData[] {
  return [...optOuts].map(([to, reply]) => ({
    ...baseEvent('discarded', entryId, facts, to),
    node,
    reply,
    suppressed: true,
  }));
}

/** A skipped recipient is accepted and opts out in the same step. */
export function skippedEvents(id: string, facts: ReceivedMessage): MailEventData[] {
  const { skipped, envelope, node } = facts;
  if (skipped === undefined) return [];
  const own = { ...facts, envelope: { ...envelope, to: [...skipped.keys()] } };
  return [...acceptedEvents(id, own), ...optOutEvents(id, own, skipped, node)];
}
