// Members join, drain and leave. No two of them may lead at once, terms only rise, and there is a
// leader once the faults have ended.

import { Cluster } from '../../../src/client/coordination/cluster.js';
import { pause } from '../../../src/platform/time/deadline.js';
import { AppHost, type AppRun, type AppWorld } from './app-host.js';

const FAULTY_MS = 15_000;
const SETTLE_MS = 20_000;

async function changeStates(world: AppWorld, run: AppRun, member: Cluster): Promise<void> {
  const { process } = run;
  await member.join(world.pick(['joining', 'active']));
  await member.announce('active');
  while (world.loop.now < FAULTY_MS) {
    await pause(process, world.rng.below(6_000));
    const leaves = world.rng.below(3) === 0;
    world.loop.note(process.name, leaves ? 'leaves' : 'drains');
    if (world.loop.now < FAULTY_MS) world.tempt(run);
    await (leaves ? member.leave().catch(() => {}) : member.announce('draining'));
    await pause(process, world.pick([1, 1, 1_500]));
    world.loop.note(process.name, 'becomes active');
    await (leaves ? member.join() : member.announce('active'));
  }
}

export async function leaderScenario(world: AppWorld): Promise<void> {
  const members = new Map<AppRun, Cluster>();
  const options = { heartbeatMs: 500, failureMs: 2_500, minNodes: world.pick([1, 2, 3]) };
  let latestTerm = 0;
  for (const name of ['ann', 'bob', 'cem']) {
    new AppHost(world, name, (run) => {
      const member = new Cluster(run.store, name, options);
      members.set(run, member);
      member.lead((term) => {
        world.loop.note(name, `leads in term ${term}`);
        world.require(term >= latestTerm, `${name} leads in term ${term}, after ${latestTerm}`);
        latestTerm = term;
      });
      return changeStates(world, run, member);
    });
  }
  const leaders = (): string[] =>
    world.hosts
      .filter(({ run }) => run.process.state !== 'crashed' && members.get(run)?.isLeader)
      .map(({ name }) => name);
  world.planFaults(8, FAULTY_MS);
  await world.advance(FAULTY_MS + SETTLE_MS, () => {
    if (leaders().length > 1) world.require(false, `${leaders().join(' and ')} lead at once`);
  });
  if (latestTerm > 2) world.seen.add('new leader');
  world.require(leaders().length === 1, 'there is no leader after the faults have ended');
  await world.advance(0);
}
