// Counts the round trips between members that a client waits for. Simulated links have an exact
// latency, so the count does not depend on the machine.

import { type EpisodeContext, expect, ScriptedClient, until } from './episode.js';
import type { SimHost } from './host.js';

const ROUND_TRIP_MS = 100;
/** Leaves room for the disk syncs. */
const TOLERANCE = 1.15;
/** Enough for a sample to coincide with the leader's periodic check of its leadership. */
const SAMPLES = 5;

/** Fails if an operation at `host`, one of three voters, takes more round trips than it should. */
export async function checkRoundTrips(context: EpisodeContext, host: SimHost): Promise<void> {
  const { options } = context.net;
  const { delayMin, delayMax } = options;
  const oneWayMicros = (1000 * ROUND_TRIP_MS) / 2;
  Object.assign(options, { delayMin: oneWayMicros, delayMax: oneWayMicros });
  const client = new ScriptedClient(context, host);
  const worker = new ScriptedClient(context, host);
  for (const each of [client, worker]) await each.call('SET k 0');

  /** Each command also costs the client's own round trip. */
  const time = async (target: number, lines: readonly string[], done = () => true) => {
    const startedAt = context.events.now;
    for (const line of lines) await client.call(line);
    await until(context, `${lines} has no effect`, done);
    const trips = (context.events.now - startedAt) / (1000 * ROUND_TRIP_MS) - lines.length;
    expect(trips <= TOLERANCE * target, `${lines} took ${trips} round trips at ${host.id}`);
  };
  for (let sample = 0; sample < SAMPLES; sample++) {
    await time(1, ['SET k 1']);
    await time(1, ['GET k']);
    await time(1, ['SET k 2 NX']);
    await time(3, ['WATCH k', 'GET k', 'MULTI', 'SET k 3', 'EXEC']);
    await worker.send('BRPOP jobs 0');
    await context.runFor(3 * ROUND_TRIP_MS, () => false);
    await time(1, ['LPUSH jobs a'], () => worker.received.length > 0);
  }
  Object.assign(options, { delayMin, delayMax });
}
