// The dashboard's URLs, and the figures at the top of its overview.

import { expect, it } from 'vitest';
import { headlinesOf } from '../../../src/dashboard/overview/headlines.js';
import { linkTo, parseUrl } from '../../../src/dashboard/shell/url.js';
import type {
  DiagnosedShard,
  MemberResources,
} from '../../../src/gateway/diagnosis/diagnosis-types.js';

it.each([
  ['/', '', 'overview', '', {}],
  ['/helios/cluster', '', 'cluster', '', {}],
  ['/cluster', '#queue=a%2Bb', 'jobs', '', { queue: 'a+b' }],
  ['/', '#/jobs?queue=%', 'jobs', '', { queue: '%' }],
  [
    '/',
    linkTo('mail/history', { find: 'a+b&c#/?', by: '' }),
    'mail',
    'history',
    { find: 'a+b&c#/?' },
  ],
])('opens %s%s as the view %s', (pathname, hash, view, section, params) => {
  expect(parseUrl({ pathname, hash })).toEqual({ view, section, params });
});

function shard(
  id: string,
  used: Partial<MemberResources>,
  more: Partial<DiagnosedShard> = {},
): DiagnosedShard {
  const idle = {
    memory: 1,
    memory_limit: 100,
    disk: 1,
    disk_free: 99,
    external: 0,
    external_limit: 0,
  };
  const member = {
    id: 'n',
    zone: '',
    state: 'leader',
    is_voter: true,
    is_replicating: true,
    lag: 0,
    broken_links: [],
    resources: { ...idle, ...used },
  };
  const backup = { age_seconds: 600, overdue: false };
  return {
    id,
    slots: 1,
    leader: 'n',
    failure_tolerance: 1,
    backup,
    members: [member],
    findings: [],
    ...more,
  };
}

it('shows the worst shard in each figure', () => {
  const shards = [
    shard('a', { memory: 500, memory_limit: 900 }),
    shard('b', { memory: 95 }, { backup: { age_seconds: 120, overdue: true } }),
    shard('c', { external: 85, external_limit: 100 }, { failure_tolerance: 0 }),
  ];
  expect(headlinesOf(shards).map(({ value, note, tone }) => [value, note, tone])).toEqual([
    ['No voter can fail', '1 of 1 voters replicate in shard c', 'odd'],
    ['95 B', 'of 100 B for data in shard b', 'bad'],
    ['85 B', 'of 100 B for mail and jobs in shard c', 'odd'],
    ['2 min ago', 'Overdue in shard b', 'bad'],
  ]);
});

it('reports a shard without backups, unless the shard is unreachable', () => {
  const backupWith = (more: Partial<DiagnosedShard>) =>
    headlinesOf([shard('a', {}), shard('b', {}, more)])[3]!.value;
  expect(backupWith({ backup: null })).toBe('Not scheduled');
  expect(backupWith({ backup: null, members: [] })).toBe('10 min ago');
});
