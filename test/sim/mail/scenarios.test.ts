// The scripted runs of the mail simulator.

import { expect, it } from 'vitest';
import { simulate, UNHURRIED } from './simulate.js';

it('the mail simulator passes every scenario, and hits every probe', UNHURRIED, async () => {
  const { code, output } = await simulate('--scenario', '');
  expect(output).toMatch(/^\d\d+ scenarios, 0 failed$/m);
  expect(output).toContain('\nnever hit: none\n');
  expect(code).toBe(0);
});
