// The store recognizes queue scripts by their source, so this test ties it to the real scripts.

import { expect, it } from 'vitest';
import * as coordination from '../../../../../src/client/coordination/scripts.js';
import { change } from '../../../../../src/client/jobs/change.js';
import { forcedWrite } from '../../../../../src/client/jobs/lua/texts.js';
import * as jobs from '../../../../../src/client/jobs/scripts.js';
import { drainsQueue } from '../../../../../src/store/server/connection/disk-shortage.js';

it('a full disk refuses only the job scripts that add data', () => {
  const scripts = Object.entries({ ...jobs, change, forcedWrite: { lua: forcedWrite } });
  const refused = scripts.filter(([, { lua }]) => !drainsQueue(lua, '{jobs}:seq'));
  expect(refused.map(([name]) => name).sort()).toEqual(['change', 'enqueue', 'handOver']);
});

it.each([
  [coordination.beat, 'nodes', true],
  [coordination.leave, 'nodes', true],
  [coordination.lock, 'lock:a', true],
  [coordination.prolong, 'lock:a', true],
  [coordination.change, 'value:a', false],
] as const)(
  'a full disk keeps coordination working but refuses new values (%#)',
  ({ lua }, key, runs) => {
    expect(drainsQueue(lua, coordination.keyOf('app:', key))).toBe(runs);
  },
);
