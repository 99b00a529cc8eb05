// The default clock of the libraries, which run in applications and in their tests.

import { scheduler } from 'node:timers/promises';
import { type Clock, systemClock } from '../../platform/time/clock.js';

/**
 * The fake timers of Jest, Vitest and node:test replace setImmediate, even before this module is
 * loaded, so a batch that waits for it would never be sent. They leave `scheduler.yield` alone.
 */
export const libraryClock: Clock = {
  ...systemClock,
  endOfTurn(run) {
    void scheduler.yield().then(run);
  },
};
