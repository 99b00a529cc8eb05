// Follows the state of an application's own ioredis client, which the application closes itself.

import { systemClock } from '../../platform/time/clock.js';
import { StoreLifecycle } from '../calls/store-lifecycle.js';

interface WatchedClient {
  readonly status?: string;
  /** Set by disconnect() and quit(). */
  readonly manuallyClosing?: boolean;
  on(event: 'error', listener: () => void): unknown;
}

const STATUS_EVENTS = ['connecting', 'reconnecting', 'disconnecting', 'end'];
const POLL_MS = 250;

/** Shared, because a program may wrap one client in many stores. */
const lifecycles = new WeakMap<WatchedClient, StoreLifecycle>();

/** A client that is closed between two connection attempts never reaches the status `end`. */
function hasEnded({ status, manuallyClosing = false }: WatchedClient): boolean {
  if (status === 'end') return true;
  return manuallyClosing && (status === 'reconnecting' || status === 'disconnecting');
}

/** Null if the client does not report its status as ioredis does. */
export function lifecycleOfClient(client: WatchedClient): StoreLifecycle | null {
  if (typeof client?.status !== 'string') return null;
  const known = lifecycles.get(client);
  if (known !== undefined) return known;
  const lifecycle = new StoreLifecycle();
  lifecycles.set(client, lifecycle);
  let isPolling = false;
  const update = (): void => {
    if (hasEnded(client)) {
      lifecycle.suspend();
      return;
    }
    lifecycle.open();
    if (client.status !== 'reconnecting' || isPolling) return;
    // In this status, disconnect() emits no event.
    isPolling = true;
    systemClock.inBackground?.(POLL_MS, () => {
      isPolling = false;
      update();
    });
  };
  for (const event of STATUS_EVENTS) client.on(event as 'error', update);
  update();
  return lifecycle;
}
