// The gateway's direct reads share the event loop with all clients.

import { expect, it } from 'vitest';
import { LocalReads } from '../../../src/gateway/local-reads.js';
import { systemClock } from '../../../src/platform/time/clock.js';
import type { Server } from '../../../src/store/server/server.js';

it('yields to the event loop between slow pages of a scan', async () => {
  let now = 0;
  const read = () => {
    now += 10;
    return ['0', []];
  };
  const reads = new LocalReads({
    commands: new Map(),
    clock: { ...systemClock, monotonic: () => now },
    group: { now: () => now, machine: { read } },
  } as unknown as Server);
  await reads.command('hscan', 'queue', 0);
  let hasYielded = false;
  setTimeout(() => {
    hasYielded = true;
  });
  await reads.command('hscan', 'queue', 0);
  expect(hasYielded).toBe(true);
});
