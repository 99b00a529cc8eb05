// CLUSTER on a node with `cluster-enabled`, compared with what Redis answers.

import { describe, expect, it } from 'vitest';
import { keySlot } from '../../../../../src/base/protocol/key-slot.js';
import { sha1Hex } from '../../../../../src/store/base/sha1.js';
import { SlotMap } from '../../../../../src/store/machine/sharding/slot-map.js';
import { Metrics } from '../../../../../src/store/metrics/metrics.js';
import { plain } from '../../../../harness/plain-reply.js';
import { settingsOf } from '../../../../harness/settings.js';
import { errorOf, FakeServer } from '../fake-server.js';

const server = new FakeServer();
const caller = server.connect();
const runCluster = (...args: string[]): unknown => plain(server.run(caller, 'cluster', ...args));

it('CLUSTER is refused when cluster support is disabled', () => {
  const disabledError = /^ERR This instance has cluster support disabled$/;
  expect(errorOf(server.run(caller, 'cluster', 'slots'))).toMatch(disabledError);
  expect(errorOf(server.run(caller, 'cluster', 'meet', '127.0.0.1', '1'))).toMatch(disabledError);
  server.settings.values = settingsOf('-cluster-enabled=yes').values;
  expect(errorOf(server.run(caller, 'cluster', 'meet', '127.0.0.1', '1'))).toMatch(
    /^ERR The leader/,
  );
});

it('CLUSTER LINKS and COUNT-FAILURE-REPORTS describe the other members', () => {
  const [up, down] = server.group.current.peers.map(({ id }) => sha1Hex(id)) as [string, string];
  expect(runCluster('links')).toEqual([['direction', 'to', 'node', up]]);
  expect([up, down].map((id) => runCluster('count-failure-reports', id))).toEqual([0, 1]);
  expect(errorOf(server.run(caller, 'cluster', 'count-failure-reports', 'x'))).toBe(
    'ERR Unknown node x',
  );
});

describe('slots', () => {
  // Expected values come from redis-server 7.0.15.
  it.each([
    ['', 0],
    ['foo', 12182],
    ['{foo}bar', 12182],
    ['a{foo}{bar}', 12182],
    ['{}foo', 9500],
    ['{foo', 13308],
    ['123456789', 12739],
    ['\xff\x01', 5086],
  ])('match Redis for the key %j', (key, slot) => {
    expect(keySlot(key)).toBe(slot);
  });

  it('are all owned by the leader, and the keys are found by slot', async () => {
    const [[first, last, owner]] = runCluster('slots') as [[number, number, unknown[]]];
    expect([first, last, ...owner.slice(0, 2)]).toEqual([0, 16383, '127.0.0.1', 6379]);
    server.group.foreign('mset', 'foo', '1', '{foo}b', '2', 'other', '3');
    server.group.step();
    expect(runCluster('countkeysinslot', '12182')).toBe(2);
    expect(runCluster('getkeysinslot', '12182', '1')).toHaveLength(1);
    expect(errorOf(server.run(caller, 'cluster', 'countkeysinslot', '16384'))).toMatch(
      /ERR Invalid slot/,
    );
  });
});

describe('with another shard', () => {
  const member = { id: 'a', host: '10.0.1.1', port: 6379, tlsPort: 6380, peerPort: 7000 };
  const members = [member, { ...member, id: 'b', host: '10.0.1.2', port: 6380, isDown: true }];

  function addSecondShard(): void {
    const { slots } = server.group.machine;
    slots.self = 'A';
    slots.map = new SlotMap(
      [
        [0, 9, 'B', 2],
        [10, 99, 'A', 1],
        [100, 16_383, 'B', 2],
      ],
      [{ id: 'B', members }],
    );
  }

  it('SLOTS is in slot order and omits failed replicas', () => {
    addSecondShard();
    const rows = runCluster('slots') as [number, number, ...string[][]][];
    expect(rows.map(([first, , ...nodes]) => [first, ...nodes.map(([host]) => host)])).toEqual([
      [0, '10.0.1.1'],
      [10, '127.0.0.1', '10.0.0.2'],
      [100, '10.0.1.1'],
    ]);
  });

  it('the metrics count failed and unowned slots, and show a blocked handover', async () => {
    addSecondShard();
    const metrics = async () => (await new Metrics(server).text()).split('\n');
    expect(await metrics()).toEqual(
      expect.arrayContaining(['redis_cluster_state 1', 'helios_slot_migration_blocked 0']),
    );
    const { slots } = server.group.machine;
    slots.map!.shards.set('B', { id: 'B', members, isUnreachable: true });
    slots.map!.set(10, '', 1);
    slots.given = [{ number: 1, group: 'B', slots: new Set([0]), epoch: 2 }];
    expect(await metrics()).toEqual(
      expect.arrayContaining([
        'redis_cluster_state 0',
        'redis_cluster_slots_assigned 16383',
        'redis_cluster_slots_ok 89',
        'redis_cluster_slots_fail 16294',
        'helios_slot_migration_blocked 1',
      ]),
    );
  });

  it('SHARDS shows the health and the ports that each member has', () => {
    addSecondShard();
    const [[, , , nodes]] = runCluster('shards') as [[string, unknown, string, string[][]]];
    expect(nodes.map((node) => node.slice(2).join(' '))).toEqual([
      expect.stringMatching(/^port 6379 tls-port 6380 ip .* health online/),
      expect.stringMatching(/^tls-port 6380 ip .* health fail/),
    ]);
  });
});
