// Which unlisted nodes a cluster admits automatically, and which it reports to the operator.

import { describe, expect, it } from 'vitest';
import type { Hello } from '../../../../../src/store/peer/handshake.js';
import { membershipOf } from '../../../../../src/store/raft/membership.js';
import { initialRoster, retainMembers } from '../../../../../src/store/raft/roster.js';
import {
  Applicants,
  type ApplicantsDeps,
} from '../../../../../src/store/supervision/membership/applicants.js';

const HELLO = {
  kind: 'raft',
  to: 'b',
  nodeId: 'a',
  uuid: 'a-1',
  clusterId: '',
  standing: 'new',
  raftAddress: '127.0.0.1:1',
  members: 'a=127.0.0.1:1,b=127.0.0.1:2,c=127.0.0.1:3',
  trusted: false,
} as const;
const ROSTER = initialRoster([
  { id: 'b', address: '127.0.0.1:2' },
  { id: 'c', address: '127.0.0.1:3' },
]);

interface Scenario {
  readonly hello?: Partial<Hello>;
  readonly keys?: number;
  readonly host?: string;
  readonly leader?: string;
  readonly roster?: typeof ROSTER;
}

/** How node b, which is in a cluster with c, handles a hello from node a. */
function handleHello({
  hello = {},
  keys = 0,
  host = '127.0.0.1',
  leader = 'b',
  roster = ROSTER,
}: Scenario) {
  const ran: string[] = [];
  const applicants = new Applicants({
    nodeId: 'b',
    core: {
      leader,
      membership: membershipOf(roster.members.length === 1 ? ['b'] : ['b', 'c'], [], roster),
    },
    replica: { hasData: keys > 0 },
    members: { endpointOf: (id: string) => ({ id, host, port: 1 }) },
    administration: {
      run: async (words: readonly string[]) => {
        ran.push(words.join(' '));
        return { outcome: 'done', text: '' };
      },
    },
    clock: { monotonic: () => 1e6 },
    logger: { info: () => {}, warn: () => {} },
  } as unknown as ApplicantsDeps);
  const joins = applicants.refused({ ...HELLO, ...hello } as Hello) !== null;
  return { joins, ran: ran.join(), waiting: applicants.waiting.map(({ id }) => id).join() };
}

const ADMITTED = { joins: true, ran: 'addpeer a 127.0.0.1:1', waiting: '' };
const WAITS = { joins: false, ran: '', waiting: 'a' };
const REMOVED = { ...ROSTER, removed: ['d-1'] };

describe("a node that is in no member's peer list", () => {
  it.each<[string, Scenario]>([
    ['on the same machine, without data', {}],
    ['with the secret', { hello: { trusted: true }, host: 'b.example', keys: 5 }],
    ['that does not know the leader', { leader: 'd' }],
  ])('is admitted automatically: %s', (_, scenario) => {
    expect(handleHello(scenario)).toEqual(ADMITTED);
  });

  it('is not added by a follower if it also contacts the leader', () => {
    expect(handleHello({ leader: 'c' })).toEqual({ ...ADMITTED, ran: '' });
    expect(handleHello({ leader: '' })).toEqual({ ...ADMITTED, ran: '' });
  });

  it.each<[string, Scenario]>([
    ['the cluster has data', { keys: 1 }],
    ['a member is on another host', { host: 'b.example' }],
    ['it is on another host', { hello: { raftAddress: 'a.example:1' } }],
    ['a member was removed', { roster: REMOVED, hello: { trusted: true } }],
    ['it lists other unknown nodes', { hello: { trusted: true, members: 'a=a:1,b=b:1,x=x:1' } }],
  ])('waits for the operator if %s', (_, scenario) => {
    expect(handleHello(scenario)).toEqual(WAITS);
  });

  it.each<[string, Partial<Hello>]>([
    ['has data', { standing: 'admitted' }],
    ['has another cluster', { clusterId: 'D' }],
    ['has an invalid id', { nodeId: 'a;b' }],
    ['looks for another node', { to: 'c' }],
  ])('is not listed as an applicant if it %s', (_, hello) => {
    expect(handleHello({ hello })).toEqual({ ...WAITS, waiting: '' });
  });
});

it('a member that was removed before it ever connected is not admitted automatically', () => {
  expect(
    handleHello({ roster: retainMembers(ROSTER, ['b']), hello: { trusted: true } }).joins,
  ).toBe(false);
  expect(retainMembers(ROSTER, ['b']).removed).toEqual(['c']);
});
