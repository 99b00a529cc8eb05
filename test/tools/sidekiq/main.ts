// `npm run tool -- sidekiq`: Sidekiq must lose no job in leadership transfers and rolling restarts,
// through HAProxy and through Sentinel. It fetches with BRPOP, so every lost reply is a lost job.
// --only ROUTE selects `haproxy` or `sentinel`, and --rounds N repeats each operation per node.

import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { Cluster } from '../../harness/cluster.js';
import type { Daemon } from '../../harness/daemon.js';
import { freePorts } from '../../harness/ports.js';
import { hasPrograms } from '../../harness/programs.js';
import { ask } from '../../harness/resp-client.js';
import { balancerConfig } from '../../harness/store-balancer.js';
import { eventually } from '../../harness/waiting.js';
import { Sidekiq } from './sidekiq.js';

/** The producer needs at least two seconds for these, which is enough for the health checks. */
const JOBS_PER_STEP = 2000;

interface Route {
  readonly redisOptions: object;
  readonly balancer?: ChildProcess;
}

async function throughHaproxy(cluster: Cluster): Promise<Route> {
  const [port] = (await freePorts(1)) as [number];
  const config = join(cluster.directory, 'haproxy.cfg');
  writeFileSync(config, balancerConfig(port, cluster.ports));
  const balancer = spawn('haproxy', ['-db', '-f', config], { stdio: 'ignore' });
  process.on('exit', () => balancer.kill());
  await eventually('HAProxy answers', async () => (await ask(port, 'PING')) === 'PONG');
  return { redisOptions: { url: `redis://127.0.0.1:${port}` }, balancer };
}

async function throughSentinel({ ports }: Cluster): Promise<Route> {
  const sentinels = ports.map((port) => ({ host: '127.0.0.1', port }));
  return { redisOptions: { url: 'redis://jobs', sentinels, role: 'master' } };
}

async function transfer(cluster: Cluster): Promise<void> {
  const leader = await cluster.leader();
  assert.equal(await ask(leader.port, 'RAFT.TRANSFER'), 'OK');
  assert.notEqual((await cluster.leader()).id, leader.id);
}

async function restart(cluster: Cluster, node: Daemon): Promise<void> {
  assert.equal(await node.end('SIGTERM'), 0);
  await cluster.startAll();
  await cluster.ready();
}

const ROUTES = { haproxy: throughHaproxy, sentinel: throughSentinel };
const OPERATIONS = { transfers: transfer, restarts: restart };

async function drill(
  name: string,
  connect: (cluster: Cluster) => Promise<Route>,
  rounds: number,
): Promise<void> {
  const election = process.env.HELIOS_TEST_ELECTION ?? '1s';
  const cluster = await Cluster.start(3, [`-raft-election-timeout=${election}`]);
  await cluster.ready();
  const { redisOptions, balancer } = await connect(cluster);
  const steps = Array.from({ length: rounds }, () => cluster.daemons).flat();
  let sidekiq: Sidekiq | undefined;
  try {
    for (const [operation, perform] of Object.entries(OPERATIONS)) {
      sidekiq = new Sidekiq(redisOptions);
      await sidekiq.performs(JOBS_PER_STEP);
      for (const node of steps) {
        await perform(cluster, node);
        await sidekiq.performs(JOBS_PER_STEP);
      }
      await sidekiq.drain(cluster.ports[0]!);
      sidekiq.kill();
      report(`${name}, ${steps.length} ${operation}`, sidekiq);
    }
  } finally {
    sidekiq?.kill();
    balancer?.kill();
    await cluster.stop();
  }
}

function report(title: string, { enqueued, missing, duplicates, refusals }: Sidekiq): void {
  console.log(`${title}: ${enqueued} jobs, ${missing} lost, ${duplicates} performed twice`);
  for (const refusal of refusals) console.log(`  enqueueing failed: ${refusal}`);
  if (missing > 0) process.exitCode = 1;
}

const { values } = parseArgs({
  options: { only: { type: 'string' }, rounds: { type: 'string', default: '2' } },
});
const routes = Object.entries(ROUTES).filter(([name]) => name === (values.only ?? name));
assert(routes.length > 0, '--only takes haproxy or sentinel');
assert(Number(values.rounds) >= 1, '--rounds takes a positive number');
assert(hasPrograms('sidekiq', 'haproxy'), "install Debian's ruby-sidekiq and haproxy");
for (const [name, connect] of routes) await drill(name, connect, Number(values.rounds));
