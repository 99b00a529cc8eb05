// Zones, priorities, read replicas and the replication factor, with real processes.

import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { peerFields } from '../../../src/diagnostics/cluster-view.js';
import { Cluster } from '../../harness/cluster.js';
import type { Daemon } from '../../harness/daemon.js';
import { FREE_HTTP_PORT, http, httpPort } from '../../harness/http-api.js';
import { raft } from '../../harness/membership.js';
import { run } from '../../harness/programs.js';
import { REPOSITORY } from '../../harness/repository.js';
import { ask, raftInfo } from '../../harness/resp-client.js';
import { eventually } from '../../harness/waiting.js';

const WAIT_MS = 60_000;
/** The last line that a node logs before it waits to be added. */
const WAITING = 'Generated a new member key';

async function cli(port: number, ...args: string[]): Promise<string> {
  return (await run(join(REPOSITORY, 'bin/helios-cli'), ['-p', String(port), ...args])).output;
}

async function peers(at: Daemon): Promise<Record<string, string>[]> {
  return (await raft(at, 'LISTPEERS')).split(/,(?=id=)/).map(peerFields);
}

function roleOf({ role = '', stays, spare }: Record<string, string>): string {
  if (stays === undefined) return role === 'leader' ? 'voter' : role;
  return spare === 'yes' ? 'spare' : 'replica';
}

/** Waits until the members, in the order of their ids, have these committed roles. */
async function waitForRoles(at: Daemon, expected: string): Promise<void> {
  const read = async (): Promise<string> => {
    const found = (await peers(at)).map(roleOf).join(' ');
    return (await raftInfo(at.port)).raft_pending_change === 'none' ? found : 'pending';
  };
  await expect.poll(read, { timeout: WAIT_MS, interval: 200 }).toBe(expected);
}

async function waitForLeader({ id, port }: Daemon): Promise<void> {
  const isLeader = async () => (await raftInfo(port)).raft_state === 'Leader';
  await eventually(`${id} leads`, isLeader, WAIT_MS);
}

describe('a cluster in three zones with a replication factor of 3', { timeout: 120_000 }, () => {
  const ZONES = ['a', 'b', 'c', 'c', 'West Europe'];
  let cluster: Cluster;
  const node = (number: number): Daemon => cluster.daemons[number - 1]!;

  beforeAll(async () => {
    const initial = [1, 2, 3, 4];
    cluster = await Cluster.prepare([initial, initial, initial, initial, []], (at) => [
      `-availability-zone=${ZONES[at]}`,
      '-raft-replication=3',
      '-raft-replace-after=3s',
      '-raft-bootstrap-grace=1h',
      ...(at === 0 ? ['-raft-priority=5', FREE_HTTP_PORT] : []),
    ]);
    node(5).launch();
    await Promise.all(initial.map((number) => node(number).start()));
    await node(5).prints(WAITING);
  }, WAIT_MS);
  afterAll(() => cluster.stop(/This node was removed/));

  it('forms with a voter in each zone, and the highest priority leads', async () => {
    await waitForRoles(node(1), 'voter voter voter spare');
    await waitForLeader(node(1));
    expect(await ask(node(4).port, 'SET kept 1')).toBe('OK');
  });

  it('adds a read replica that never votes', async () => {
    const address = `127.0.0.1:${node(5).raftPort}`;
    const output = await cli(node(2).port, 'addpeer', '--replica', '--wait', 'node-5', address);
    expect(output).toContain('node-5 is a read replica');
    await waitForRoles(node(1), 'voter voter voter spare replica');
    await eventually('a read', async () => (await ask(node(5).port, 'GET kept')) === '1');
  });

  it('shows zones in INFO, HELLO and status', async () => {
    expect(await ask(node(2).port, 'INFO server')).toContain('\r\navailability_zone:b\r\n');
    expect(await ask(node(2).port, 'HELLO 2')).toMatch(/availability_zone,b$/);
    expect(await cli(node(2).port, 'status')).toMatch(
      /node-5 .* \d\.\d s +West Europe +1 +replica/,
    );
  });

  it('replaces a dead voter by the spare, and reports its lag in seconds', async () => {
    await node(3).kill();
    expect(await ask(node(1).port, 'SET missed 1')).toBe('OK');
    await waitForRoles(node(1), 'voter voter spare voter replica');
    const metrics = await (await fetch(`http://127.0.0.1:${httpPort(node(1))}/metrics`)).text();
    expect(metrics).toMatch(/^helios_raft_peer_lag_seconds\{peer="node-3",peer_zone="c"\} [1-9]/m);
    const { body } = await http(node(1), 'GET', '/v1/cluster/members');
    expect(body).toContainEqual(expect.objectContaining({ zone: 'c', wanted_role: 'spare' }));
    await node(3).start();
    await eventually('no lag', async () => (await peers(node(2)))[2]?.lag_seconds === '0');
  });

  it('makes a node that joins by itself a spare', async () => {
    expect(await raft(node(1), 'REMOVEPEER node-5')).toBe('OK');
    await eventually('a reset', async () => /deletes/.test(await raft(node(5), 'RESET node-5')));
    const joining = { node_id: 'node-5', raft_addr: `127.0.0.1:${node(5).raftPort}` };
    const request = () => http(node(1), 'POST', '/v1/cluster/join', joining);
    await eventually('a join', async () => (await request()).status === 200, WAIT_MS);
    await waitForRoles(node(1), 'voter voter spare voter spare');
  });

  it('promotes spares when the factor rises, and demotes only on request', async () => {
    expect(await raft(node(2), 'REPLICATION 5')).toBe('OK');
    await waitForRoles(node(1), 'voter voter voter voter voter');
    expect(await raft(node(2), 'DEMOTE node-3 SPARE')).toContain('needed for the replication');
    expect(await cli(node(2).port, 'replication', '3')).toContain('OK');
    expect(await raft(node(2), 'REPLICATION 3')).toBe('OK');
    expect(await raft(node(2), 'DEMOTE node-3 SPARE')).toBe('OK');
    await waitForRoles(node(1), 'voter voter spare voter voter');
  });

  it('follows CONFIG SET of zone and priority', async () => {
    expect(await ask(node(2).port, 'CONFIG SET availability-zone a raft-priority 9')).toBe('OK');
    await waitForLeader(node(2));
    expect(await cli(node(2).port, 'doctor')).toContain('losing zone a would cost the quorum');
  });
});
