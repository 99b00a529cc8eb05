// Removes the events of one login from the history, in short steps.

import { script } from '../../client/jobs/lua.js';
import { QueueLayout } from '../queue-layout.js';
import { decodeEvents } from './events.js';
import { LoginOutboxes } from './login-outboxes.js';
import * as lua from './lua/texts.js';
import { eventMatcher } from './query.js';
import { SEGMENT_EVENTS } from './segments.js';
import {
  BEFORE_ALL,
  type HistoryCommands,
  type HistoryEntry,
  historyKeys,
  readPages,
  readRange,
  unsentKey,
} from './streams.js';
import { HistoryView } from './view.js';

const purge = script('history_purge', lua.purge);

/** Returns the number of removed events. Webhooks never get those that they have not got yet. */
export async function purgeLoginEvents(
  store: HistoryCommands,
  namespace: string,
  login: string,
): Promise<number> {
  const keys = historyKeys(namespace);
  const scriptKeys = [new QueueLayout(namespace).messages.named('seq'), keys.events, keys.state];
  const matches = eventMatcher({ login });
  const idsIn = (entries: readonly HistoryEntry[]): string[] =>
    decodeEvents(entries)
      .filter(matches)
      .map(({ id }) => id);
  let count = 0;
  const view = await HistoryView.open(store, keys);
  for await (const { firstId, lastId } of view.segmentsFor({ login })) {
    const ids = idsIn(await readRange(store, keys.events, [firstId, lastId], SEGMENT_EVENTS));
    if (ids.length > 0) count += Number(await store.script(purge, scriptKeys, ids));
  }
  // These come last, because trimming may move events to them meanwhile.
  const fields = (await store.command('hkeys', keys.state)) as string[];
  const webhookIds = fields.flatMap((field) => /^unsent:(.+)/.exec(field)?.[1] ?? []);
  const unsent = webhookIds.map((id) => unsentKey(keys, id));
  for (const key of [keys.refusals, keys.unmatched, ...unsent]) {
    for await (const page of readPages(store, key, BEFORE_ALL, SEGMENT_EVENTS)) {
      const ids = idsIn(page);
      if (ids.length > 0) count += Number(await store.command('xdel', key, ...ids));
    }
  }
  await new LoginOutboxes(store, namespace).delete(login);
  return count;
}
