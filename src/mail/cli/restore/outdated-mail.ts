// A recovery from an older source has restored mail that left the queue before the flush. The
// history in a newer source tells which, so that releasing the restored mail sends no duplicate.

import { pluralize } from '../../../base/text/quantities.js';
import { HELD_UNTIL } from '../../../client/jobs/lua.js';
import type { JobStore } from '../../../client/jobs/store.js';
import { systemClock } from '../../../platform/time/clock.js';
import type { Database } from '../../../store/keyspace/database.js';
import { StreamValue } from '../../../store/keyspace/stream.js';
import { decodeEvents, isFinal } from '../../history/events.js';
import type { MailEvent } from '../../history/history-types.js';
import { BEFORE_ALL, historyKeys } from '../../history/streams.js';
import { QueueControl } from '../../queue/queue-control.js';
import { QueueLayout } from '../../queue-layout.js';
import { savedValue, utf8 } from './saved-values.js';

/** Deletes held messages only if all their recipients have got them. Resolves with a report. */
export async function removeOutdatedMail(
  store: JobStore,
  namespace: string,
  backup: Database,
): Promise<string[]> {
  const held = await store.command(
    'zrangebyscore',
    new QueueLayout(namespace).messages.named('delayed'),
    HELD_UNTIL,
    '+inf',
  );
  const queue = new QueueControl(store, namespace, systemClock);
  const sent: string[] = [];
  const doubtful: string[] = [];
  for (const [id, events] of finalEventsOf(new Set(held as string[]), namespace, backup)) {
    const entry = await queue.show(id);
    if (entry?.state !== 'hold') continue;
    const outcomes = entry.to.map((to) => events.find((event) => event.to === to)?.type);
    if (outcomes.every((type) => type === 'delivered')) sent.push(id);
    else if (outcomes.some((type) => type !== undefined)) doubtful.push(id);
  }
  const lines: string[] = [];
  if (sent.length > 0) {
    await queue.change('delete', sent);
    const count = pluralize(sent.length, 'message');
    lines.push(
      `Deleted ${count} of an earlier recovery, delivered before the flush: ${sent.join(' ')}`,
    );
  }
  if (doubtful.length > 0) {
    const what =
      'On hold since an earlier recovery, but partly sent, failed or deleted before the flush';
    lines.push(`${what}: ${doubtful.join(' ')}`);
  }
  return lines;
}

function finalEventsOf(
  ids: ReadonlySet<string>,
  namespace: string,
  backup: Database,
): Map<string, MailEvent[]> {
  const byEntry = new Map<string, MailEvent[]>();
  const history = savedValue(backup, historyKeys(namespace).events);
  if (ids.size === 0 || !(history instanceof StreamValue)) return byEntry;
  for (const { items } of history) {
    const text = utf8(items[1] ?? '');
    const [event] = decodeEvents([{ id: BEFORE_ALL, text }]);
    if (event === undefined || !isFinal(event.type) || event.type === 'complained') continue;
    const id = event.entryId ?? event.queueId;
    if (ids.has(id)) byEntry.getOrInsertComputed(id, () => []).push(event);
  }
  return byEntry;
}
