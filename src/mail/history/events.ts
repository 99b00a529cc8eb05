// Encodes and decodes history events. Remote text is escaped and cut before it is stored, so that
// every consumer of the stream gets safe, bounded text.

import { escapeControls } from '../../base/text/visible-text.js';
import type {
  DeliveryEventType,
  MailEvent,
  MailEventData,
  MailEventType,
} from './history-types.js';
import { type HistoryEntry, timeOf } from './streams.js';

export const TEXT_LENGTH_MAX = 500;

export const DELIVERY_EVENT_TYPES: readonly DeliveryEventType[] = [
  'accepted',
  'delivered',
  'deferred',
  'bounced',
  'expired',
];
export const FINAL_TYPES = [
  'delivered',
  'bounced',
  'expired',
  'complained',
  'deleted',
  'discarded',
  'refused',
  'unmatched',
] as const;
const REQUIRED_FIELDS: readonly string[] = ['type', 'queueId', 'from', 'to'];

export function isFinal(type: string): type is (typeof FINAL_TYPES)[number] {
  return (FINAL_TYPES as readonly string[]).includes(type);
}

export function isDeliveryEvent(type: MailEventType): type is DeliveryEventType {
  return (DELIVERY_EVENT_TYPES as readonly string[]).includes(type);
}

/** Escapes control characters and cuts the text, but never within a surrogate pair. */
export function safeText(text: string): string {
  const escaped = escapeControls(text);
  if (escaped.length <= TEXT_LENGTH_MAX) return escaped;
  return escaped.slice(0, TEXT_LENGTH_MAX).replace(/[\ud800-\udbff]$/, '');
}

/** Removes the angle brackets of a Message-ID or an address, and any comment around them. */
export function withoutBrackets(text: string): string {
  return (/<([^<>]*)>/.exec(text)?.[1] ?? text.replace(/^\s*</, '')).trim();
}

export function encodeEvent(event: MailEventData): string {
  const fields: Record<string, unknown> = {};
  for (const [name, value] of Object.entries(event)) {
    if (value === '' && !REQUIRED_FIELDS.includes(name)) continue;
    fields[name] = typeof value === 'string' ? safeText(value) : value;
  }
  if (event.originalTo !== undefined) fields.originalTo = event.originalTo.map(safeText);
  return JSON.stringify(fields);
}

/** Skips entries that another program has added to the stream. */
export function decodeEvents(entries: readonly HistoryEntry[]): MailEvent[] {
  return entries.flatMap(({ id, text }) => {
    try {
      const data = JSON.parse(text) as MailEventData & Record<string, unknown>;
      const isEvent = REQUIRED_FIELDS.every((name) => typeof data[name] === 'string');
      const hasValidUser = typeof (data.user ?? '') === 'string';
      return isEvent && hasValidUser ? Object.assign(data, { id, at: timeOf(id) }) : [];
    } catch {
      return [];
    }
  });
}
