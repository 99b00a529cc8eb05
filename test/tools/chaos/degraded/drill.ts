// Applies one fault to one member of a new cluster under load. The other members' clients must
// recover without an operator, `doctor` must name the member and the cause, its fault tolerance
// must be true, and nothing acknowledged may be lost.

import assert from 'node:assert/strict';
import { join } from 'node:path';
import { FAULT_DAEMON } from '../../../harness/faults.js';
import { run } from '../../../harness/programs.js';
import { REPOSITORY } from '../../../harness/repository.js';
import { passwordAt } from '../../../harness/resp-client.js';
import { eventually } from '../../../harness/waiting.js';
import { ChaosCluster } from '../cluster/chaos-cluster.js';
import type { ChaosNode } from '../cluster/chaos-node.js';
import type { RunEnvironment } from '../isolated-program.js';
import { type MemberFault, OPEN_FILES_MAX } from './faults.js';
import { ScriptsAndMail } from './load.js';

export interface DrillCase {
  readonly name: string;
  readonly fault: MemberFault;
  readonly role: 'leader' | 'follower';
}

const WAIT_MS = 60_000;
const ONE_MORE = /1 more can fail/;

/** Runs `doctor` until its report matches. Returns the report, with one line per finding. */
function awaitDoctor({ host, port }: ChaosNode, expected: RegExp): Promise<string> {
  const password = passwordAt(host);
  const args = [
    '--host',
    host,
    '-p',
    String(port),
    ...(password === null ? [] : ['-a', password]),
    'doctor',
  ];
  return eventually(`doctor reports ${expected}`, async () => {
    const { output } = await run(join(REPOSITORY, 'bin/helios-cli'), args);
    const report = output.replace(/(?<!\n)\n(?!\n) */g, ' ');
    assert.match(report, expected);
    return report;
  });
}

/** Kills a voter, preferably the leader, so that every quorum needs the victim. */
async function killAnotherVoter(
  cluster: ChaosCluster,
  victim: ChaosNode,
  load: ScriptsAndMail,
): Promise<void> {
  const leader = await cluster.leader(WAIT_MS);
  const killed = leader === victim ? cluster.nodes.find((node) => node !== victim)! : leader;
  await killed.kill();
  await load.expectProgress(cluster.running);
  await killed.start();
}

async function degradeAndRepair(
  fault: MemberFault,
  cluster: ChaosCluster,
  victim: ChaosNode,
  load: ScriptsAndMail,
): Promise<string> {
  const others = cluster.nodes.filter((node) => node !== victim);
  const observer = others[0]!;
  const repair = await fault.apply(victim, cluster);
  const begun = performance.now();
  if (!fault.mayLead) {
    await eventually('another member leads', async () => {
      const { raft_leader: leader } = await observer.raftInfo();
      return others.some(({ id }) => id === leader);
    });
  }
  const failoverMs = Math.round(performance.now() - begun);
  const report = await awaitDoctor(
    observer,
    new RegExp(`  ${victim.id}: .*${fault.diagnosis.source}`),
  );
  await load.expectProgress(others);
  const isTolerant = ONE_MORE.test(report);
  if (isTolerant) await killAnotherVoter(cluster, victim, load);

  await repair();
  await cluster.heal();
  await awaitDoctor(observer, ONE_MORE);
  await killAnotherVoter(cluster, victim, load);
  const counts = await load.verify(victim);
  assert.equal(new Set((await cluster.digests(WAIT_MS)).values()).size, 1, 'the members differ');
  const exits = (fault.mayExit ? others : cluster.nodes).flatMap((node) => node.unexpectedExits);
  assert.deepEqual(exits, []);
  return `a working leader after ${failoverMs} ms, ${isTolerant ? 'survived a second failure, ' : ''}kept ${counts}`;
}

/** Resolves with a summary, or rejects with the expectation that failed. */
export async function runCase(
  { fault, role }: DrillCase,
  environment: RunEnvironment,
): Promise<string> {
  const directory = join(environment.directory, `${fault.name}-${role}`);
  const cluster = await ChaosCluster.start({
    directory,
    network: environment.network,
    size: 3,
    flags: [`-raft-election-timeout=${process.env.HELIOS_TEST_ELECTION ?? '1s'}`],
    command: ['sh', '-c', `ulimit -n ${OPEN_FILES_MAX} && exec "$@"`, 'sh', ...FAULT_DAEMON],
  });
  let load: ScriptsAndMail | undefined;
  try {
    const leader = await cluster.leader(WAIT_MS);
    const victim = role === 'leader' ? leader : cluster.nodes.find((node) => node !== leader)!;
    load = await ScriptsAndMail.start([...new Set([victim, ...cluster.nodes])], directory);
    await load.expectProgress(cluster.nodes);
    return await degradeAndRepair(fault, cluster, victim, load);
  } finally {
    await load?.close();
    await cluster.stop();
    await environment.network.heal();
  }
}
