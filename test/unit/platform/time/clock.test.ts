// The timers of the system clock accept any delay.

import { expect, it, onTestFinished, vi } from 'vitest';
import { systemClock } from '../../../../src/platform/time/clock.js';

// Node warns only once per process, so the test checks the delay instead of the warning.
it('passes no negative delay to Node', async () => {
  const spy = vi.spyOn(globalThis, 'setTimeout');
  onTestFinished(() => spy.mockRestore());
  await new Promise<void>((resolve) => systemClock.after(-0.5, resolve));
  expect(spy.mock.calls[0]![1]).toBe(0);
});
