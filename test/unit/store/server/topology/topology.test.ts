// Which node reports itself as master, and what Sentinel clients are told.

import { beforeEach, describe, expect, it } from 'vitest';
import { CONDITION } from '../../../../../src/base/protocol/conditions.js';
import { DEFERRED } from '../../../../../src/store/server/command.js';
import { clusterInfo } from '../../../../../src/store/server/sharding/cluster-view.js';
import { Topology } from '../../../../../src/store/server/topology/topology.js';
import { atlasSettings } from '../../../../../src/store/settings/atlas-settings.js';
import { plain } from '../../../../harness/plain-reply.js';
import { settingsOf } from '../../../../harness/settings.js';
import { LEADER, MEMBERSHIP } from '../fake-group.js';
import { FakeServer } from '../fake-server.js';

const ELECTION_TIMEOUT_MS = 500;

let server: FakeServer;

beforeEach(() => {
  server = new FakeServer();
  server.group.canReadNow = false;
});

const run = (...args: string[]): unknown => plain(server.run(server.connect(), ...args));

describe('a leader', () => {
  it('reports itself as master only while a quorum responds', () => {
    const { topology, group, clock } = server;
    expect(topology.isMaster).toBe(false);
    topology.endTurn();
    clock.advance(50);
    group.admitReads();
    expect(topology.isMaster).toBe(true);
    // Measured from the request, because the response may have been delayed.
    clock.advance(ELECTION_TIMEOUT_MS - 51);
    topology.endTurn();
    expect(topology.isMaster).toBe(true);
    clock.advance(1);
    expect(topology.isMaster).toBe(false);
    group.admitReads();
    expect(topology.isMaster).toBe(true);
  });

  it('needs no reads while a quorum answers its heartbeats', () => {
    const { topology, group, clock } = server;
    group.confirmedAt = clock.monotonic();
    topology.endTurn();
    expect([topology.isMaster, group.reads.length]).toEqual([true, 0]);
    clock.advance(ELECTION_TIMEOUT_MS);
    topology.endTurn();
    expect([topology.isMaster, group.reads.length]).toEqual([false, 1]);
  });

  it('is always the master if it is the only voter', () => {
    server.group.current = { ...LEADER, voters: 1 };
    expect(server.topology.isMaster).toBe(true);
  });
});

/** The membership that matches the fake group's status. */
function currentMembership(): typeof MEMBERSHIP {
  const self = MEMBERSHIP.members[0]!;
  const peers = server.group.current.peers.map((peer) => ({ ...self, ...peer }));
  return { ...MEMBERSHIP, members: [self, ...peers] };
}

it('a node advertises itself in place of an unreachable leader, unless it is partitioned itself', () => {
  const master = (): unknown => run('sentinel', 'get-master-addr-by-name', 'x');
  const [up, down] = LEADER.peers;
  const follower = { ...LEADER, role: 'Follower', leaderId: down!.id } as const;
  server.topology.endTurn();
  server.group.leads = false;
  server.group.membership = currentMembership;
  server.group.current = follower;
  expect(master()).toEqual(['127.0.0.1', '6379']);
  server.group.current = { ...follower, peers: [{ ...up!, connected: false }, down!] };
  expect(master()).toBeNull();
});

it('a node that has not heard a leader yet stands in only if a quorum is electing', () => {
  const { group, topology } = server;
  group.leads = false;
  group.membership = currentMembership;
  group.current = { ...LEADER, role: 'Follower', leaderId: '' };
  topology.endTurn();
  expect(topology.primary).toBeNull();
  group.isQuorumElecting = true;
  expect(topology.primary?.isSelf).toBe(true);
});

describe('a node names no primary', () => {
  beforeEach(() => {
    server.settings.apply([{ row: atlasSettings.clusterEnabled, value: true }]);
    server.group.membership = currentMembership;
    server.topology.endTurn();
    server.group.leads = false;
    server.group.current = { ...LEADER, role: 'Follower', leaderId: '' };
  });

  function pass(ms: number): void {
    for (let passed = 0; passed <= ms; passed += 50) {
      server.topology.endTurn();
      server.clock.advance(50);
    }
  }

  function expectNoPrimary(): void {
    expect(run('sentinel', 'get-master-addr-by-name', 'x')).toBeNull();
    expect(run('sentinel', 'masters')).toEqual([]);
    for (const words of ['sentinel master x', 'cluster slots', 'cluster shards']) {
      expect(JSON.stringify(run(...words.split(' ')))).toContain('CLUSTERDOWN');
    }
    expect(JSON.stringify(run('cluster', 'nodes'))).toMatch(/^(?!.*(master|0-16383)).*myself/);
    expect(run('role')).toEqual(['slave', '?', 0, 'connect', 40]);
    expect(run('sentinel', 'replicas', 'x')).toHaveLength(server.topology.members.length);
  }

  it('before it has reached another member', () => {
    server.group.current = { ...server.group.current, peers: [] };
    expectNoPrimary();
  });

  it('but lets a Cluster client wait for one while it starts', async () => {
    const client = server.connect();
    server.readiness.loading = true;
    server.group.current = { ...server.group.current, peers: [] };
    expect(server.run(client, 'cluster', 'slots')).toBe(DEFERRED);
    server.group.current = { ...LEADER, role: 'Follower', leaderId: 'node-2' };
    server.clock.advance(10);
    await expect.poll(() => JSON.stringify(client.resolved)).toContain('[0,16383,["10.0.0.2"');
  });

  it.each(['removed', 'disk-stalled', 'behind'] as const)('in an election if it is %s', (name) => {
    server.group.conditions = CONDITION[name];
    server.group.removed = name === 'removed';
    expectNoPrimary();
  });

  it('once the members behind its open links have been silent for too long', () => {
    pass(2 * ELECTION_TIMEOUT_MS);
    expect(server.topology.primary?.isSelf).toBe(true);
    pass(50);
    expectNoPrimary();
  });

  it('but stands in throughout a slow election, and after a pause of its own', () => {
    server.group.isQuorumElecting = true;
    pass(10 * ELECTION_TIMEOUT_MS);
    server.group.isQuorumElecting = false;
    pass(0);
    server.clock.advance(60_000);
    pass(0);
    expect(server.topology.primary?.isSelf).toBe(true);
  });
});

it('read replicas neither make nor break a quorum', () => {
  const { group } = server;
  const [up, down] = LEADER.peers;
  const primaryAndState = (isVoterUp: boolean, areReplicasUp: boolean): unknown[] => {
    const replicas = ['r1', 'r2', 'r3'].map((id) => {
      return { ...MEMBERSHIP.members[0]!, id, role: 'learner', connected: areReplicasUp } as const;
    });
    group.membership = currentMembership;
    const peers = [{ ...up!, connected: isVoterUp }, down!, ...replicas];
    group.current = { ...LEADER, role: 'Follower', leaderId: down!.id, peers };
    return [server.topology.primary?.id, clusterInfo(server).cluster_state];
  };
  server.topology.endTurn();
  group.leads = false;
  expect(primaryAndState(false, true)).toEqual([undefined, 'fail']);
  expect(primaryAndState(true, false)).toEqual(['node-1', 'ok']);
});

it.each([
  ['-listen=:6379', '10.1.2.3:6379', '10.1.2.3'],
  ['-listen=:6379', '[::ffff:10.1.2.3]:6379', '10.1.2.3'],
  ['-listen=:6379', '[fd00::1]:6379', 'fd00::1'],
  ['-listen=:6379', '/run/helios.sock:0', '127.0.0.1'],
  ['--bind 127.0.0.1 10.1.2.3', '10.1.2.3:6379', '10.1.2.3'],
  ['-advertise-addr=127.0.0.1:6379', '10.1.2.3:6379', '127.0.0.1'],
  ['--cluster-announce-ip 127.0.0.1', '10.1.2.3:6379', '127.0.0.1'],
])('with %s, a client that reached %s is sent to %s', (flags, local, host) => {
  const topology = new Topology(server.group, server.clock, settingsOf(...flags.split(' ')));
  const hosts = topology.seenBy({ local }).members.map((member) => member.host);
  expect(hosts).toEqual([host, '10.0.0.2', '10.0.0.3']);
});

describe('clients with TLS', () => {
  it('are given the TLS port of each member that has one', () => {
    const { topology, group, settings } = server;
    settings.apply([{ row: atlasSettings.tlsPort, value: 6380 }]);
    const [other, ...more] = LEADER.peers;
    group.current = { ...LEADER, peers: [{ ...other!, tlsPort: '7443' }, ...more] };
    const portsFor = (local: string): number[] =>
      topology.seenBy({ local }).members.map(({ port }) => port);
    expect(portsFor('10.0.0.1:6379')).toEqual([6379, 7000, 7000]);
    expect(portsFor('10.0.0.1:6380')).toEqual([6380, 7443, 7000]);
  });
});

describe('the last known leader', () => {
  it('is reported to listeners with the next one', () => {
    const { topology, group } = server;
    const changes: string[] = [];
    topology.onLeader((leader, before) => changes.push(`${before?.id} ${leader?.id}`));
    const follow = (leaderId: string): void => {
      group.leads = false;
      group.current = { ...LEADER, role: 'Follower', leaderId };
      topology.endTurn();
    };
    follow('node-2');
    follow('');
    follow('node-3');
    expect(changes).toEqual(['undefined node-2', 'node-2 undefined', 'node-2 node-3']);
  });
});
