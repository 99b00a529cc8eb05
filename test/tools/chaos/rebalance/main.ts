// `npm run tool -- chaos-rebalance`: runs drill.ts with three members per shard. `--rounds N`
// repeats it.

import { parseArgs } from 'node:util';
import { rebalanceDrill } from './drill.js';

const { values } = parseArgs({ options: { rounds: { type: 'string', default: '1' } } });
if (!/^[1-9]\d*$/.test(values.rounds)) throw new Error('--rounds must be a positive integer');

for (let round = 1; round <= Number(values.rounds); round++) {
  await rebalanceDrill({
    members: 3,
    kills: 6,
    log: (line) => console.log(`round ${round}: ${line}`),
  });
}
process.exit(0);
