// How long a dialer waits between its connection attempts.

import { expect, it } from 'vitest';
import { systemClock } from '../../../../src/platform/time/clock.js';
import { Dialer } from '../../../../src/store/peer/dialer.js';

/** Returns the delay after each of six failed attempts, in ms. */
function retryDelays(failure: 'refused' | 'timeout'): number[] {
  let timer = { ms: 0, run: () => {} };
  const connection = {
    onData: () => {},
    onClose: (run: () => void) => {
      connection.destroy = run;
    },
    destroy: () => {},
  };
  const dialer = new Dialer({
    target: { nodeId: 'b', host: 'b.test', port: 7000 },
    kind: 'raft',
    self: () => expect.unreachable(),
    check: () => expect.unreachable(),
    events: { onUp() {}, onDown() {}, onRefused() {}, onFault() {}, onFrame() {} },
    net: { connect: () => connection } as never,
    clock: {
      ...systemClock,
      after: (ms, run) => {
        timer = { ms, run };
        return { cancel: () => {} };
      },
    },
  });
  const delays = Array.from({ length: 6 }, () => {
    if (failure === 'timeout') timer.run();
    else connection.destroy();
    const retry = timer;
    retry.run();
    return retry.ms;
  });
  dialer.close();
  return delays;
}

it('backs off from a member that refuses connections', () => {
  expect(retryDelays('refused')).toEqual([25, 50, 100, 200, 400, 500]);
});

it('adds no backoff to a handshake that has timed out', () => {
  expect(retryDelays('timeout')).toEqual([25, 25, 25, 25, 25, 25]);
});
