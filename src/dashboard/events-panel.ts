// What happens in the cluster, as it happens.

import { type ApiConnection, ApiError } from './connection.js';
import { byId, element } from './element.js';
import { type DashboardEvent, sentenceOf } from './event-text.js';
import { clock } from './format.js';

const SHOWN_MAX = 100;
const AGAIN_MS = 250;
/** After a node has refused to send events. */
const REFUSED_MS = 5000;

export class EventsPanel {
  readonly #connection: ApiConnection;
  readonly #onNews: () => void;
  readonly #list = byId('events');

  /** `onNews`: told of each event, and when the node that sends them may have died. */
  constructor(connection: ApiConnection, onNews: () => void) {
    this.#connection = connection;
    this.#onNews = onNews;
  }

  async follow(): Promise<never> {
    for (;;) {
      let pause = AGAIN_MS;
      try {
        // A stream begins with the last events, which are shown already if this is not the first.
        const shown = new Set([...this.#list.children].map((line) => line.textContent));
        for await (const event of this.#connection.events('v1/events')) {
          this.#add(event as DashboardEvent, shown);
        }
      } catch (error) {
        // The overview says when a node does not answer.
        if (error instanceof ApiError) pause = REFUSED_MS;
      }
      if (pause === AGAIN_MS) this.#onNews();
      await new Promise((resolve) => setTimeout(resolve, pause));
    }
  }

  #add(event: DashboardEvent, shown: ReadonlySet<string | null>): void {
    const text = sentenceOf(event);
    if (text === null) return;
    const at = new Date(Number(event.data.time));
    const time = element('time', { dateTime: at.toISOString(), title: at.toISOString() });
    time.textContent = clock(at.getTime());
    const line = element('li', { className: event.type }, time, ' ', text);
    if (shown.has(line.textContent)) return;
    this.#list.prepend(line);
    while (this.#list.children.length > SHOWN_MAX) this.#list.lastElementChild!.remove();
    this.#onNews();
  }
}
