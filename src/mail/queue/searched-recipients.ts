// Makes the entries of a search by recipient describe that recipient. The queue stores one reason
// for all waiting recipients of a message, and the history has the reply for each.

import { nullIfDenied } from '../../client/jobs/store.js';
import { safeText } from '../history/events.js';
import { messageMatcher } from '../history/message-filter.js';
import type { MailHistory } from '../history/reader.js';
import { messageIdOf } from './bodies.js';
import type { MailEntry } from './mail-entry.js';

/** Without a search, every recipient matches. */
export function recipientMatcher(search: string | undefined): (to: string) => boolean {
  const matches = messageMatcher({ to: search });
  return (to) => matches({ from: '', to: [to], user: undefined });
}

/** Lists the matching recipients first, and gives a waiting entry the last reply for them. */
export async function describeSearched(
  entries: readonly MailEntry[],
  search: string | undefined,
  history: MailHistory,
): Promise<MailEntry[]> {
  const isSearched = recipientMatcher(search);
  const hasSharedReason = ({ state, reason, to }: MailEntry): boolean =>
    state !== 'failed' && reason !== '' && !to.every(isSearched);
  const ids = new Set(entries.filter(hasSharedReason).map(({ id }) => messageIdOf(id)));
  const recorded = ids.size === 0 ? null : await history.messages([...ids]).catch(nullIfDenied);
  const byId = new Map(recorded?.map(({ id, recipients }) => [id, recipients]));
  return entries.map((entry) => {
    const { searched = [], others = [] } = Object.groupBy(entry.to, (to) =>
      isSearched(to) ? 'searched' : 'others',
    );
    const to = [...searched, ...others];
    if (!hasSharedReason(entry)) return { ...entry, to };
    const own = byId.get(messageIdOf(entry.id))?.find((each) => each.to === safeText(to[0]!));
    const reply = own?.events.findLast((event) => event.reply)?.reply;
    return { ...entry, to, reason: reply ?? `for one of its recipients: ${entry.reason}` };
  });
}
