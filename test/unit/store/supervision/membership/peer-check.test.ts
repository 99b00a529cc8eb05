// A node is accepted or refused by its identity, never by its address. A refusal says why.

import { describe, expect, it } from 'vitest';
import { FLOOR_LEVEL } from '../../../../../src/base/feature-levels.js';
import type { Hello } from '../../../../../src/store/peer/handshake.js';
import { membershipOf } from '../../../../../src/store/raft/membership.js';
import type { Membership, Roster } from '../../../../../src/store/raft/types.js';
import { PeerCheck } from '../../../../../src/store/supervision/membership/peer-check.js';

const ROSTER: Roster = {
  clusterId: 'C',
  members: [
    { id: 'a', uuid: 'a-1', key: 'a-key', address: 'a:1', promote: true },
    { id: 'b', uuid: 'b-1', key: 'b-key', address: 'b:1', promote: true },
    { id: 'c', uuid: '', key: '', address: 'c:1', promote: true },
  ],
  removed: ['x-1'],
  removedKeys: ['x-key'],
  level: FLOOR_LEVEL,
  vouchers: [],
};
const MEMBERS = membershipOf(['a', 'b', 'c'], [], ROSTER);

function peerCheckFor(
  membership: Membership,
  clusterId: string,
  committed = membership,
  requiresCredentials = false,
): PeerCheck {
  const check = new PeerCheck({
    timelines: { compare: () => null, meet: () => null },
    nodeId: 'a',
    membership: () => membership,
    committed: () => committed,
    requiresCredentials: () => requiresCredentials,
    now: () => 5,
  });
  check.clusterId = clusterId;
  return check;
}

function hello(nodeId: string, uuid: string, more: Partial<Hello> = {}): Hello {
  return {
    kind: 'raft',
    to: 'a',
    nodeId,
    uuid,
    clusterId: 'C',
    standing: 'admitted',
    level: FLOOR_LEVEL,
    key: `${nodeId}-key`,
    vouchedBy: [],
    trusted: false,
    respAddress: '',
    raftAddress: `${nodeId}:9`,
    members: '',
    ...more,
  } as Hello;
}

describe('the feature level of a peer', () => {
  const atLevel = (level: number) =>
    peerCheckFor(membershipOf(['a', 'b', 'c'], [], { ...ROSTER, level }), 'C');

  it('must be at least the floor, even if the data is older', () => {
    const below = FLOOR_LEVEL - 1;
    const outdated = hello('b', 'b-1', { level: below });
    expect(atLevel(below).checkHello(outdated)?.reason).toContain('stop all members');
    expect(atLevel(FLOOR_LEVEL).checkHello(outdated)?.reason).toContain('upgrade b');
    const capped = hello('b', 'b-1', { level: FLOOR_LEVEL, maxLevel: String(below) });
    expect(atLevel(below).checkHello(capped)).toBeNull();
  });

  it('must be that of the cluster if the peer is new', () => {
    const late = hello('c', 'c-1', { standing: 'new', clusterId: '', trusted: true });
    expect(atLevel(FLOOR_LEVEL + 1).checkHello(late)).toMatchObject({ code: '', cause: 'version' });
    expect(atLevel(FLOOR_LEVEL).checkHello(late)).toMatchObject({
      code: 'again',
      cause: 'identity',
    });
  });
});

describe('a member of a cluster', () => {
  it.each<[string, Hello, string, string, string]>([
    ['another node', hello('b', 'b-1', { to: 'z' }), 'this node is a, not z', '', 'stranger'],
    ['itself', hello('a', 'a-1'), 'this node is a itself', '', 'stranger'],
    [
      'another cluster',
      hello('b', 'b-1', { clusterId: 'D' }),
      'belongs to cluster D',
      '',
      'cluster',
    ],
    ['a removed UUID', hello('x', 'x-1'), 'x was removed from this cluster', 'removed', 'identity'],
    [
      'another directory',
      hello('b', 'b-2', { standing: 'new' }),
      'another data directory (uuid b-1, not b-2)',
      'again',
      'identity',
    ],
    [
      'a member never seen before',
      hello('c', 'c-1', { standing: 'new', trusted: true }),
      'was not here before',
      'again',
      'identity',
    ],
    [
      'another key',
      hello('b', 'b-1', { key: 'z-key', standing: 'new' }),
      'does not have the key of that member',
      'again',
      'key',
    ],
    [
      'a node that claims full membership with another key',
      hello('b', 'b-1', { key: 'z-key' }),
      'does not have the key of that member',
      'again',
      'key',
    ],
    [
      'a member never seen before that has no credentials',
      hello('c', 'c-1', { standing: 'new' }),
      'has never joined',
      'again',
      'key',
    ],
    [
      'an unknown node',
      hello('y', 'y-1', { clusterId: '' }),
      'y is not a member',
      'again',
      'stranger',
    ],
  ])('refuses %s', (_, greeting, reason, code, cause) => {
    expect(peerCheckFor(MEMBERS, 'C').checkHello(greeting)).toEqual({
      reason: expect.stringContaining(reason),
      code,
      cause,
    });
  });

  it('accepts a member at any address and records the address', () => {
    const check = peerCheckFor(MEMBERS, 'C');
    expect(check.checkHello(hello('b', 'b-1'))).toBeNull();
    expect(check.lastGreeting('b')).toMatchObject({ uuid: 'b-1', raftAddress: 'b:9', at: 5 });
  });

  it('records the hello of a member with a new data directory, for the leader', () => {
    const check = peerCheckFor(MEMBERS, 'C');
    check.checkHello(hello('b', 'b-2', { clusterId: '', standing: 'new' }));
    expect(check.lastGreeting('b')).toMatchObject({ uuid: 'b-2', standing: 'new' });
  });

  it("reports the existing member's address when another node uses its id", () => {
    const check = peerCheckFor(MEMBERS, 'C');
    check.checkHello(hello('b', 'b-1'));
    const second = hello('b', 'b-2', { key: 'z-key', standing: 'new', raftAddress: 'd:9' });
    expect(check.checkHello(second)?.reason).toContain(
      'If b runs at b:9, this one needs another id',
    );
  });

  it('does not record the hello of a node with the wrong key', () => {
    const check = peerCheckFor(MEMBERS, 'C');
    check.checkHello(hello('b', 'b-2', { key: 'z-key', clusterId: '', standing: 'new' }));
    expect(check.lastGreeting('b')).toBeNull();
  });

  it('does not record the hello of a removed data directory, under any id', () => {
    const check = peerCheckFor(MEMBERS, 'C');
    expect(check.checkHello(hello('b', 'x-1', { key: 'x-key' }))?.code).toBe('removed');
    expect(check.lastGreeting('b')).toBeNull();
    expect(check.changes).toBe(0);
  });

  it('accepts a key that the known one has endorsed, or that the operator trusts', () => {
    const check = peerCheckFor(MEMBERS, 'C');
    expect(check.checkHello(hello('b', 'b-1', { key: 'z', vouchedBy: ['b-key'] }))).toBeNull();
    expect(check.checkHello(hello('b', 'b-1', { key: 'z', trusted: true }))).toBeNull();
    expect(check.lastGreeting('b')?.key).toBe('z');
  });

  it('accepts a peer that is missing from the local roster if a known member vouches for the peer', () => {
    const check = peerCheckFor(MEMBERS, 'C');
    expect(check.checkHello(hello('d', 'd-1'))?.cause).toBe('stranger');
    expect(check.unlisted.size).toBe(0);
    expect(check.checkHello(hello('d', 'd-1', { vouchedBy: ['e-key', 'a-key'] }))).toBeNull();
    expect([...check.unlisted]).toEqual([['d', 'd:9']]);
  });

  it.each([
    ['the key of a removed member', hello('d', 'd-1', { key: 'x-key', vouchedBy: ['a-key'] })],
    ['a key endorsed by a removed member', hello('d', 'd-1', { vouchedBy: ['x-key', 'a-key'] })],
    ["another member's key", hello('d', 'd-1', { key: 'b-key', vouchedBy: ['a-key'] })],
  ])('refuses a node that claims full membership with %s', (_, greeting) => {
    expect(peerCheckFor(MEMBERS, 'C').checkHello(greeting)?.reason).toContain('d is not a member');
  });

  it.each([
    ['may have a new directory by a newer log', hello('b', 'b-2')],
    ['may have a new disk by a newer log', hello('b', 'b-2', { key: 'z', vouchedBy: ['a-key'] })],
    ['may have been seen by a newer leader', hello('c', 'c-1', { vouchedBy: ['a-key'] })],
    ['is removed by an entry that is not committed', hello('b', 'b-3')],
  ])('accepts a full member that %s, but not its votes and acknowledgements', (_, greeting) => {
    const leaving = membershipOf(['a', 'b', 'c'], [], { ...ROSTER, removed: ['x-1', 'b-3'] });
    const check = peerCheckFor(leaving, 'C', MEMBERS);
    expect(check.checkHello(greeting)).toBeNull();
    expect(check.isKnown(greeting)).toBe(false);
    expect(check.isKnown(hello('b', 'b-1'))).toBe(true);
  });

  it('accepts a vouched key before it has seen the first commit', () => {
    const check = peerCheckFor(MEMBERS, '', membershipOf(['a', 'b', 'c'], []));
    expect(check.checkHello(hello('b', 'b-1', { key: 'z' }))?.cause).toBe('key');
    expect(check.checkHello(hello('b', 'b-1', { key: 'z', vouchedBy: ['a-key'] }))).toBeNull();
  });

  it('tells a node that it was removed only when that is committed', () => {
    const before = membershipOf(['a', 'x'], [], { ...ROSTER, removed: [] });
    const leaving = hello('x', 'x-1', { standing: 'new' });
    expect(peerCheckFor(MEMBERS, 'C', before).checkHello(leaving)?.code).toBe('again');
  });
});

it('does not suggest addpeer to an unknown node that lacks the cluster secret', () => {
  const committed = membershipOf(['a', 'b'], [], ROSTER);
  const greeting = hello('y', 'y-1', { standing: 'new', clusterId: '' });
  const reasonOf = (requiresCredentials: boolean, trusted: boolean) =>
    peerCheckFor(MEMBERS, 'C', committed, requiresCredentials).checkHello({ ...greeting, trusted })
      ?.reason;
  expect(reasonOf(true, false)).toContain('y and a do not have the same secret');
  expect(reasonOf(true, true)).toContain('helios-cli addpeer y');
  expect(reasonOf(false, false)).toContain('helios-cli addpeer y');
});

describe('a joining node that has only the start of the log', () => {
  const joining = (requiresCredentials: boolean) =>
    peerCheckFor(MEMBERS, '', membershipOf(['a', 'b', 'c'], []), requiresCredentials);

  it.each([
    ['its key', false, hello('b', 'b-2')],
    ['its key and the secret', true, hello('b', 'b-2', { trusted: true })],
    ['a new key and the secret', true, hello('b', 'b-2', { key: 'z', trusted: true })],
  ])('accepts a leader that has since rejoined with %s', (_, requiresCredentials, greeting) => {
    const check = joining(requiresCredentials);
    expect(check.checkHello(greeting)).toBeNull();
    expect(check.isKnown(greeting)).toBe(false);
  });

  it.each([
    ['lacks the secret', true, hello('b', 'b-2')],
    ['has an unknown key', false, hello('b', 'b-2', { key: 'z' })],
    ['is not admitted', true, hello('b', 'b-2', { trusted: true, standing: 'new' })],
    ['belongs to another cluster', true, hello('b', 'b-2', { trusted: true, clusterId: 'D' })],
  ])('refuses a new directory that %s', (_, requiresCredentials, greeting) => {
    expect(joining(requiresCredentials).checkHello(greeting)).not.toBeNull();
  });
});

describe('a node without a cluster', () => {
  it('accepts only nodes that the operator trusts, if it has a secret', () => {
    const bare = membershipOf(['a', 'b'], []);
    const check = peerCheckFor(bare, '', bare, true);
    const greeting = hello('b', 'b-1', { clusterId: '' });
    expect(check.checkHello(greeting)?.reason).toContain('b and a do not have the same secret');
    expect(check.lastGreeting('b')).toBeNull();
    expect(check.checkHello({ ...greeting, trusted: true })).toBeNull();
  });

  it('authenticates peers by its stored roster if it used to be a member', () => {
    const check = peerCheckFor(membershipOf([], []), 'C');
    check.storedRoster = ROSTER;
    expect(check.checkHello(hello('b', 'b-1'))).toBeNull();
    expect(check.checkHello(hello('b', 'b-1', { key: 'z-key' }))?.cause).toBe('key');
  });

  it('accepts the members in its configuration, whatever their UUIDs', () => {
    const check = peerCheckFor(membershipOf(['a', 'b'], []), '');
    expect(check.checkHello(hello('b', 'b-1', { clusterId: '' }))).toBeNull();
    expect(check.checkHello(hello('d', 'd-1', { clusterId: '' }))?.code).toBe('again');
  });

  it('accepts a full member of a cluster, even one missing from its configuration', () => {
    const check = peerCheckFor(membershipOf(['a', 'b'], []), '');
    expect(check.checkHello(hello('d', 'd-1', { standing: 'new' }))?.code).toBe('again');
    expect(check.checkHello(hello('d', 'd-1'))).toBeNull();
    expect([...check.unlisted.keys()]).toEqual(['d']);
  });

  it('accepts any node while it waits to be added to a cluster', () => {
    const check = peerCheckFor(membershipOf([], []), '');
    expect(check.checkHello(hello('b', 'b-1'))).toBeNull();
    expect([...check.unlisted.keys()]).toEqual(['b']);
    for (let i = 0; i < 99; i++) check.checkHello(hello(`stranger-${i}`, 'x'));
    check.checkHello(hello('leader', 'l-1'));
    expect(check.unlisted.get('leader')).toBe('leader:9');
    expect(check.unlisted.size).toBe(16);
  });
});
