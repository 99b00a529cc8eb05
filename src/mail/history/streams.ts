// The history's keys, and access to its streams. All keys have the mail queue's hash tag, so queue
// scripts can write them, they migrate with the queue, and they are never evicted.

import type { JobStore } from '../../client/jobs/store.js';
import { QueueLayout } from '../queue-layout.js';

export type HistoryCommands = Pick<JobStore, 'command' | 'script' | 'entropy'>;

export interface HistoryKeys {
  /** Stream of events. client/jobs/lua/journal.lua derives the same name. */
  readonly events: string;
  /** Stream of refusals, which have their own bound. */
  readonly refusals: string;
  /** Stream of reports that could not be read or matched, also with its own bound. */
  readonly unmatched: string;
  /** Stream of segments (segments.ts). */
  readonly index: string;
  /** Sorted set of event counts by time (counts.ts). */
  readonly counts: string;
  /** Hash: `trimmed`, the number of events ever trimmed, and the progress of each webhook. */
  readonly state: string;
}

/** Each entry of the history's streams has a single field. */
export interface HistoryEntry {
  readonly id: string;
  readonly text: string;
}

export const BEFORE_ALL = '0-0';

export function historyKeys(namespace: string): HistoryKeys {
  const events = new QueueLayout(namespace).key('history');
  return {
    events,
    refusals: `${events}:refusals`,
    unmatched: `${events}:unmatched`,
    index: `${events}:index`,
    counts: `${events}:counts`,
    state: `${events}:state`,
  };
}

/** Stream of the failures that left the history before a webhook got them (unsent-failures.ts). */
export function unsentKey({ events }: HistoryKeys, webhookId: string): string {
  return `${events}:unsent:${webhookId}`;
}

export function timeOf(id: string): number {
  return Number.parseInt(id, 10);
}

function sequenceOf(id: string): number {
  return Number(id.slice(id.indexOf('-') + 1));
}

export function compareIds(a: string, b: string): number {
  return timeOf(a) - timeOf(b) || sequenceOf(a) - sequenceOf(b);
}

export function advanceId(id: string, steps: number): string {
  return `${timeOf(id)}-${sequenceOf(id) + steps}`;
}

export async function readRange(
  store: HistoryCommands,
  key: string,
  [from, to]: readonly [string, string],
  count: number,
): Promise<HistoryEntry[]> {
  return entriesOf(await store.command('xrange', key, from, to, 'COUNT', count));
}

export async function readBackwards(
  store: HistoryCommands,
  key: string,
  [from, to]: readonly [string, string],
  count: number,
): Promise<HistoryEntry[]> {
  return entriesOf(await store.command('xrevrange', key, to, from, 'COUNT', count));
}

export function readAfter(
  store: HistoryCommands,
  key: string,
  id: string,
  count: number,
): Promise<HistoryEntry[]> {
  return readRange(store, key, [`(${id}`, '+'], count);
}

/** Reads from after `id` to the end of the stream. No page is empty. */
export async function* readPages(
  store: HistoryCommands,
  key: string,
  id: string,
  pageSize: number,
): AsyncGenerator<HistoryEntry[]> {
  for (let last = id; ;) {
    const page = await readAfter(store, key, last, pageSize);
    if (page.length > 0) yield page;
    if (page.length < pageSize) return;
    last = page.at(-1)!.id;
  }
}

export async function readFirst(store: HistoryCommands, key: string): Promise<HistoryEntry | null> {
  return (await readAfter(store, key, BEFORE_ALL, 1))[0] ?? null;
}

export async function readLast(store: HistoryCommands, key: string): Promise<HistoryEntry | null> {
  return (await readBackwards(store, key, ['-', '+'], 1))[0] ?? null;
}

export async function readLastId(store: HistoryCommands, key: string): Promise<string> {
  return (await readLast(store, key))?.id ?? BEFORE_ALL;
}

function entriesOf(reply: unknown): HistoryEntry[] {
  return (reply as [string, string[]][]).map(([id, [, text = '']]) => ({ id, text }));
}
