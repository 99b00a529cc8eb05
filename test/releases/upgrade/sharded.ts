// A rolling upgrade of two shards of three members each, and of two mail nodes, under load. One
// member is rolled back on the way, and slots migrate in both directions between the two versions.

import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { startSink } from '../../e2e/smtp/next-hop.js';
import { endProcess } from '../../e2e/smtp/node.js';
import { Cluster } from '../../harness/cluster.js';
import type { Daemon } from '../../harness/daemon.js';
import { freePorts } from '../../harness/ports.js';
import { run } from '../../harness/programs.js';
import { builtRelease, type Release, versionOptions } from '../../harness/releases.js';
import { REPOSITORY } from '../../harness/repository.js';
import { ask } from '../../harness/resp-client.js';
import { eventually } from '../../harness/waiting.js';
import { startMailNode } from './released-nodes.js';
import { jobLoad, mailLoad, type Workload, writeLoad } from './sharded-load.js';

/** Operations of each workload that must succeed after every step. */
const OPERATIONS_PER_STEP = 3;
/** On a busy machine the store may take seconds for a command. */
const MAIL_CONFIG = `
store: { command_timeout: 10s }
queue: { commit_timeout: 30s, retry_schedule: "1s,..." }
limits: []
log: { level: error }
`;

async function waitForProgress(loads: readonly Workload[]): Promise<void> {
  const waits = loads.map((load) => {
    const goal = load.count() + OPERATIONS_PER_STEP;
    return eventually(`${load.name} continue`, () => load.count() >= goal);
  });
  await Promise.all(waits);
}

/** Runs `helios-cli shards ...` of a checkout, with a shard's address as the last argument. */
async function runShardsCommand(
  checkout: string,
  at: Cluster,
  line: string,
  shard?: Cluster,
): Promise<void> {
  const address = shard === undefined ? [] : [`127.0.0.1:${shard.ports[0]}`];
  const args = ['-p', String(at.ports[0]), 'shards', ...line.split(' '), ...address];
  const { code, output } = await run(join(checkout, 'bin/helios-cli'), args);
  assert.equal(code, 0, output);
}

async function changePassword(ports: readonly number[], password: string): Promise<void> {
  assert.equal(await ask(ports[0]!, `ACL SETUSER ann on resetpass >${password}`), 'OK');
  for (const port of ports) {
    await eventually(`the password reaches ${port}`, async () => {
      return (await ask(port, `AUTH ann ${password}`)) === 'OK';
    });
  }
}

async function upgradeMembers(
  release: Release,
  [first, second]: readonly [Cluster, Cluster],
  loads: readonly Workload[],
): Promise<void> {
  const ports = [...first.ports, ...second.ports];
  let step = 0;
  const replace = async (shard: Cluster, member: Daemon, version: Release | 'current') => {
    await member.restartAs(versionOptions(version));
    await shard.ready();
    await waitForProgress(loads);
    await changePassword(ports, `password-${++step}`);
    console.log(`  ${member.id} of shard ${shard === first ? 1 : 2} runs ${version}`);
  };
  await replace(second, second.daemons[0]!, 'current');
  await replace(second, second.daemons[0]!, release);
  for (const member of first.daemons) await replace(first, member, 'current');
  await runShardsCommand(REPOSITORY, first, 'move 4096-8191', second);
  await runShardsCommand(builtRelease(release), first, 'move 8192-12287', first);
  for (const member of second.daemons) await replace(second, member, 'current');
}

export async function upgradeShards(release: Release): Promise<void> {
  const old = builtRelease(release);
  const flags = [`-raft-election-timeout=${process.env.HELIOS_TEST_ELECTION ?? '1s'}`];
  const start = (): Promise<Cluster> => Cluster.start(3, flags, versionOptions(release));
  const shards = await Promise.all([start(), start()]);
  const [first, second] = shards;
  await Promise.all(shards.map((shard) => shard.ready()));
  await runShardsCommand(old, first, 'add', second);
  await runShardsCommand(old, first, 'rebalance');

  const ports = [...first.ports, ...second.ports];
  const sink = await startSink();
  const smtpPorts = await freePorts(2);
  const config = join(first.directory, 'smtp.yaml');
  writeFileSync(config, MAIL_CONFIG);
  const startMail = (checkout: string, at: number) =>
    startMailNode(checkout, {
      id: `mx-${at}`,
      stores: ports.map((port) => `127.0.0.1:${port}`).join(','),
      smtpPort: smtpPorts[at]!,
      nextHopPort: sink.port,
      flags: [`--config=${config}`, '--next-hop-dns=127.0.0.1:9'],
    });
  const mailNodes = smtpPorts.map((_, at) => startMail(old, at));
  const loads = [
    writeLoad(ports, 4096, 8191),
    writeLoad(ports, 8192, 12287),
    // These queues start on different shards.
    await jobLoad(ports, 'emails', { producer: old, worker: REPOSITORY }),
    await jobLoad(ports, 'invoices', { producer: REPOSITORY, worker: old }),
    mailLoad(smtpPorts, sink),
  ];
  await waitForProgress(loads);
  await upgradeMembers(release, shards, loads);
  for (const [at, node] of mailNodes.entries()) {
    await endProcess(node, 'SIGTERM');
    mailNodes[at] = startMail(REPOSITORY, at);
    await waitForProgress(loads);
  }

  await Promise.all(loads.map((load) => load.finish()));
  await Promise.all(mailNodes.map((node) => endProcess(node, 'SIGTERM')));
  await sink.close();
  for (const shard of shards) {
    assert.equal(new Set(await shard.digests()).size, 1, 'the members of a shard differ');
  }
  await Promise.all(shards.map((shard) => shard.stop()));
  console.log(`  nothing lost: ${loads.map((load) => `${load.count()} ${load.name}`).join(', ')}`);
}
