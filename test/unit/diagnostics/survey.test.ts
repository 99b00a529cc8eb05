// Whose member list a survey trusts, and how often it asks a member that hangs.

import { expect, it } from 'vitest';
import { peerFields } from '../../../src/diagnostics/cluster-view.js';
import { storeViewOf } from '../../../src/diagnostics/member-views.js';
import { type MemberAccess, survey } from '../../../src/diagnostics/survey.js';
import { systemClock } from '../../../src/platform/time/clock.js';

interface ModelMember {
  readonly term: number;
  /** The leader that the member follows, which may be itself. */
  readonly leader?: string;
  /** The members to which it has a link. */
  readonly links?: string;
  readonly timeline?: string;
  readonly isLoading?: boolean;
}

const IDS = ['a', 'b', 'c'];

/** A member that `members` lacks hangs. `from` is the node that gives the first list, if any. */
async function surveyOf(members: Readonly<Record<string, ModelMember>>, from?: string) {
  const listOf = (self: string): string[] => {
    const { leader, links = '', isLoading } = members[self]!;
    if (isLoading) throw new Error('LOADING');
    return IDS.map(
      (id) =>
        `id=${id} role=${id === leader ? 'leader' : 'voter'} resp=${id}:6379 ` +
        `connected=${id === self || links.includes(id) ? 'yes' : 'no'} ` +
        `state=${id === self ? 'self' : 'unknown'} zone=${self}`,
    );
  };
  const timeouts: string[] = [];
  const visit: MemberAccess['visit'] = async ({ id }, work) => {
    if (members[id] === undefined) {
      timeouts.push(id);
      throw new Error('no reply');
    }
    const { term, leader, timeline = '' } = members[id];
    const info =
      `raft_state:${leader === id ? 'Leader' : 'Follower'}\nraft_term:${term}\n` +
      `raft_cluster_id:1\nraft_timeline:${timeline}`;
    return work(async (command) => (command === 'INFO' ? info : listOf(id)));
  };
  const known = from === undefined ? { ids: IDS } : { peers: listOf(from).map(peerFields) };
  const view = storeViewOf(await survey({ clock: systemClock, visit }, known), 0);
  // Each list has its author's ID as the zone.
  return { ...view, author: view.members[0]!.zone, timeouts };
}

it.each([undefined, ...IDS])(
  'prefers the newest leader to a deposed one, from %s',
  async (from) => {
    const members = {
      a: { term: 1, leader: 'a' },
      b: { term: 2, leader: 'b', links: 'c' },
      c: { term: 2, leader: 'b', links: 'b' },
    };
    expect(await surveyOf(members, from)).toMatchObject({ author: 'b', leader: 'b', term: 2 });
  },
);

it('asks the leader if the first node is partitioned and has a higher term', async () => {
  const members = {
    a: { term: 9 },
    b: { term: 2, leader: 'b', links: 'c' },
    c: { term: 2, leader: 'b', links: 'b' },
  };
  expect(await surveyOf(members, 'a')).toMatchObject({ author: 'b', leader: 'b' });
});

it('ignores a deposed leader if its successor is unreachable from here', async () => {
  const members = { a: { term: 1, leader: 'a' }, c: { term: 2, leader: 'b', links: 'b' } };
  expect(await surveyOf(members, 'c')).toMatchObject({ author: 'c', leader: 'b', timeouts: ['b'] });
});

it('ignores the leader of another timeline', async () => {
  const members = { a: { term: 1 }, b: { term: 5, leader: 'b', timeline: 'recovered' } };
  expect(await surveyOf(members, 'a')).toMatchObject({ author: 'a', leader: '' });
});

it.each([undefined, 'a'])('waits once for a member that hangs, from %s', async (from) => {
  const members = { a: { term: 2 }, b: { term: 2, leader: 'b' } };
  const found = await surveyOf(members, from);
  expect(found).toMatchObject({ author: 'b', timeouts: ['c'] });
  expect(found.members[2]).toMatchObject({ info: null, problem: 'no reply' });
});

it("without a leader, keeps the first node's list, or takes that of the highest term", async () => {
  const members = { a: { term: 1 }, b: { term: 2 }, c: { term: 3, isLoading: true } };
  expect((await surveyOf(members, 'a')).author).toBe('a');
  expect((await surveyOf(members)).author).toBe('b');
});

it('reports all members as unreachable if none gives a list', async () => {
  const { members } = await surveyOf({ a: { term: 1, isLoading: true } });
  expect(members.map(({ info, problem }) => [info, problem])).toEqual([
    [null, 'LOADING'],
    [null, 'no reply'],
    [null, 'no reply'],
  ]);
});
