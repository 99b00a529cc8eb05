// Follows the stream of cluster events while the browser tab is visible.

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

/** Returns the newest events first. Calls `onActivity` for each event and on each disconnect. */
export function useEvents(isAllowed: boolean, onActivity: () => void): readonly EventLine[] {
  const [lines, setLines] = useState<readonly EventLine[]>([]);
  const isVisible = useVisibility();
  useLayoutEffect(() => {
    if (!isAllowed) setLines([]);
    if (!isAllowed || !isVisible) return;
    const stop = new AbortController();
    const onEvent = (event: DashboardEvent): void => {
      setLines((before) => withEvent(before, event));
      onActivity();
    };
    void follow(stop.signal, onEvent, onActivity);
    return () => stop.abort();
  }, [isAllowed, isVisible]);
  return lines;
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

function withEvent(lines: readonly EventLine[], event: DashboardEvent): readonly EventLine[] {
  const text = describeEvent(event);
  const time = Number(event.data.time);
  // Each new stream replays recent events, and nodes observe an event at slightly different times.
  const key = `${Math.floor(time / 1000)} ${text}`;
  if (text === null || lines.some((line) => line.key === key)) return lines;
  return [{ key, time, text }, ...lines].sort((a, b) => b.time - a.time).slice(0, EVENTS_MAX);
}

async function follow(
  signal: AbortSignal,
  onEvent: (event: DashboardEvent) => void,
  onDisconnect: () => void,
): Promise<void> {
  while (!signal.aborted) {
    let pause = RECONNECT_MS;
    try {
      for await (const event of api.events('v1/events', signal)) onEvent(event as DashboardEvent);
    } catch (error) {
      // The status line reports connection errors.
      if (error instanceof ApiError) pause = ERROR_RETRY_MS;
    }
    onDisconnect();
    await new Promise((resolve) => setTimeout(resolve, pause));
  }
}
