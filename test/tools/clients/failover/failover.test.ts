// Counts the commands that fail during a failover, for each client and mode, with default client
// settings. A client that fails commands against Helios must also fail them against Redis.

import { afterAll, describe, expect, it } from 'vitest';
import { HAS_REDIS } from '../../../harness/redis-server.js';
import { CLIENTS, type ClientName, HAS_REDIS_PY, type Outcome } from './clients.js';
import {
  EVENTS,
  type Event,
  type Mode,
  type System,
  startHelios,
  startRedisCluster,
  startSentinels,
} from './systems.js';

/**
 * These clients fail commands when a connection breaks. In Cluster mode, node-redis looks
 * for another master
 * after 5 s, when waiting commands have timed out, and redis-py 4.3 never finds one.
 */
const GIVES_UP: readonly (readonly [Mode, ClientName, readonly Event[]])[] = [
  ['cluster', 'node-redis', ['killed']],
  ['cluster', 'redis-py', ['killed']],
  ['sentinel', 'redis-py', ['killed', 'drained']],
];

const givesUp = (mode: Mode, client: ClientName, event: Event): boolean =>
  GIVES_UP.some(([at, who, when]) => at === mode && who === client && when.includes(event));

const clients = (Object.keys(CLIENTS) as ClientName[]).filter(
  (name) => name !== 'redis-py' || HAS_REDIS_PY,
);
const rows: string[] = [];
afterAll(() => {
  process.stderr.write(`\nFailed commands\n${rows.join('\n')}\n`);
});

async function countFailed(
  what: string,
  system: System,
  [mode, client, event]: readonly [Mode, ClientName, Event],
): Promise<Outcome> {
  const writers = await CLIENTS[client](mode, system.ports);
  await system.change(event);
  const outcome = await writers.finish();
  const cells = [what, mode, client, event, outcome.recovered ? '' : 'does not recover'];
  rows.push([...cells, JSON.stringify(outcome.failed)].join(' | '));
  await system.repair();
  return outcome;
}

describe.each(['plain', 'sentinel', 'cluster'] as const)('Helios, %s', (mode) => {
  let system: System | null = null;
  afterAll(() => system?.stop());

  it.each(clients.flatMap((client) => EVENTS.map((event) => [client, event] as const)))(
    '%s fails no command when the master is %s, unless it is known to give up',
    async (client, event) => {
      system ??= await startHelios(mode);
      const { failed, recovered } = await countFailed('Helios', system, [mode, client, event]);
      if (givesUp(mode, client, event)) return;
      expect(failed).toEqual({});
      expect(recovered).toBe(true);
    },
  );
});

describe.skipIf(!HAS_REDIS)('Redis', () => {
  const rowsOfRedis = GIVES_UP.filter(([, client]) => clients.includes(client)).flatMap(
    ([mode, client, events]) => events.map((event) => [mode, client, event] as const),
  );

  it.each(rowsOfRedis)(
    'in %s mode, %s also fails commands against Redis when the master is %s',
    async (mode, client, event) => {
      const system = await (mode === 'cluster' ? startRedisCluster() : startSentinels());
      try {
        const { failed } = await countFailed('Redis', system, [mode, client, event]);
        expect(failed).not.toEqual({});
      } finally {
        await system.stop();
      }
    },
  );
});
