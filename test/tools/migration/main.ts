// `npm run tool -- migration`: migrations under load between a real server and three nodes.
// HELIOS_REDIS_SERVER selects the server. Exits with 1 if a drill fails.
//   --only NAME   round-trip, long-copy, cluster or bullmq; may be repeated
//   --rounds N    rounds of traffic in each phase (300)
//   --seed N      the seed of the random commands (1)

import { parseArgs } from 'node:util';
import { REDIS_VERSION } from '../../harness/redis-server.js';
import { bullmqApplication } from './bullmq-drill.js';
import { type DrillOptions, fromCluster, roundTrip } from './drills.js';
import { Rig } from './rig.js';

const DRILLS = new Map<string, (rig: Rig, options: DrillOptions) => Promise<string>>([
  ['round-trip', roundTrip],
  ['long-copy', (rig, options) => roundTrip(rig, options, true)],
  ['cluster', fromCluster],
  ['bullmq', bullmqApplication],
]);

const { values } = parseArgs({
  options: {
    only: { type: 'string', multiple: true },
    rounds: { type: 'string', default: '300' },
    seed: { type: 'string', default: '1' },
  },
});
const options = { nodes: 3, rounds: Number(values.rounds), seed: Number(values.seed) };

for (const name of values.only ?? DRILLS.keys()) {
  const drill = DRILLS.get(name);
  if (drill === undefined) throw new Error(`there is no drill named ${name}`);
  const rig = new Rig();
  try {
    console.log(`${name}, server ${REDIS_VERSION}: ${await drill(rig, options)}`);
  } catch (error) {
    console.log(`${name}, server ${REDIS_VERSION}: FAILED`, error);
    process.exitCode = 1;
  } finally {
    await rig.close();
  }
}
