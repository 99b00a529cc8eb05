// Causes each failure in the tables of docs/operate/failures.md, and checks what `doctor` says.

import { spawn } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { Cluster } from '../harness/cluster.js';
import type { Daemon } from '../harness/daemon.js';
import { FAULT_DAEMON, injectFault } from '../harness/faults.js';
import { freePort } from '../harness/ports.js';
import { REPOSITORY } from '../harness/repository.js';
import { ask, RespClient } from '../harness/resp-client.js';
import { addressOf, ShardNodes } from '../harness/shards.js';
import { eventually } from '../harness/waiting.js';
import { at, doctorReports } from '../integration/cli/run-cli.js';
import { NodeGroup } from '../integration/store/replica/in-process-nodes.js';
import { sendOne } from './smtp/client.js';
import { endProcess, registeredPorts, spawnNode, testYaml } from './smtp/node.js';

const HEALTHY = /3 of 3 voters are up: 1 more can fail/;
const AT_RISK = '2 of 3 voters are up: the next failure stops writes';

let cluster: Cluster;
const standaloneNodes = new ShardNodes();
beforeAll(async () => {
  cluster = await Cluster.start(3, [], { command: FAULT_DAEMON });
});
afterAll(() => Promise.all([cluster?.stop(/disk|memory/i), standaloneNodes.stop()]));

/** Starts a write that may hang or fail. */
function tryWrite({ port }: Daemon): void {
  ask(port, 'INCR writes').catch(() => {});
}

function expectProblem({ port }: Daemon, ...texts: string[]): Promise<void> {
  return doctorReports(port, 1, new RegExp(texts.join('.*')));
}

/** Scenarios on the shared cluster. Stopped nodes are restarted after each scenario. */
const CLUSTER_SCENARIOS: Record<string, (leader: Daemon, follower: Daemon) => Promise<void>> = {
  async 'a follower fails'(leader, follower) {
    await follower.kill();
    await expectProblem(leader, AT_RISK, `PROBLEM ${follower.id}: does not answer`);
  },
  async 'the leader shuts down'(leader, follower) {
    await leader.end('SIGTERM');
    await expectProblem(follower, 'leads', AT_RISK, `WARNING ${leader.id}: was stopped`);
  },
  async "the leader's process is killed"(leader, follower) {
    await leader.kill();
    await expectProblem(follower, 'leads', AT_RISK, `PROBLEM ${leader.id}: does not answer`);
  },
  async "the leader's machine is lost"(leader, follower) {
    leader.pause();
    await expectProblem(follower, 'leads', AT_RISK, `PROBLEM ${leader.id}: `);
    leader.resume();
  },
  async "the leader's disk hangs"(leader, follower) {
    await injectFault(leader, 'stall');
    tryWrite(follower);
    await expectProblem(
      follower,
      'the next failure stops writes',
      `${leader.id}: its disk is stalled`,
    );
    await injectFault(leader, 'flow');
  },
  async 'the leader is stuck in a long command'(leader, follower) {
    await injectFault(leader, 'busy 600000');
    await expectProblem(follower, `PROBLEM ${leader.id}: is connected, but does not respond`);
    await leader.kill();
  },
  async 'the quorum is lost'(_, follower) {
    await Promise.all(cluster.others(follower).map((node) => node.kill()));
    await expectProblem(follower, 'no leader', 'PROBLEM 1 of 3 voters are up: no quorum');
  },
  async 'a member lags'(leader, follower) {
    await injectFault(follower, 'stall');
    const client = await RespClient.connect('127.0.0.1', leader.port, 60_000);
    for (let i = 0; i < 1010; i++) await client.call(['INCR', 'writes']);
    client.close();
    await expectProblem(
      leader,
      'the next failure stops writes',
      `${follower.id}: is \\S+ entries behind`,
    );
    await injectFault(follower, 'flow');
  },
  async 'no quorum has disk space'(leader) {
    for (const node of cluster.daemons) await injectFault(node, 'full');
    tryWrite(leader);
    await expectProblem(leader, 'writes are stalled', 'its disk is full');
    for (const node of cluster.daemons) await injectFault(node, 'room');
  },
  async 'memory is full'(leader) {
    await ask(leader.port, 'SET key value');
    await ask(leader.port, 'CONFIG SET maxmemory 1');
    await expectProblem(leader, 'PROBLEM the data uses', 'writes are refused');
    await ask(leader.port, 'CONFIG SET maxmemory 0');
  },
};

/** Starts a store and a mail node, and queues mail for a next hop that is down. */
async function startMail(name: string) {
  const store = await standaloneNodes.start(name);
  const file = join(standaloneNodes.directory, `${name}.yaml`);
  writeFileSync(file, testYaml({}));
  const storeUrl = `redis://${addressOf(store)}`;
  const node = spawnNode({ id: 'mx', storeUrl, nextHopPort: await freePort() }, file);
  onTestFinished(() => endProcess(node, 'SIGKILL'));
  const { smtp_port: port } = await registeredPorts('mx', store);
  for (let i = 0; i < 8; i++) expect(await sendOne(port, {})).toMatch(/^250 /);
  return { store, node };
}

const STANDALONE_SCENARIOS: Record<string, () => Promise<void>> = {
  // Between two members there is no quorum to rebuild from, so the divergence lasts.
  async "a member's data diverges"() {
    const group = await NodeGroup.start(2, [
      '-snapshot-interval-cmds=5',
      '-snapshot-min-interval=0s',
    ]);
    onTestFinished(() => group.stop());
    const { client, components } = group.nodes[0]!;
    await eventually('a write succeeds', () => client.set('key', 'value'));
    const { table } = components.machine.keyspace.database(0);
    table.setValue(table.find('key'), 'other');
    await eventually('the digests are compared', async () => {
      await client.incr('writes');
      return components.integrity.status().splits > 0;
    });
    await doctorReports(client.options.port!, 1, /PROBLEM the members hold different data/);
  },
  async 'one shard is down'() {
    const [first, second] = await Promise.all([
      standaloneNodes.start('first'),
      standaloneNodes.start('second'),
    ]);
    expect((await at(first, 'shards', 'add', addressOf(second))).code).toBe(0);
    await second.kill();
    await expectProblem(first, 'Shard \\w+ is unavailable');
  },
  async 'a mail node crashes'() {
    const { store, node } = await startMail('crash');
    await endProcess(node, 'SIGKILL');
    await expectProblem(store, 'PROBLEM SMTP node mx has failed');
  },
  async 'a mail node freezes'() {
    const { store, node } = await startMail('freeze');
    node.kill('SIGSTOP');
    await expectProblem(store, 'PROBLEM SMTP node mx has failed');
  },
  async 'the store is down'() {
    const store = await standaloneNodes.start('unavailable');
    await store.kill();
    await expectProblem(store, 'cannot be reached');
  },
  async 'a next hop is down'() {
    const { store } = await startMail('next-hop');
    await doctorReports(store.port, 0, /WARNING mail delivery is paused/);
  },
  async '`helios-policy` is down'() {
    const store = await standaloneNodes.start('policy');
    const flags = [
      `-valkey-url=redis://${addressOf(store)}`,
      `-policy-listen=127.0.0.1:${await freePort()}`,
      '-metrics-port=0',
    ];
    const policy = spawn(join(REPOSITORY, 'bin/helios-policy'), flags, { stdio: 'ignore' });
    onTestFinished(() => endProcess(policy, 'SIGKILL'));
    const registered = () => ask(store.port, 'HLEN helios:mail:policy:{cluster}:nodes');
    await eventually('the policy server has registered', async () => (await registered()) === '1');
    await endProcess(policy, 'SIGKILL');
    await doctorReports(store.port, 0, /WARNING helios-policy at \S+ has failed/);
  },
};

it('covers the failures in the manual, except job workers, which doctor does not check', () => {
  const page = readFileSync(join(REPOSITORY, 'docs/operate/failures.md'), 'utf8');
  const tables = page.split('\n\n').filter((block) => block.startsWith('| failure '));
  const listed = [...tables.join('\n').matchAll(/^\| (?!failure )(.*?) \|/gm)].map(
    ([, name]) => name!,
  );
  const covered = Object.keys({ ...CLUSTER_SCENARIOS, ...STANDALONE_SCENARIOS });
  const others = listed.filter((name) => !covered.some((prefix) => name.startsWith(prefix)));
  expect(others).toEqual(['a job worker crashes']);
});

it.each(Object.entries(CLUSTER_SCENARIOS))(
  'doctor diagnoses "%s", and reports a healthy cluster after the repair',
  async (_, scenario) => {
    const leader = await cluster.leader();
    await scenario(leader, cluster.others(leader)[0]!);
    await cluster.startAll();
    await doctorReports(leader.port, 0, HEALTHY);
  },
);

it.each(Object.entries(STANDALONE_SCENARIOS))('doctor diagnoses "%s"', (_, scenario) => scenario());
