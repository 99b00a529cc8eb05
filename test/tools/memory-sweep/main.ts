// `npm run tool -- memory-sweep [--only PATTERN] [--megabytes N]`: see sweep.ts.

import { rmSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { RedisServer } from '../../harness/redis-server.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { SWEEP_CALLS } from './calls.js';
import { NEARLY_FULL_BYTES, sweep, titleOf } from './sweep.js';

const { values } = parseArgs({
  options: { only: { type: 'string' }, megabytes: { type: 'string' } },
});
const only = new RegExp(values.only ?? '');
const counts = { right: 0, 'not compared': 0, refused: 0, failed: 0 };
const reference = await RedisServer.start(temporaryDirectory());
try {
  await sweep({
    calls: SWEEP_CALLS.filter((call) => only.test(titleOf(call))),
    dataBytes: Number(values.megabytes) * 2 ** 20 || NEARLY_FULL_BYTES,
    referencePort: reference.port,
    restarts: true,
    onResult({ title, outcome, detail }) {
      counts[outcome]++;
      console.log(`${outcome.padEnd(13)}${title}: ${detail}`);
    },
  });
} finally {
  await reference.kill();
  rmSync(reference.dataDir, { recursive: true });
}
console.log(counts);
process.exitCode = counts.failed > 0 || counts.right === 0 ? 1 : 0;
