// The event subscribers of this process. A test cluster keeps their subscriptions through a reset.

import { shareState } from '../../base/library/package-copies.js';

/** For how long scripts record events after a subscriber's last renewal. */
export const SUBSCRIPTION_TTL_MS = 30_000;

/** For each running subscriber, the signal that stops it. */
export const subscribers = shareState('subscribers', new Set<AbortSignal>());

export function hasSubscribers(): boolean {
  return [...subscribers].some(({ aborted }) => !aborted);
}
