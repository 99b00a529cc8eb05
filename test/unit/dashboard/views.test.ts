// The dashboard's URLs, and the figures at the top of its overview.

import { expect, it } from 'vitest';
import { headlinesOf } from '../../../src/dashboard/overview/headlines.js';
import { withFindings } from '../../../src/dashboard/shell/summary.js';
import { linkTo, parseUrl } from '../../../src/dashboard/shell/url.js';
import type {
  DiagnosedShard,
  MemberResources,
} from '../../../src/gateway/diagnosis/diagnosis-types.js';
import { mailHeadline } from '../../../src/mail/dashboard/headline.js';

it.each([
  ['/', '', 'overview', '', {}],
  ['/helios/cluster', '', 'cluster', '', {}],
  ['/cluster', '#/jobs?queue=a%2Bb', 'jobs', '', { queue: 'a+b' }],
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
  const backup = { age_seconds: 600, overdue: false, is_restorable: true };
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
    shard(
      'b',
      { memory: 95 },
      { backup: { age_seconds: 120, overdue: true, is_restorable: true } },
    ),
    shard('c', { external: 85, external_limit: 100 }, { failure_tolerance: 0 }),
  ];
  expect(headlinesOf(shards).map(({ value, note, tone }) => [value, note, tone])).toEqual([
    ['Next failure stops writes', '1 of 1 voters replicate in shard c', 'odd'],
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

it('does not show the age of a backup that cannot be restored', () => {
  const backup = { age_seconds: 60, overdue: false, is_restorable: false };
  const shards = [shard('a', {}), shard('b', {}, { backup })];
  expect(headlinesOf(shards)[3]).toMatchObject({ value: 'Not restorable', tone: 'bad' });
});

it.each([
  [0, 0, 2, 'Empty', '2 of 2 nodes in service', undefined],
  [1200, 7, 1, '1,200 messages', '7 deferred, 1 of 2 nodes in service', 'odd'],
  [0, 0, 0, 'Empty', '0 of 2 nodes in service', 'bad'],
])(
  'shows %i messages, %i deferred, with %i nodes',
  (messages, deferred, active, value, note, tone) => {
    const queue = { messages, deferred, held: 0, old: 0, nodes: 2, active_nodes: active };
    expect(mailHeadline(queue)).toMatchObject({ value, note, tone });
  },
);

it('the mail headline warns of old mail', () => {
  const queue = { messages: 3, deferred: 3, held: 0, old: 2, nodes: 1, active_nodes: 1 };
  const note = expect.stringContaining('2 older than an hour');
  expect(mailHeadline(queue)).toMatchObject({ note, tone: 'odd' });
});

it('the status is green only if the members are well and all checks pass', () => {
  const finding = { member: '', what: '', advice: '' };
  const found = (...levels: ('problem' | 'warning')[]) => ({
    shards: [
      shard('a', {}),
      shard('b', {}, { findings: levels.map((level) => ({ ...finding, level })) }),
    ],
    mail: null,
  });
  const well = { tone: 'good', text: 'Well.' } as const;
  expect(withFindings(well, found())).toEqual(well);
  expect(withFindings(well, found('warning'))).toEqual({ tone: 'odd', text: 'Well. 1 warning.' });
  expect(withFindings(well, found('problem', 'problem', 'warning'))).toEqual({
    tone: 'bad',
    text: 'Well. 2 problems and 1 warning.',
  });
  expect(withFindings({ ...well, tone: 'bad' }, found('warning')).tone).toBe('bad');
  const unchecked = ['loading', 'denied', 'failed'] as const;
  expect(unchecked.map((state) => withFindings(well, state).tone)).toEqual(['', '', 'odd']);
});
