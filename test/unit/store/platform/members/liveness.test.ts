// When the liveness thread sends messages on behalf of the main thread.

import { expect, it } from 'vitest';
import {
  diskCallCounter,
  waitForDisk,
  watchDiskCalls,
} from '../../../../../src/platform/files/disk-wait.js';
import type { Connection } from '../../../../../src/platform/network/net.js';
import { systemClock } from '../../../../../src/platform/time/clock.js';
import { Liveness, MainThreadTicks } from '../../../../../src/store/platform/members/liveness.js';

const TICKS_PER_POLL = 10;
/** One poll per second. A main thread that does not tick for 30 polls counts as dead. */
const TICK_MS = 100;
const NOW = 1_800_000_000_000;

function setup() {
  const main = new MainThreadTicks();
  const sent: string[] = [];
  const dialed: { opened: () => void; close: () => void }[] = [];
  let poll = (): void => {};
  const clock = {
    ...systemClock,
    now: () => NOW,
    every: (ms: number, run: () => void) => {
      expect(ms).toBe(TICKS_PER_POLL * TICK_MS);
      poll = run;
      return { cancel: () => {} };
    },
  };
  const liveness = new Liveness(
    main,
    TICK_MS,
    clock,
    ({ port }, opened) => {
      let closed = (): void => {};
      const connection: Partial<Connection> = {
        pendingBytes: 0,
        write: (frame) => sent.push(`${port} ${frame}`) > 0,
        onData: () => {},
        onClose: (run) => {
          closed = () => run(null);
        },
        destroy: () => closed(),
      };
      dialed.push({ opened, close: () => closed() });
      return connection as Connection;
    },
    watchDiskCalls(diskCallCounter),
  );
  liveness.order({ frame: Buffer.from('a'), to: [{ host: 'x', port: 1 }] });
  /** Runs `ticks` ticks on the main thread, then one poll of the liveness thread. */
  const tickAndPoll = (ticks: number, delayed = false): string[] => {
    for (let i = 0; i < ticks; i++) main.tick(delayed);
    sent.length = 0;
    poll();
    return [...sent];
  };
  return { main, liveness, dialed, sent, tickAndPoll };
}

it('no liveness message is sent and no connection is opened while the main thread is responsive', () => {
  const { dialed, tickAndPoll } = setup();
  for (let i = 0; i < 100; i++) expect(tickAndPoll(TICKS_PER_POLL - 2)).toEqual([]);
  expect(dialed).toEqual([]);
});

it.each([
  ['has stopped', 0, false],
  ['is slow', 4, false],
  ['has messages that wait behind others', 10, true],
])('liveness messages are sent while the main thread %s', (_, ticks, delayed) => {
  const { liveness, dialed, sent, tickAndPoll } = setup();
  expect(tickAndPoll(ticks, delayed)).toEqual([]);
  dialed[0]!.opened();
  expect(sent).toEqual(['1 a']);
  expect(tickAndPoll(ticks, delayed)).toEqual(['1 a']);
  liveness.order({ frame: Buffer.from('b'), to: [{ host: 'x', port: 1 }] });
  expect(tickAndPoll(ticks, delayed)).toEqual(['1 b']);
  expect(tickAndPoll(TICKS_PER_POLL)).toEqual([]);
  expect(dialed).toHaveLength(1);
});

it.each([false, true])(
  'stops sending once the main thread has stalled for too long (delayed before: %s)',
  (delayed) => {
    const { dialed, tickAndPoll } = setup();
    tickAndPoll(1, delayed);
    dialed[0]!.opened();
    for (let i = 0; i < 30; i++) expect(tickAndPoll(0)).toEqual(['1 a']);
    for (let i = 0; i < 5; i++) expect(tickAndPoll(0)).toEqual([]);
    expect(tickAndPoll(1)).toEqual(['1 a']);
  },
);

it('during a script, liveness messages carry a script flag and continue through a much longer stall', () => {
  const { main, liveness, dialed, tickAndPoll } = setup();
  const to = [{ host: 'x', port: 1 }];
  liveness.order({ frame: Buffer.from('a'), scriptFrame: Buffer.from('script'), to });
  tickAndPoll(1);
  dialed[0]!.opened();
  main.enterScript();
  for (let i = 0; i < 600; i++) expect(tickAndPoll(0)).toEqual(['1 script']);
  expect(tickAndPoll(0)).toEqual([]);
  tickAndPoll(1);
  expect(tickAndPoll(0)).toEqual(['1 a']);
});

it('redials a broken or stuck connection, and closes an idle one', () => {
  const { dialed, tickAndPoll } = setup();
  tickAndPoll(0);
  dialed[0]!.close();
  tickAndPoll(0);
  expect(dialed).toHaveLength(2);
  for (let i = 0; i < 12; i++) tickAndPoll(1);
  expect(dialed).toHaveLength(3);
  dialed[2]!.opened();
  for (let i = 0; i < 11; i++) tickAndPoll(TICKS_PER_POLL);
  expect(tickAndPoll(0)).toEqual([]);
  expect(dialed).toHaveLength(4);
});

it.each([
  ['within its announced sleep', 10, 0],
  ['after it has overslept', -5, 1],
  ['after the wall clock has stepped back', 1000, 1],
])(
  'treats missing ticks as a stall except during an announced sleep: %s',
  (_, ticksLeft, dials) => {
    const { main, dialed, tickAndPoll } = setup();
    main.sleepUntil(NOW + ticksLeft * TICK_MS);
    tickAndPoll(0);
    expect(dialed).toHaveLength(dials);
  },
);

it('reports a blocked disk instead of vouching for the main thread, even in a script', () => {
  const { main, liveness, dialed, tickAndPoll } = setup();
  const to = [{ host: 'x', port: 1 }];
  liveness.order({ frame: Buffer.from('a'), diskFrame: Buffer.from('disk'), to });
  main.enterScript();
  tickAndPoll(0);
  dialed[0]!.opened();
  // Separate calls show progress.
  for (let i = 0; i < 3; i++) expect(waitForDisk(() => tickAndPoll(0))).toEqual(['1 a']);
  waitForDisk(() => {
    tickAndPoll(0);
    expect(tickAndPoll(0)).toEqual(['1 disk']);
    liveness.order({ frame: Buffer.from('a'), to });
    expect(tickAndPoll(0)).toEqual([]);
  });
  expect(tickAndPoll(0)).toEqual(['1 a']);
});
