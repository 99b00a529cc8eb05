// What new nodes and clients conclude from a lookup, and which discovery settings are refused.

import { describe, expect, it } from 'vitest';
import { type DiscoveredNode, usableHosts } from '../../../../src/client/connection/discovery.js';
import { planJoin } from '../../../../src/store/discovery/join-plan.js';
import { configOf, mailConfigOf, runConfigure } from '../../../harness/settings.js';

function node(
  id: string,
  state: DiscoveredNode['state'],
  members: readonly string[] = [],
): DiscoveredNode {
  return {
    at: { host: id, port: 6379 },
    name: 'helios',
    nodeId: id,
    key: id,
    raftAddress: `${id}:7000`,
    state,
    clusterId: members.join(''),
    members: members.map((each) => ({ id: each, key: each })),
    hasReplicationFactor: false,
  };
}

describe('a new node', () => {
  const self = { nodeId: 'm', key: 'm2', mayBootstrap: true };

  it.each([
    ['nobody', 'bootstrap', []],
    ['nodes that wait', 'bootstrap', [node('a', 'outside')]],
    ['a node that is loading', 'wait', [node('a', 'loading')]],
    ['a founder with a lower key', 'wait', [node('a', 'founder')]],
    ['a founder with a higher key', 'bootstrap', [node('z', 'founder')]],
    ['a cluster', 'join', [node('a', 'member', ['a'])]],
    ['a cluster that lists its ID', 'wait', [node('a', 'member', ['a', 'm'])]],
    ['two clusters', 'wait', [node('a', 'member', ['a']), node('b', 'member', ['b'])]],
  ])(
    'that is allowed to bootstrap and discovers %s chooses the action "%s"',
    (_, action, nodes) => {
      expect(planJoin(self, { nodes, ignored: [] }).action).toBe(action);
      const plain = planJoin({ ...self, mayBootstrap: false }, { nodes, ignored: [] });
      expect(plain.action).toBe(action === 'join' ? 'join' : 'wait');
    },
  );

  it('does not bootstrap while a candidate is unverified', () => {
    const actionWith = (isForeign: boolean): string =>
      planJoin(self, { nodes: [], ignored: [{ address: 'a', reason: '', isForeign }] }).action;
    expect([actionWith(false), actionWith(true)]).toEqual(['wait', 'bootstrap']);
  });
});

it('when discovery finds two clusters, usableHosts returns only members of the larger one', () => {
  const nodes = [
    node('a', 'member', ['a']),
    node('b', 'member', ['a', 'b', 'c']),
    node('d', 'outside'),
  ];
  expect(usableHosts({ nodes, ignored: [] })).toEqual([
    { host: 'b', port: 6379, clusterId: 'abc' },
  ]);
});

describe('discovery settings', () => {
  const secret = '0123456789abcdef';

  it('are off by default, even with a secret and bootstrap', () => {
    expect(configOf(`-discovery-secret=${secret}`, '-raft-bootstrap')).toMatchObject({
      discoveryMdns: false,
      raftAddr: { host: '127.0.0.1' },
    });
  });

  it.each([
    ['is required', []],
    ['is too short', ['-discovery-secret=short']],
    ['a separate secret', [`-discovery-secret=${secret}`, `-cluster-secret=${secret}`]],
    ['no port to advertise', [`-discovery-secret=${secret}`, '-listen=:0']],
  ])('are refused with "%s"', (text, flags) => {
    expect(runConfigure(['-discovery-mdns', ...flags]).err).toContain(text);
  });

  it('require a secret and a valid name on an SMTP node', () => {
    expect(() => mailConfigOf('store: { url: "valkey+mdns://helios" }')).toThrow('is required');
    expect(() => mailConfigOf('store: { url: "valkey+mdns://helios:6379" }')).toThrow('bad name');
  });
});
