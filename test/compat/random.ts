// `npm run tool -- compat-random`: random commands over all types on Helios and on a real server,
// until the replies or the data differ. HELIOS_REDIS_SERVER selects the server. Exit code 1 if they
// differ.
//   --commands N   how many (1,000,000)
//   --seed N       the first seed (1); each sequence has one of its own
// --newer        mostly HyperLogLog, geo, and commands added after Redis 7.2
// --go-on        continues after a difference

import { parseArgs } from 'node:util';
import * as fc from 'fast-check';
import { REDIS_VERSION } from '../harness/redis-server.js';
import type { Command } from './comparison.js';
import { commandSequences } from './mixture.js';
import { ServerPair } from './pair.js';

const { values } = parseArgs({
  options: {
    commands: { type: 'string', default: '1000000' },
    seed: { type: 'string', default: '1' },
    newer: { type: 'boolean', default: false },
    'go-on': { type: 'boolean', default: false },
  },
});

const STEPS = 60;
const REPORT_EVERY = 50_000;

/** Shrinks a differing sequence to the shortest one found that still differs. */
async function shrink(
  pair: ServerPair,
  parts: readonly (readonly Command[])[],
  protocol: 2 | 3,
): Promise<string> {
  let left = [...parts];
  let text = await pair.difference(left.flat(), protocol);
  const first = text ?? 'the difference does not come again';
  for (let size = left.length >> 1; size > 0; size >>= 1) {
    for (let at = 0; at < left.length;) {
      const fewer = left.toSpliced(at, size);
      const difference = await pair.difference(fewer.flat(), protocol);
      if (difference === null) at += size;
      else [left, text] = [fewer, difference];
    }
  }
  return text ?? first;
}

async function main(): Promise<number> {
  const pair = await ServerPair.start();
  let sent = 0;
  let differences = 0;
  let reported = 0;
  try {
    const one = commandSequences({ newer: values.newer, known: await pair.prepare() });
    for (let seed = Number(values.seed); sent < Number(values.commands); seed++) {
      const parts = await fc.sample(one, { numRuns: STEPS, seed });
      const protocol = seed % 2 === 0 ? 2 : 3;
      const commands = parts.flat();
      sent += commands.length;
      if ((await pair.difference(commands, protocol)) !== null) {
        differences++;
        console.log(`seed ${seed}, RESP${protocol}:\n${await shrink(pair, parts, protocol)}\n`);
        if (!values['go-on']) break;
      }
      if (sent - reported >= REPORT_EVERY) {
        console.log(`${sent} commands, ${differences} differences, seed ${seed}`);
        reported = sent;
      }
    }
  } finally {
    await pair.stop();
  }
  console.log(`${sent} commands, ${differences} sequences differ (server ${REDIS_VERSION})`);
  return differences === 0 ? 0 : 1;
}

process.exitCode = await main();
