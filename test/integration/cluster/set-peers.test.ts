// `helios-cli setpeers`, and removed members that return with their data.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, it } from 'vitest';
import { Cluster, peerList } from '../../harness/cluster.js';
import type { Daemon } from '../../harness/daemon.js';
import { addPeer, raft, waitForVoters } from '../../harness/membership.js';
import { ask, raftInfo } from '../../harness/resp-client.js';
import { eventually, until } from '../../harness/waiting.js';
import { at, type CliOutput, cli } from '../cli/run-cli.js';

const FIRST_THREE = [1, 2, 3];

let cluster: Cluster | null = null;
afterEach(async () => {
  await cluster?.stop(/was removed from the cluster/);
  cluster = null;
});

/** Starts three members with one key, and prepares further nodes with the given peer lists. */
async function startThree(...others: number[][]) {
  cluster = await Cluster.prepare([FIRST_THREE, FIRST_THREE, FIRST_THREE, ...others]);
  const nodes = cluster.daemons as [Daemon, Daemon, Daemon, Daemon, Daemon];
  await Promise.all(nodes.slice(0, 3).map((node) => node.start()));
  await eventually('a write', async () => (await ask(nodes[0].port, 'SET kept yes')) === 'OK');
  await waitForVoters(nodes[0], 3);
  return nodes;
}

function setPeers(via: Daemon, peers: readonly Daemon[], ...flags: string[]): Promise<CliOutput> {
  return at(via, 'setpeers', peerList(peers), ...flags);
}

async function serves({ id, port }: Daemon): Promise<void> {
  await eventually(`${id} has the data`, async () => (await ask(port, 'GET kept')) === 'yes');
}

it('resets and adds a removed member that has restarted', async () => {
  const [first, second, third] = await startThree();
  expect((await setPeers(first, [first, second])).code).toBe(0);
  await third.restartAs({});
  await eventually('the reset', async () => /deletes/.test(await raft(third, 'RESET node-3')));
  await eventually('the node is added', async () => /learner/.test(await addPeer(first, third)));
  await serves(third);
});

it('scales from three members to five, to three, and to five over the old data', async () => {
  const five = await startThree(FIRST_THREE, FIRST_THREE);
  const [first, second, third, fourth, fifth] = five;
  const three = [first, second, third];
  await Promise.all([fourth.start(), fifth.start()]);
  expect((await setPeers(first, five)).out).toMatch(/node-4, node-5$/);
  expect((await setPeers(first, three, '--no-remove')).out).toMatch(/node-5$/);

  // The command removes the leader, through which it is connected, and a member that is down.
  await eventually('node-5 leads', async () =>
    /already/.test(await raft(fifth, 'TRANSFER node-5')),
  );
  await fourth.kill();
  const shrunk = await setPeers(fifth, three);
  expect(shrunk).toMatchObject({ code: 0, out: 'The members are node-1, node-2, node-3' });

  await Promise.all([fourth.start(), fifth.restartAs({})]);
  expect((await setPeers(first, five, '--no-add')).out).toBe(shrunk.out);
  expect(await addPeer(first, fourth)).toContain('was removed from this cluster');
  const grown = await setPeers(first, five);
  expect(grown.out).toBe('The members are node-1, node-2, node-3, node-4, node-5');
  expect(grown.error).toContain('Wiped the outdated data of node-4');
  await waitForVoters(first, 5);
  await Promise.all([serves(fourth), serves(fifth)]);

  const repeated = await setPeers(first, five);
  expect(repeated.out).toBe(grown.out);
  expect(repeated.error).not.toMatch(/Added|Removed|Wiped/);
}, 180_000);

it('removes nobody while a remaining member is down', async () => {
  const [first, second, third, fourth] = await startThree(FIRST_THREE);
  await fourth.start();
  await waitForVoters(first, 4);
  await third.kill();
  await cluster!.leader();
  const { code, error } = await setPeers(first, [first, second, third], '--timeout=3s');
  expect(error).toContain('node-3 must be healthy before node-4 can be removed');
  expect(code).toBe(1);
  expect((await raftInfo(first.port)).raft_voters).toBe('4');
});

it('never wipes the data of another cluster', async () => {
  const nodes = await startThree([]);
  const [first, , , outsider] = nodes;
  await outsider.start();
  await eventually('a write', async () => (await ask(outsider.port, 'SET own 1')) === 'OK');
  expect((await setPeers(first, nodes, '--timeout=2s')).error).toContain('has data of its own');
  const forced = await raft(first, `ADDPEER node-4 127.0.0.1:${outsider.raftPort} RESET`);
  expect(forced).toContain('has data of its own');
  const hosts = `127.0.0.1:${outsider.port},127.0.0.1:${first.port}`;
  const mixed = await cli(['--host', hosts, 'setpeers', peerList(nodes), '--timeout=2s']);
  expect(mixed.error).toContain('the nodes belong to different clusters');
  expect(await ask(outsider.port, 'GET own')).toBe('1');
});

/** Recovers `first` alone, and checks that `second` is then refused with its data intact. */
async function expectKeptAfterRecovery(first: Daemon, second: Daemon, refusal: string) {
  await eventually('the recovery', async () => (await at(first, 'recover', 'node-1')).code === 0);
  await serves(first);
  expect((await setPeers(first, [first])).code).toBe(0);
  await second.start();
  const { raft_node_uuid: uuid } = await raftInfo(second.port);
  const { error } = await setPeers(first, [first, second], '--timeout=3s');
  expect(error).toContain(refusal);
  expect((await raftInfo(second.port)).raft_node_uuid).toBe(uuid);
}

it('never wipes a member that a recovery left behind', async () => {
  const [first, second, third] = await startThree();
  await serves(second);
  await Promise.all([second.end('SIGTERM'), third.kill()]);
  await expectKeptAfterRecovery(first, second, 'node-2 has data from before a recovery');
});

it('does not wipe such a member if it crashed before it had stored the cluster ID', async () => {
  cluster = await Cluster.prepare([FIRST_THREE, FIRST_THREE, FIRST_THREE]);
  const [first, second, third] = cluster.daemons as [Daemon, Daemon, Daemon];
  await Promise.all(cluster.daemons.map((node) => node.start()));
  const log = join(second.dataDir, 'appendonlydir');
  const hasRoster = (name: string) =>
    name.endsWith('.aof') && readFileSync(join(log, name), 'latin1').includes('clusterId');
  await until(() => readdirSync(log).some(hasRoster));
  await second.kill();
  await eventually('a write', async () => (await ask(first.port, 'SET kept yes')) === 'OK');
  await third.kill();
  await expectKeptAfterRecovery(first, second, 'RAFT.RESET node-2');
});

it('stops instead of undoing a removal that happened while it waited', async () => {
  const [first, second, third, absent, late] = await startThree([], []);
  await late.start();
  const growing = setPeers(first, [first, second, third, late, absent], '--no-remove');
  await waitForVoters(first, 4);
  expect((await setPeers(first, [first, second, late], '--no-add')).code).toBe(0);
  expect((await growing).error).toContain('another command has removed node-3');
});

it.each([
  [' , ', 'the list is empty'],
  ['127.0.0.1:7000', 'has no node id'],
  ['a:127.0.0.1:1, a:127.0.0.1:2', 'a is listed twice'],
])('rejects the list "%s"', async (list, reason) => {
  const { code, error } = await cli(['setpeers', list]);
  expect(error).toContain(reason);
  expect(code).toBe(1);
});
