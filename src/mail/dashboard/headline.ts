// The mail queue's figure at the top of the overview.

import { count, pluralize } from '../../dashboard/format.js';
import type { Headline } from '../../dashboard/overview/headlines.js';
import type { MailQueueFigures } from '../queue/mail-entry.js';

export function mailHeadline(queue: MailQueueFigures): Headline {
  const { messages, deferred, held, old = 0, nodes, active_nodes: active } = queue;
  const notes = [
    ...(deferred > 0 ? [`${count(deferred)} deferred`] : []),
    ...(old > 0 ? [`${count(old)} older than an hour`] : []),
    ...(held > 0 ? [`${count(held)} on hold`] : []),
    nodes === 0 ? 'no mail node' : `${active} of ${pluralize(nodes, 'node')} in service`,
  ];
  const degraded = active < nodes || old > 0 ? 'odd' : undefined;
  return {
    title: 'Mail queue',
    value: messages === 0 ? 'Empty' : pluralize(messages, 'message'),
    note: notes.join(', '),
    tone: nodes > 0 && active === 0 ? 'bad' : degraded,
    view: 'mail/queue',
  };
}
