// A small run of `npm run tool -- backlog`.

import { expect, it } from 'vitest';
import { backlogDrill, violationsOf } from '../tools/backlog/drill.js';

it('a mail backlog is not leased in bulk to probe a failing smarthost, blocks no other sender, and survives a failover', async () => {
  const result = await backlogDrill({
    messages: 80,
    perSecond: 40,
    probes: 3,
    preventsOvertaking: true,
  });
  expect(violationsOf(result), JSON.stringify(result)).toEqual([]);
}, 180_000);
