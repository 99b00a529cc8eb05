// Puts a follower into each condition, and checks that every view and decision agrees. The
// conditions are declared here; degraded-members.test.ts and the chaos drills cause real faults.

import { afterAll, beforeAll, expect, it } from 'vitest';
import {
  CONDITION,
  CONDITIONS,
  conditionSet,
  type MemberCondition,
} from '../../../src/base/protocol/conditions.js';
import { summaryOf } from '../../../src/dashboard/shell/summary.js';
import { restartVerdict } from '../../../src/deploy/rollout/restart-gate.js';
import { infoOf, peerFields } from '../../../src/diagnostics/cluster-view.js';
import { listedMember, storeViewOf } from '../../../src/diagnostics/member-views.js';
import type { Overview } from '../../../src/gateway/api-types.js';
import { planRemove } from '../../../src/store/supervision/membership/membership-requests.js';
import { freePorts } from '../../harness/ports.js';
import { eventually, sleep, until } from '../../harness/waiting.js';
import { cli } from '../cli/run-cli.js';
import { NodeGroup, type TestNode } from '../store/replica/in-process-nodes.js';

/**
 * The expected effects, written independently of the table in the source: the reply, and what still
 * holds. The member serves `local` reads, `reads` and `writes`, is `ready`, is `offered` to clients,
 * has its `link` up, `acks` entries, is `dependable`, and `leads` if asked for any successor.
 */
const EXPECTED: Record<MemberCondition, readonly [reply: string, holds: string]> = {
  unreachable: ['', 'local reads writes ready'],
  unresponsive: ['', 'local reads writes ready'],
  'awaiting-space': ['LOADING This node is waiting for disk space to start', ''],
  stopping: ['CLUSTERDOWN This node is shutting down', 'local reads link acks'],
  diverged: ['CLUSTERDOWN This node is fenced', ''],
  outgrown: ['CLUSTERDOWN This replica has too little memory', ''],
  'values-dropped': ['LOADING This node is waiting for disk space for the mail', 'acks'],
  quarantined: ['LOADING The data of this node differs', ''],
  'awaiting-peers': ['LOADING This node is waiting for its new peers', 'acks'],
  'directory-deleted': ['MISCONF The disk of this node has lost', 'local'],
  'disk-exhausted': ['MISCONF The disk of this node has no room', 'local reads'],
  fenced: ['CLUSTERDOWN This node was removed', 'local'],
  removed: ['CLUSTERDOWN This node was removed', 'local'],
  behind: ['CLUSTERDOWN This node is behind', 'local acks'],
  overloaded: ['BUSY Too many writes', 'local reads offered link acks dependable leads'],
  leaderless: ['CLUSTERDOWN No leader', 'local reads acks'],
  loading: ['LOADING This node is loading', 'local reads writes link acks'],
  joining: ['', 'local reads writes ready acks'],
  'disk-stalled': ['', 'local reads writes ready'],
  'disk-very-slow': [
    'CLUSTERDOWN The disk of this node',
    'local reads writes link acks dependable',
  ],
  'disk-slow': ['', 'local reads writes ready offered link acks dependable'],
  'disk-full': ['', 'local reads writes ready offered link acks'],
  'disk-low': ['', 'local reads writes ready offered link acks dependable'],
  electing: ['', 'local reads writes ready offered acks dependable leads'],
  'lag-unknown': ['', 'local reads writes ready offered acks dependable'],
};

let group: NodeGroup;
let leader: TestNode;
let member: TestNode;
let other: TestNode;
let httpPorts: number[];
let localReader: TestNode['client'];

const httpPortOf = (id: string, offset = 0): number =>
  httpPorts[2 * Number(id.at(-1)) - 2 + offset]!;

beforeAll(async () => {
  httpPorts = await freePorts(6);
  group = await NodeGroup.start(
    3,
    ['-cluster-enabled=yes', '-raft-election-timeout=5s', '-aof-fsync=none'],
    undefined,
    (id) => [
      `-gateway-listen=127.0.0.1:${httpPortOf(id)}`,
      `-metrics-port=127.0.0.1:${httpPortOf(id, 1)}`,
    ],
  );
  await eventually('all are healthy', () =>
    group.nodes.every(({ components }) => components.supervisor.health.own === 0),
  );
  leader = group.nodes.find(({ components }) => components.core.role === 'leader')!;
  [member, other] = group.nodes.filter((node) => node !== leader) as [TestNode, TestNode];
  localReader = member.client.duplicate();
  await localReader.readonly();
});

afterAll(async () => {
  localReader?.disconnect();
  await group?.stop();
});

function replyTo(client: TestNode['client'], line: string): Promise<string> {
  const [name, ...args] = line.split(' ');
  return client.call(name!, ...args).then(String, (error: Error) => `-${error.message}`);
}

async function httpText(port: number, path: string): Promise<string> {
  return (await fetch(`http://127.0.0.1:${port}${path}`)).text();
}

async function checkOwnReplies(name: MemberCondition, holds: (what: string) => boolean) {
  const replies = {
    local: await replyTo(localReader, 'GET k'),
    reads: await replyTo(member.client, 'GET k'),
    writes: await replyTo(member.client, 'SET k v'),
    ready: await replyTo(member.client, 'RAFT.READY'),
  };
  for (const [what, reply] of Object.entries(replies)) {
    expect(reply, what).toMatch(holds(what) ? /^[^-]/ : `-${EXPECTED[name][0]}`);
  }
  expect((await fetch(`http://127.0.0.1:${httpPortOf(member.id)}/readyz`)).ok).toBe(holds('ready'));
  const info = await member.client.info();
  expect(infoOf(info).get('raft_conditions')).toBe(name);
  expect(info).toContain(`\nmaster_link_status:${holds('link') ? 'up' : 'down'}\r`);
}

async function checkViewsAt(
  { id, client }: TestNode,
  name: MemberCondition,
  holds: (what: string) => boolean,
) {
  const slots = await replyTo(client, 'CLUSTER SLOTS');
  expect(slots.includes(`,${member.client.options.port},`), 'slots').toBe(holds('offered'));
  expect(/slave,fail/.test(await replyTo(client, 'CLUSTER NODES'))).toBe(!holds('offered'));
  expect(/s_down/.test(await replyTo(client, 'SENTINEL REPLICAS m'))).toBe(!holds('offered'));
  const metrics = await httpText(httpPortOf(id, 1), '/metrics');
  expect(metrics).toContain(`helios_member_condition{member="${member.id}",condition="${name}"} 1`);
  expect(metrics).toContain(`helios_raft_voters_connected ${holds('acks') ? 3 : 2}\n`);
}

async function checkOperatorViews(name: MemberCondition, holds: (what: string) => boolean) {
  const isHealthy = holds('dependable') && holds('offered');
  const overview: Overview = JSON.parse(await httpText(httpPortOf(other.id), '/v1/overview'));
  expect(overview.cluster.health).toBe(isHealthy ? 'healthy' : 'degraded');
  expect(summaryOf(overview).tone).toBe(isHealthy && holds('writes') ? 'good' : 'odd');

  const port = ['--port', String(other.client.options.port)];
  expect((await cli([...port, 'status'])).out).toMatch(new RegExp(`${member.id} .* ${name}$`, 'm'));
  const doctor = await cli([...port, 'doctor']);
  expect(doctor.out).toContain(holds('dependable') ? '1 more can fail' : 'next failure stops');
  expect(doctor.code, doctor.out).toBe(holds('dependable') && holds('writes') ? 0 : 1);
}

async function checkDecisions(holds: (what: string) => boolean) {
  const { core, supervisor } = leader.components;
  const { lostMs, fitness } = supervisor.changes.facts(member.id);
  expect(lostMs === null, 'no spare replaces it').toBe(holds('acks'));
  expect(fitness.mayLead).toBe(holds('leads'));
  const removal = planRemove(core.membership, supervisor.changes.facts, other.id);
  expect(typeof removal !== 'string', 'the other follower may go').toBe(holds('dependable'));

  const lines = (await leader.client.call('RAFT.LISTPEERS')) as string[];
  const view = storeViewOf(
    lines.map((line) => listedMember(peerFields(line))),
    0,
  );
  expect(restartVerdict(view, other.id).kind).toBe(holds('dependable') ? 'safe' : 'blocked');
}

/** A restart ends a withdrawal at once, so that no row inherits it from the previous one. */
async function restore(): Promise<void> {
  const { health } = member.components.supervisor;
  health.declare(conditionSet(CONDITIONS), false);
  health.declare(CONDITION.loading, true);
  for (const { components } of group.nodes) {
    await until(
      () => components.supervisor.health.fitnessOf(member.id).conditions === CONDITION.loading,
    );
    components.supervisor.health.poll(components.clock.monotonic());
  }
  health.declare(CONDITION.loading, false);
  await until(() =>
    group.nodes.every(({ components }) => !components.supervisor.health.isWithdrawn(member.id)),
  );
}

it.each(CONDITIONS)('all views and decisions agree about a follower that is %s', async (name) => {
  const holds = (what: string): boolean => EXPECTED[name][1].split(' ').includes(what);
  await restore();
  member.components.supervisor.health.declare(CONDITION[name], true);
  // Outlasts the hysteresis, which would hide a wrong withdrawal.
  await sleep(1200);
  await eventually('they agree', async () => {
    for (const node of group.nodes) await checkViewsAt(node, name, holds);
    await checkOwnReplies(name, holds);
    await checkOperatorViews(name, holds);
    await checkDecisions(holds);
    return true;
  });
});
