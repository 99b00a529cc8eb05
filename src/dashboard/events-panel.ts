// The live feed of cluster events.

import { type ApiConnection, ApiError } from './connection.js';
import { byId, element } from './element.js';
import { type DashboardEvent, describeEvent } from './event-text.js';
import { timeOfDay } from './format.js';

const EVENTS_SHOWN_MAX = 100;
const RECONNECT_MS = 250;
/** Reconnect delay after an API error. */
const ERROR_RETRY_MS = 5000;

export class EventsPanel {
  readonly #connection: ApiConnection;
  readonly #onActivity: () => void;
  readonly #list = byId('events');

  /** `onActivity` is called for each event, and when the stream disconnects. */
  constructor(connection: ApiConnection, onActivity: () => void) {
    this.#connection = connection;
    this.#onActivity = onActivity;
  }

  async follow(): Promise<never> {
    for (;;) {
      let pause = RECONNECT_MS;
      try {
        // Each new stream replays recent events, so skip those already shown.
        const shown = new Set([...this.#list.children].map((line) => line.textContent));
        for await (const event of this.#connection.events('v1/events')) {
          this.#showEvent(event as DashboardEvent, shown);
        }
      } catch (error) {
        // The overview reports connection errors.
        if (error instanceof ApiError) pause = ERROR_RETRY_MS;
      }
      if (pause === RECONNECT_MS) this.#onActivity();
      await new Promise((resolve) => setTimeout(resolve, pause));
    }
  }

  #showEvent(event: DashboardEvent, shown: ReadonlySet<string | null>): void {
    const text = describeEvent(event);
    if (text === null) return;
    const at = new Date(Number(event.data.time));
    const time = element('time', { dateTime: at.toISOString(), title: at.toISOString() });
    time.textContent = timeOfDay(at.getTime());
    const line = element('li', { className: event.type }, time, ' ', text);
    if (shown.has(line.textContent)) return;
    this.#list.prepend(line);
    while (this.#list.children.length > EVENTS_SHOWN_MAX) this.#list.lastElementChild!.remove();
    this.#onActivity();
  }
}
