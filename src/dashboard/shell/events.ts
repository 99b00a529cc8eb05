// Follows the stream of cluster events while the browser tab is visible. Each member records events
// when it observes them, and each stream replays its member's list, so lists are never merged.

import { useLayoutEffect, useState } from 'preact/hooks';
import { ApiError, api } from '../connection.js';
import { type DashboardEvent, describeEvent } from './event-text.js';

const EVENTS_MAX = 100;
const RECONNECT_MS = 250;
/** Reconnect delay after an API error. */
const ERROR_RETRY_MS = 5000;

export interface EventLine {
  readonly key: string;
  readonly time: number;
  readonly text: string;
}

export interface EventList {
  /** The newest event comes first. */
  readonly lines: readonly EventLine[];
  /** True if the stream of these lines has ended. */
  readonly isStale: boolean;
}

const NO_EVENTS: EventList = { lines: [], isStale: false };

/** Calls `onActivity` for each event and on each disconnect. */
export function useEvents(isAllowed: boolean, onActivity: () => void): EventList {
  const [list, setList] = useState(NO_EVENTS);
  const isVisible = useVisibility();
  useLayoutEffect(() => {
    if (!isAllowed) setList(NO_EVENTS);
    if (!isAllowed || !isVisible) return;
    const stop = new AbortController();
    void follow(stop.signal, setList, onActivity);
    return () => stop.abort();
  }, [isAllowed, isVisible]);
  return list;
}

function useVisibility(): boolean {
  const [isVisible, setVisible] = useState(!document.hidden);
  useLayoutEffect(() => {
    const update = (): void => setVisible(!document.hidden);
    update();
    document.addEventListener('visibilitychange', update);
    return () => document.removeEventListener('visibilitychange', update);
  }, []);
  return isVisible;
}

async function follow(
  signal: AbortSignal,
  setList: (change: (before: EventList) => EventList) => void,
  onActivity: () => void,
): Promise<void> {
  let count = 0;
  while (!signal.aborted) {
    let pause = RECONNECT_MS;
    try {
      for await (const each of api.events('v1/events', signal, () => setList(() => NO_EVENTS))) {
        const event = each as DashboardEvent;
        const text = describeEvent(event);
        onActivity();
        if (text === null) continue;
        const line = { key: String(count++), time: Number(event.data.time), text };
        setList(({ lines }) => ({ lines: [line, ...lines].slice(0, EVENTS_MAX), isStale: false }));
      }
    } catch (error) {
      // The status line reports connection errors.
      if (error instanceof ApiError) pause = ERROR_RETRY_MS;
    }
    if (signal.aborted) return;
    setList(({ lines }) => ({ lines, isStale: true }));
    onActivity();
    await new Promise((resolve) => setTimeout(resolve, pause));
  }
}
