// Who says that it is the master, and what clients that speak Sentinel are told.

import { beforeEach, describe, expect, it } from 'vitest';
import { atlasSettings } from '../../../../../src/store/settings/atlas-settings.js';
import { plain } from '../../../../harness/plain-reply.js';
import { LEADER } from '../fake-group.js';
import { FakeServer } from '../fake-server.js';

const ELECTION_TIMEOUT_MS = 500;

let server: FakeServer;

beforeEach(() => {
  server = new FakeServer();
  server.group.canReadNow = false;
});

const ours = (...args: string[]): unknown => plain(server.run(server.connect(), ...args));

describe('a leader', () => {
  it('is the master only while a majority answers', () => {
    const { topology, group, clock } = server;
    expect(topology.isMaster).toBe(false);
    topology.endTurn();
    clock.advance(50);
    group.admitReads();
    expect(topology.isMaster).toBe(true);
    // The time counts from the question, since the answer may have been long under way.
    clock.advance(ELECTION_TIMEOUT_MS - 51);
    expect(topology.isMaster).toBe(true);
    clock.advance(1);
    expect(topology.isMaster).toBe(false);
    group.admitReads();
    expect(topology.isMaster).toBe(true);
  });

  it('is always the master if it is alone', () => {
    server.group.current = { ...LEADER, voters: 1 };
    expect(server.topology.isMaster).toBe(true);
  });
});

it('a node stands in for a leader that it cannot reach, unless it is cut off itself', () => {
  const master = (): unknown => ours('sentinel', 'get-master-addr-by-name', 'x');
  const [up, down] = LEADER.peers;
  const follower = { ...LEADER, role: 'Follower', leaderId: down!.id } as const;
  server.group.leads = false;
  server.group.current = follower;
  expect(master()).toEqual(['127.0.0.1', '6379']);
  server.group.current = { ...follower, peers: [{ ...up!, connected: false }, down!] };
  expect(master()).toEqual(['10.0.0.3', '7000']);
});

describe('clients with TLS', () => {
  it('are told the ports with TLS, where members have one', () => {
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

describe('the last leader known', () => {
  it('is named until there is another one', () => {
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
    expect(ours('sentinel', 'get-master-addr-by-name', 'x')).toEqual(['10.0.0.2', '7000']);
    follow('node-3');
    expect(changes).toEqual(['undefined node-2', 'node-2 undefined', 'node-2 node-3']);
  });
});
