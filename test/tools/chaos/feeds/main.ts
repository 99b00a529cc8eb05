// `npm run tool -- chaos-feeds [--rounds N]`: runs drill.ts with three members per shard.

import { parseArgs } from 'node:util';
import { feedDrill } from './drill.js';

const { values } = parseArgs({ options: { rounds: { type: 'string', default: '4' } } });
if (!/^[1-9]\d*$/.test(values.rounds)) throw new Error('--rounds must be a positive integer');

await feedDrill({ members: 3, rounds: Number(values.rounds), log: console.log });
process.exit(0);
