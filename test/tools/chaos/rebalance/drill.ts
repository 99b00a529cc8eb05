// Grows a cluster from one shard to three and shrinks it back, with automatic rebalancing, while
// writes, jobs and mail flow and leaders are killed. Throws if anything is lost or duplicated.

import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { BATCH_SLOTS } from '../../../../src/base/reports/rebalance-plan.js';
import type { RebalanceStatus } from '../../../../src/base/reports/rebalance-status.js';
import { startSink } from '../../../e2e/smtp/next-hop.js';
import { endProcess } from '../../../e2e/smtp/node.js';
import { Cluster } from '../../../harness/cluster.js';
import { freePorts } from '../../../harness/ports.js';
import { REPOSITORY } from '../../../harness/repository.js';
import { ask } from '../../../harness/resp-client.js';
import { eventually, sleep } from '../../../harness/waiting.js';
import { startMailNode } from '../../../releases/upgrade/released-nodes.js';
import { mailLoad, type Workload, writeLoad } from '../../../releases/upgrade/sharded-load.js';
import { exactJobLoad } from './job-load.js';

export interface DrillOptions {
  /** Members of each shard. A single member restarts instead of failing over. */
  readonly members: number;
  /** The most leaders to kill while growing, and again while shrinking. */
  readonly kills: number;
  readonly log: (line: string) => void;
}

const PHASE_MS = 600_000;
const MAIL_CONFIG = `
store: { command_timeout: 10s }
queue: { commit_timeout: 30s, retry_schedule: "1s,..." }
limits: []
log: { level: error }
`;

const addressOf = (shard: Cluster): string => `127.0.0.1:${shard.ports[0]}`;

/** Repeats an idempotent command until it succeeds, because a shard may be electing a leader. */
async function retryUntilDone(shard: Cluster, command: string, expected = /^OK$/): Promise<string> {
  let reply = '';
  await eventually(command, async () => {
    reply = await ask(shard.ports[0]!, command);
    return expected.test(reply);
  }).catch(() => assert.fail(`${command}: ${reply}`));
  return reply;
}

async function expectProgress(loads: readonly Workload[]): Promise<void> {
  const waits = loads.map((load) => {
    const goal = load.count() + 2;
    return eventually(`${load.name} continue`, () => load.count() >= goal, PHASE_MS);
  });
  await Promise.all(waits);
}

/** Kills the leaders of coordinator, target and source in turn. Resolves with the slot counts. */
async function rebalanceWithKills(
  shards: readonly Cluster[],
  options: DrillOptions,
): Promise<number[]> {
  let kills = 0;
  let remainingAtKill = Number.POSITIVE_INFINITY;
  for (const end = performance.now() + PHASE_MS; ; await sleep(250)) {
    const status: RebalanceStatus = JSON.parse(
      await retryUntilDone(shards[0]!, 'GROUPS PLAN', /^\{/),
    );
    assert(performance.now() < end, `the rebalance does not finish: ${JSON.stringify(status)}`);
    if (status.shards.some(({ usage }) => usage === null)) continue;
    const summaries = shards.flatMap((shard) =>
      status.shards.filter(({ nodes }) =>
        nodes.some(({ address }) => address === addressOf(shard)),
      ),
    );
    // The plan may not list a shard that was just added.
    if (summaries.length < shards.length) continue;
    if (status.state === 'idle') {
      assert(kills > 0, 'the rebalance finished before a leader was killed');
      return summaries.map(({ count }) => count);
    }
    const next = status.migrations[0] ?? status.plan[0];
    const hasAdvanced = status.remaining_slots < remainingAtKill - BATCH_SLOTS / 2;
    if (next === undefined || !hasAdvanced || kills === options.kills) continue;
    const coordinator = summaries.find(({ slots }) => slots.startsWith('0'))?.id ?? next.from;
    const roles = Object.entries({ coordinator, target: next.to, source: next.from });
    const [role, victim] = roles[kills++ % roles.length]!;
    const shard = shards[summaries.findIndex(({ id }) => id === victim)]!;
    const leader = await shard.leader();
    await leader.kill();
    remainingAtKill = status.remaining_slots;
    options.log(`killed the leader of the ${role} with ${remainingAtKill} slots left`);
    if (options.members > 1) await shard.leader();
    await leader.start();
  }
}

async function growAndShrink(
  shards: readonly Cluster[],
  loads: readonly Workload[],
  options: DrillOptions,
): Promise<void> {
  const [first, ...added] = shards as [Cluster, ...Cluster[]];
  await retryUntilDone(first, 'GROUPS REBALANCE AUTO ON');
  await expectProgress(loads);
  for (const shard of added)
    await retryUntilDone(first, `GROUPS ADD ${addressOf(shard)}`, /^[\da-f-]{36}$/);
  const grown = await rebalanceWithKills(shards, options);
  assert.deepEqual(grown.toSorted(), [5461, 5461, 5462]);
  options.log(`grown: ${grown.join(', ')} slots`);
  await expectProgress(loads);

  for (const shard of added)
    await retryUntilDone(first, `GROUPS REBALANCE DRAIN ${addressOf(shard)}`);
  assert.deepEqual(await rebalanceWithKills(shards, options), [16_384, 0, 0]);
  await Promise.all(added.map((shard) => shard.killAll()));
  for (const shard of added) await retryUntilDone(first, `GROUPS REMOVE ${addressOf(shard)}`);
  await retryUntilDone(first, 'GROUPS LIST', /^$/);
  options.log('shrunk: the cluster is unsharded again');
  await expectProgress(loads);
}

export async function rebalanceDrill(options: DrillOptions): Promise<void> {
  const election = `-raft-election-timeout=${process.env.HELIOS_TEST_ELECTION ?? '1s'}`;
  const shards = await Promise.all(
    [1, 2, 3].map(() => Cluster.start(options.members, [election, '-cluster-enabled=yes'])),
  );
  await Promise.all(shards.map((shard) => shard.ready()));
  const first = shards[0]!;
  const sink = await startSink();
  const smtpPorts = await freePorts(1);
  const config = join(first.directory, 'smtp.yaml');
  writeFileSync(config, MAIL_CONFIG);
  const mailNode = startMailNode(REPOSITORY, {
    id: 'mx',
    stores: first.ports.map((port) => `127.0.0.1:${port}`).join(','),
    smtpPort: smtpPorts[0]!,
    nextHopPort: sink.port,
    flags: [`--config=${config}`, '--next-hop-dns=127.0.0.1:9'],
  });
  try {
    // The mail queue, these lists and these job queues are all in slots that migrate.
    const loads = [
      writeLoad(first.ports, 6000, 10_000),
      writeLoad(first.ports, 12_000, 16_383),
      exactJobLoad(first.ports, 6000, 10_000),
      exactJobLoad(first.ports, 12_000, 16_383),
      mailLoad(smtpPorts, sink),
    ];
    await growAndShrink(shards, loads, options);
    await Promise.all(loads.map((load) => load.finish()));
    assert.equal(new Set(await first.digests()).size, 1, 'the members differ');
    const counts = loads.map((load) => `${load.count()} ${load.name}`);
    options.log(`nothing lost or duplicated: ${counts.join(', ')}`);
  } finally {
    await endProcess(mailNode, 'SIGKILL');
    await sink.close();
    await Promise.all(shards.map((shard) => shard.stop()));
  }
}
