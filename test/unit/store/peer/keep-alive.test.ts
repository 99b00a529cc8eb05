// When a connection to a member counts as dead.

import { expect, it } from 'vitest';
import { systemClock } from '../../../../src/platform/time/clock.js';
import { Pinger } from '../../../../src/store/peer/keep-alive.js';

/** Returns the number of pings until the connection is dead; at most 1000. */
function pingsUntilDead(beforeEach: (pinger: Pinger) => void): number {
  let tick = (): void => {};
  const clock = {
    ...systemClock,
    every: (_ms: number, run: () => void) => {
      tick = run;
      return { cancel: () => {} };
    },
  };
  let pings = 0;
  let dead = false;
  const pinger = new Pinger(
    clock,
    () => pings++,
    () => {
      dead = true;
    },
  );
  pinger.pong();
  while (!dead && pings < 1000) {
    beforeEach(pinger);
    tick();
  }
  return pings;
}

it('times out a silent member quickly, and a busy member later', () => {
  expect(pingsUntilDead(() => {})).toBe(6);
  expect(pingsUntilDead((pinger) => pinger.noteSent())).toBe(0);
  expect(pingsUntilDead((pinger) => pinger.pong())).toBe(1000);
  expect(pingsUntilDead((pinger) => pinger.noteLiveness())).toBe(40);
  expect(pingsUntilDead((pinger) => pinger.noteLiveness(true))).toBe(1000);
});
