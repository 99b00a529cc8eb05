// Which answers of the configured members let a new cluster form.

import { expect, it } from 'vitest';
import type { Admission } from '../../../../../src/store/raft/types.js';
import {
  Formation,
  type FormationDeps,
} from '../../../../../src/store/supervision/membership/formation.js';

/** Whether node a may elect a leader with b and c, of which these have greeted with `members`. */
function mayForm(
  greetings: Record<string, Admission>,
  without: readonly string[] = [],
  members = 'c=c:1,a=a:1,b=b:1',
): boolean {
  const core = { admission: 'new', lastIndex: 0, mayBootstrap: true };
  const known = ['a', 'b', 'c'].map((id) => ({ id, host: id, port: 1 }));
  const lastGreeting = (id: string) =>
    id in greetings ? { standing: greetings[id], clusterId: '', members } : null;
  new Formation({
    nodeId: 'a',
    core,
    known,
    without,
    peerCheck: { lastGreeting, unlistedWithData: new Set() },
    clock: { monotonic: () => 0 },
  } as unknown as FormationDeps);
  return core.mayBootstrap;
}

it('a new cluster forms only once all other members report being empty', () => {
  expect(mayForm({ b: 'new' })).toBe(false);
  expect(mayForm({ b: 'new', c: 'admitted' })).toBe(false);
  expect(mayForm({ b: 'new', c: 'new' })).toBe(true);
});

it('a cluster forms without a member that the operator excluded, unless that member reports having data', () => {
  expect(mayForm({ b: 'new' }, ['c'])).toBe(true);
  expect(mayForm({ b: 'new', c: 'admitted' }, ['c'])).toBe(false);
});

it('does not form a cluster while the peer lists differ', () => {
  expect(mayForm({ b: 'new', c: 'new' }, [], 'b=b:1,c=c:1')).toBe(false);
  expect(mayForm({ b: 'new', c: 'new' }, [], '')).toBe(false);
});

it('logs promptly, and only once, that another member has data', () => {
  const warnings: string[] = [];
  let now = 0;
  let greeting: object | null = null;
  const formation = new Formation({
    core: { admission: 'new', lastIndex: 0 },
    nodeId: 'a',
    without: [],
    known: ['a', 'b'].map((id) => ({ id, host: id, port: 1 })),
    peerCheck: { lastGreeting: () => greeting, refusals: new Map(), unlistedWithData: new Set() },
    clock: { monotonic: () => now },
    logger: { warn: (event: string) => warnings.push(event.split(':')[0]!) },
  } as unknown as FormationDeps);
  for (; now < 5000; now += 10) formation.poll();
  greeting = { standing: 'admitted', clusterId: 'c', members: '' };
  for (; now < 6000; now += 10) formation.poll();
  expect(warnings).toEqual(['No first election yet', 'Another member has data']);
});

it('an invited node neither forms a cluster nor follows a second invitation, for a while', () => {
  let now = 0;
  const core = { admission: 'new', lastIndex: 0, mayBootstrap: true };
  const formation = new Formation({
    core,
    nodeId: 'a',
    without: [],
    known: [{ id: 'a', host: 'a', port: 1 }],
    peerCheck: { unlistedWithData: new Set() },
    clock: { monotonic: () => now },
  } as unknown as FormationDeps);
  expect([formation.invite('first'), core.mayBootstrap]).toEqual(['', false]);
  expect([formation.invite('second'), formation.invite('first')]).toEqual(['first', '']);
  now += 60_000;
  formation.poll();
  expect([core.mayBootstrap, formation.invite('second')]).toEqual([true, '']);
});
