// The applications of app-rows.ts across three zones. An application uses the Helios member of its
// zone, or Valkey's primary. Each gives three figures: against `appendfsync always`, against
// `everysec`, and against `everysec` with Helios syncing once per second too.

import { ask } from '../../../harness/resp-client.js';
import { APPLICATIONS } from '../app-rows.js';
import { runApplication, TURN_MS, WARM_UP_MS } from '../apps.js';
import { type Figure, median } from '../figure.js';
import { createZones, type PrimaryPorts, startHelios, startValkey } from './deployment.js';
import type { FileSystem } from './network-volume.js';
import { Teardown } from './teardown.js';

/** Whether the application shares a zone with Helios's leader, and with Valkey's primary. */
export type Placement = keyof PrimaryPorts;

export async function* zoneApplications(
  fileSystem: FileSystem,
  placement: Placement,
  rounds: number,
  flags: readonly string[] = [],
): AsyncGenerator<Figure> {
  const teardown = new Teardown();
  try {
    const zones = await createZones(fileSystem, teardown);
    const cluster = await startHelios(zones, flags);
    const primary = await startValkey(zones);
    for (const application of Object.values(APPLICATIONS)) {
      const rateAt = async (port: number, otherPort: number, ms: number): Promise<number> =>
        (await runApplication({ port, otherPort, daemons: [] }, application, ms)).rate;
      const heliosRate = async (fsync: string, ms = TURN_MS): Promise<number> => {
        for (const port of cluster.ports) await ask(port, `CONFIG SET appendfsync ${fsync}`);
        const leader = (await cluster.leader()).port;
        const [follower, third] = cluster.ports.filter((port) => port !== leader);
        return rateAt(placement === 'inside' ? leader : follower!, third!, ms);
      };
      const valkeyRate = async (fsync: string): Promise<number> => {
        await ask(primary.inside, `CONFIG SET appendfsync ${fsync}`);
        return rateAt(primary[placement], primary.outside, TURN_MS);
      };
      await heliosRate('always', WARM_UP_MS);
      const helios: number[] = [];
      const interval: number[] = [];
      const always: number[] = [];
      const everysec: number[] = [];
      for (let round = 0; round < rounds; round++) {
        helios.push(await heliosRate('always'));
        interval.push(await heliosRate('everysec'));
        always.push(await valkeyRate('always'));
        everysec.push(await valkeyRate('everysec'));
      }
      const ours = median(helios);
      yield { what: application.what, unit: '/s', ours, base: median(always) };
      yield { what: '  against everysec', unit: '/s', ours, base: median(everysec) };
      yield {
        what: '  both each second',
        unit: '/s',
        ours: median(interval),
        base: median(everysec),
      };
    }
  } finally {
    await teardown.run();
  }
}
