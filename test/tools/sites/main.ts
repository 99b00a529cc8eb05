// `npm run tool -- sites`: loses the home site of each layout of docs/deploy/regions.md under load,
// checks what was acknowledged, and brings the site back. `--only voters` or `--only replicas`
// selects one layout.

import assert from 'node:assert/strict';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { type Sink, startSink } from '../../e2e/smtp/next-hop.js';
import type { Daemon } from '../../harness/daemon.js';
import { run } from '../../harness/programs.js';
import { REPOSITORY } from '../../harness/repository.js';
import { raftInfo } from '../../harness/resp-client.js';
import { eventually } from '../../harness/waiting.js';
import { Deployment, ROUND_TRIP_MS, type SiteMember } from './deployment.js';
import { SiteLoad, WORK_KINDS, WRITTEN_KEY } from './site-load.js';
import { medianWriteMs } from './write-latency.js';

/** Minimum operations of each kind, both before and after the failover. */
const OPERATIONS_MIN = 5;
/** Leaves room for a busy machine. */
const PROGRESS_MS = 180_000;
const HOME: SiteMember = { site: 'home', flags: ['-raft-priority=2'] };
const LAYOUTS: Readonly<Record<string, readonly SiteMember[]>> = {
  voters: [HOME, { site: 'east', flags: [] }, { site: 'west', flags: [] }],
  replicas: [
    HOME,
    HOME,
    HOME,
    { site: 'east', flags: ['-raft-role=replica'] },
    { site: 'west', flags: ['-raft-role=replica'] },
  ],
};

async function heliosCli({ port }: Daemon, ...args: string[]): Promise<string> {
  const { output } = await run(join(REPOSITORY, 'bin/helios-cli'), ['-p', String(port), ...args]);
  console.log(`  helios-cli ${args.join(' ')}: ${output.trim()}`);
  return output;
}

function leaderAtHome(sites: Deployment, voters: number): Promise<Daemon> {
  return eventually(`the home site leads ${voters} voters`, async () => {
    const leader = await sites.cluster.leader();
    const isSettled = (await raftInfo(leader.port)).raft_voters === String(voters);
    return isSettled && sites.at('home').includes(leader) && leader;
  });
}

/** Resolves with the reported time of the last entry. */
async function promoteReplica(sites: Deployment): Promise<number> {
  const east = sites.at('east')[0]!;
  const west = sites.at('west')[0]!;
  let reply = await heliosCli(east, 'recover', east.id);
  if (reply.includes(`${west.id} has a newer log`))
    reply = await heliosCli(west, 'recover', west.id);
  const [, time] = /last entry is \d+ of (\S+),/.exec(reply) ?? [];
  assert(time !== undefined, 'the replica was not promoted');
  return Date.parse(time);
}

/** Only what the home site acknowledged from `mayLoseFrom` on may be missing. */
async function checkAcknowledged(
  home: SiteLoad,
  east: SiteLoad,
  sink: Sink,
  mayLoseFrom: number,
): Promise<void> {
  const written = await east.redis.smembers(WRITTEN_KEY);
  const arrivals = (): string[] => [
    ...written,
    ...home.processed,
    ...east.processed,
    ...sink.received.map(({ to }) => to[0]!.split('@')[0]!),
  ];
  const promised = [
    ...home.acknowledged.filter(({ at }) => at < mayLoseFrom),
    ...east.acknowledged,
  ];
  await eventually('all acknowledged work has arrived', () => {
    const arrived = new Set(arrivals());
    assert.deepEqual(
      promised.filter(({ name }) => !arrived.has(name)),
      [],
    );
  });
  for (const kind of WORK_KINDS) {
    const all = [...home.acknowledged, ...east.acknowledged].filter((each) => each.kind === kind);
    const arrived = arrivals().filter((name) => name.startsWith(kind));
    const lost = all.filter(({ name }) => !arrived.includes(name)).length;
    const repeated = arrived.length - new Set(arrived).size;
    console.log(`  ${kind}: ${all.length} acknowledged, ${lost} lost, ${repeated} repeated`);
  }
}

async function failOver(sites: Deployment, needsPromotion: boolean): Promise<void> {
  const sink = await startSink();
  const home = new SiteLoad('home', sites.at('home')[0]!, sink.port);
  const east = new SiteLoad('east', sites.at('east')[0]!, sink.port);
  try {
    await Promise.all([home.start(), east.start()]);
    await eventually(
      'both sites work',
      () => home.hasProgressed(0, OPERATIONS_MIN) && east.hasProgressed(0, OPERATIONS_MIN),
      PROGRESS_MS,
    );
    const lostAt = Date.now();
    await Promise.all([sites.loseHome(), home.kill()]);
    const mayLoseFrom = needsPromotion ? await promoteReplica(sites) : Number.POSITIVE_INFINITY;
    if (needsPromotion)
      console.log(`  the last entry precedes the loss by ${lostAt - mayLoseFrom} ms`);
    await eventually(
      'writes, jobs and mail resume',
      () => east.hasProgressed(lostAt, OPERATIONS_MIN),
      PROGRESS_MS,
    );
    const first = east.acknowledged.find(({ sentAt }) => sentAt > lostAt)!;
    console.log(`  writes resumed after ${first.at - lostAt} ms`);
    await east.stopSending();
    await checkAcknowledged(home, east, sink, mayLoseFrom);
  } finally {
    await Promise.all([home.kill(), east.kill()]);
    await sink.close();
  }
}

async function failBack(sites: Deployment, wasPromoted: boolean): Promise<void> {
  await sites.restoreHome();
  for (const daemon of wasPromoted ? sites.at('home') : []) {
    await eventually(
      'the old voter is fenced',
      async () => (await raftInfo(daemon.port)).raft_fenced === '1',
    );
    await heliosCli(daemon, 'reset', daemon.id);
  }
  await leaderAtHome(sites, wasPromoted ? 4 : 3);
  assert.equal(new Set(await sites.cluster.digests()).size, 1, 'the members have different data');
  console.log('  the home site leads again, and all members have the same data');
}

async function drill(layout: string): Promise<void> {
  const members = LAYOUTS[layout];
  assert(members !== undefined, `the layouts are ${Object.keys(LAYOUTS).join(' and ')}`);
  console.log(`${layout} in the other sites, ${ROUND_TRIP_MS} ms round trip:`);
  const sites = new Deployment(members);
  try {
    await sites.start();
    const ms = await medianWriteMs((await leaderAtHome(sites, 3)).port, 1000);
    const trips = (ms / ROUND_TRIP_MS).toFixed(2);
    console.log(
      `  median write at the leader, 1,000 per second: ${ms.toFixed(1)} ms (${trips} round trips)`,
    );
    await failOver(sites, layout === 'replicas');
    await failBack(sites, layout === 'replicas');
  } catch (error) {
    for (const { id, output } of sites.cluster.daemons)
      console.log(`${id}:\n${output.slice(-3000)}`);
    throw error;
  } finally {
    await sites.stop();
  }
}

const { only } = parseArgs({ options: { only: { type: 'string' } } }).values;
for (const layout of only === undefined ? Object.keys(LAYOUTS) : [only]) await drill(layout);
process.exit(0);
