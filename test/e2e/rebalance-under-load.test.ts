// The smallest form of `npm run tool -- chaos-rebalance`.

import { expect, it } from 'vitest';
import { rebalanceDrill } from '../tools/chaos/rebalance/drill.js';

it('grows to three shards and back under load and kills, without loss or duplicates', {
  timeout: 600_000,
}, async () => {
  const lines: string[] = [];
  await rebalanceDrill({ members: 1, kills: 2, log: (line) => lines.push(line) });
  expect(lines.at(-1)).toMatch(/^nothing lost or duplicated/);
});
