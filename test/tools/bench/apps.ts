// `npm run bench -- --only apps`: the throughput that applications see. They connect to a follower,
// as two of three clients do, and both sides sync each write to a real disk. `--only apps/PART`
// selects one of APPLICATIONS.

import { ask } from '../../harness/resp-client.js';
import { AppClients } from './app-clients.js';
import { APPLICATIONS, type Application } from './app-rows.js';
import type { Bench, Figure } from './figure.js';
import { cpuMs, measureInTurn, selectParts, startPairOnDisk } from './replicated-pair.js';
import type { Target } from './targets.js';

export const TURN_MS = 2000;
/** In addition to the warm-up round. V8 needs several seconds for the code of a new workload. */
export const WARM_UP_MS = 4000;

interface ApplicationServers extends Pick<Target, 'port' | 'daemons'> {
  readonly otherPort: number;
}

export async function* apps({ rounds, part }: Bench): AsyncGenerator<Figure> {
  const selected = selectParts(APPLICATIONS, part);
  const pair = await startPairOnDisk();
  for (const application of selected) {
    await runApplication(followersOf(pair.ours), application, WARM_UP_MS);
    const medianOf = await measureInTurn(pair, rounds, (side) =>
      runApplication(followersOf(side), application, TURN_MS),
    );
    yield { what: application.what, unit: '/s', ...medianOf('rate') };
    yield { what: '  CPU time per operation', unit: 'us', ...medianOf('cpuMicros') };
  }
}

/** The reference server offers only its primary. */
function followersOf(target: Target): ApplicationServers {
  const followers = target.ports.filter((each) => each !== target.port);
  const [port = target.port, otherPort = target.port] = followers;
  return { port, otherPort, daemons: target.daemons };
}

export async function runApplication(
  { port, otherPort, daemons }: ApplicationServers,
  application: Application,
  durationMs: number,
): Promise<{ rate: number; cpuMicros: number }> {
  await ask(port, 'FLUSHALL');
  const clients = new AppClients(port);
  try {
    const users = await application.start(clients, otherPort);
    const cpuBefore = cpuMs(daemons);
    const startedAt = performance.now();
    let operations = 0;
    const loops = users.map(async (user) => {
      for (let iteration = 0; performance.now() - startedAt < durationMs; iteration++) {
        const count = await user(iteration);
        operations += count;
      }
    });
    await Promise.all(loops);
    return {
      rate: (1000 * operations) / (performance.now() - startedAt),
      cpuMicros: (1000 * (cpuMs(daemons) - cpuBefore)) / operations,
    };
  } finally {
    await clients.close();
  }
}
