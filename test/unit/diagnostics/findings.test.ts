// Doctor findings that are hard to provoke on real nodes: low memory, mixed versions, corruption.

import { describe, expect, it } from 'vitest';
import { summary } from '../../../src/cli/monitoring/status.js';
import { backupFindings } from '../../../src/diagnostics/backup-findings.js';
import { certificateFindings } from '../../../src/diagnostics/certificate-findings.js';
import type { MemberView, StoreView } from '../../../src/diagnostics/cluster-view.js';
import { diagnose, findingsIn } from '../../../src/diagnostics/diagnose.js';
import { placementFindings } from '../../../src/diagnostics/placement-findings.js';

function member(id: string, info: Readonly<Record<string, string | number>>): MemberView {
  const fields = Object.entries(info).map(([name, value]) => [name, String(value)] as const);
  const known = {
    id,
    role: 'voter',
    address: `${id}:6379`,
    isConnected: true,
    isStopped: false,
    lagSeconds: 0,
    zone: '',
    priority: 1,
    wantedRole: 'voter' as const,
    lag: 0,
    problem: '',
  };
  return { ...known, info: new Map(fields), clockAhead: 0, clockError: 1 };
}

/** The findings when the second of three members reports these INFO fields. */
function findingsWith(info: Readonly<Record<string, string | number>>): string[] {
  const members = [member('a', {}), member('b', info), member('c', {})];
  const view: StoreView = { members, leader: 'a', term: 1, at: 0 };
  return [...findingsIn(view), ...certificateFindings(view), ...backupFindings(view)].map(
    ({ level, member: id, what }) => `${level} ${id}: ${what}`,
  );
}

describe('advice', () => {
  const adviceFor = (helios_deployed: number, second: MemberView, info = {}): string => {
    const members = [member('a', { helios_deployed, ...info }), second, member('c', info)];
    const findings = diagnose({ members, leader: 'a', term: 1, at: 0 }, {});
    expect(findings.filter((finding) => 'deployedAdvice' in finding)).toEqual([]);
    return findings.map(({ advice }) => advice).join('\n');
  };
  const expiring = 'days_left=3,host=10.0.0.9,subject=CN=app';

  it.each([
    ['init replace b=NEW-HOST', { ...member('b', {}), info: null, isConnected: false }],
    ['init renew', member('b', { tls_certificate_days_left: 3 })],
    ['init renew', member('b', { tls_client_certificate0: expiring })],
    ['deploy --restore', member('b', { backup_unrestored: '/backups/old' })],
    ['deploy --rollback', member('b', { helios_version: '0.7.0' })],
    [
      'deploy --keep-release b',
      { ...member('b', {}), info: null, isConnected: false, isStopped: true },
    ],
    ['deploy --keep-release', member('b', { config_needs_restart: 'atlas.listen' })],
  ])('names "helios-cli %s" only in a deployed cluster', (command, second) => {
    expect(adviceFor(1, second)).toContain(`helios-cli ${command}`);
    expect(adviceFor(0, second)).not.toMatch(/helios-cli (?:init|deploy)/);
    expect(adviceFor(1, second)).not.toMatch(/(?<!upgrade with )helios-cli deploy(?! --)/);
  });

  it('promises no retry for a backup_to that cannot work', () => {
    const info = { backup_last_status: 'err', backup_last_error: 'gcs:// is not supported' };
    const advice = adviceFor(0, member('b', info));
    expect(advice).toMatch(/backup_to.* restart/);
    expect(advice).not.toContain('retries');
  });

  it('is given once for a client that is connected to all members', () => {
    const info = { tls_client_certificate0: expiring };
    expect(adviceFor(0, member('b', info), info).split('\n')).toHaveLength(1);
  });
});

describe('a cap on the feature level', () => {
  /** Each member is `[cluster, offered, supported]`, or null for a version that reports no level. */
  function findingsAt(...levels: (readonly [number, number, number] | null)[]): string[] {
    const members = levels.map((each, i) =>
      member(
        'abc'[i]!,
        each === null
          ? {}
          : {
              raft_feature_level: each[0],
              raft_feature_level_offered: each[1],
              raft_feature_level_supported: each[2],
            },
      ),
    );
    return findingsIn({ members, leader: 'a', term: 1, at: 0 }).map(({ what }) => what);
  }

  it('is reported with the members that hold the upgrade back', () => {
    expect(findingsAt([6, 6, 7], [6, 7, 7], [6, 6, 7])).toEqual([
      'the upgrade is not final: max_feature_level on a, c holds the feature level at 6 of 7',
    ]);
  });

  it('is not blamed while an older member holds the level down', () => {
    expect(findingsAt([6, 6, 7], [6, 6, 7], null)).toEqual([]);
  });

  it('is reported if it comes too late for a rollback', () => {
    expect(findingsAt([7, 7, 7], [7, 6, 7], [7, 7, 7])).toEqual([
      "max_feature_level on b is below the cluster's feature level 7",
    ]);
  });
});

describe('findingsIn', () => {
  it('finds nothing in a healthy cluster', () => {
    expect(findingsWith({})).toEqual([]);
  });

  it.each([
    [
      { raft_conditions: 'quarantined', raft_quarantine_reason: 'digest of entry 7' },
      'problem b: its data differs from the others: digest of entry 7',
    ],
    [
      { total_system_memory: 2 ** 30, used_memory_rss: 2 ** 30 * 0.95 },
      "problem b: it uses 973 MB of its machine's 1.0 GB of memory",
    ],
    [
      { helios_disk_free_bytes: 2 ** 20, aof_current_size: 2 ** 21 },
      'warning b: its disk has 1.0 MB free, and its log and snapshot use 2.0 MB',
    ],
    [
      { external_bytes: 900 * 2 ** 20, disk_hard_limit: 2 ** 30 },
      'warning : queued mail takes 900 MB of the disk limit, 1.0 GB',
    ],
    [
      { value_file_failing: 1, value_buffer_bytes: 2 ** 21 },
      'warning b: it cannot write mail to its disk, and keeps 2.0 MB in memory',
    ],
    [
      { value_file_failing: 1, value_file_missing: 3 },
      'problem b: it refuses clients: queued mail fits neither its disk nor its memory',
    ],
    [{ helios_disk_low: 1 }, 'warning : a voter is low on disk space, so new mail may be refused'],
    [{ rdb_last_bgsave_status: 'err' }, 'warning b: its last snapshot failed, so its log grows'],
    [
      { number_of_legacy_scripts: 400, used_memory_legacy_scripts: 200 * 2 ** 20 },
      'warning : 400 scripts from before 0.5.0 take 200 MB and are never evicted',
    ],
    [{ loaded_scripts_limit_perc: 95 }, 'warning : SCRIPT LOAD has used 95% of its limit'],
    [
      { backup_last_status: 'err', backup_last_error: 'no key' },
      'warning b: its last backup failed: no key',
    ],
    [
      { backup_last_status: 'err', backup_last_error: 'no key', backup_age_seconds: -1 },
      'problem b: its last backup failed: no key',
    ],
    [
      { backup_overdue: 1, backup_age_seconds: -1 },
      'problem : backups are scheduled, but none has succeeded',
    ],
    [
      { backup_overdue: 1, backup_age_seconds: 18_000, backup_log_age_seconds: 7_200 },
      'problem : backups are overdue: the last one is 5 h old, and the log was archived 2 h ago',
    ],
    [{ tls_certificate_days_left: 3 }, 'warning b: its certificate expires in 3 days'],
    [{ tls_certificate_days_left: -1 }, 'problem b: its certificate has expired'],
    [{ loading: 1 }, 'problem b: is starting, and refuses clients'],
    [{ raft_conditions: 'behind' }, 'problem b: is behind, and refuses clients'],
    [
      { raft_state: 'Leader', raft_clocks_ahead_ms: -7_200_000 },
      'warning b: the clock for key expiry is 2 h ahead of the system clocks',
    ],
  ])('reports a member whose INFO contains %j', (info, text) => {
    // Two of these cases also produce a finding about fault tolerance.
    expect(findingsWith(info)).toContain(text);
  });

  it('does not count unhealthy voters towards fault tolerance', () => {
    const a = member('a', {});
    const b = member('b', {});
    const summaryAndFindings = (c: MemberView): string[] => {
      const view = { members: [a, b, c], leader: 'a', term: 1, at: 0 };
      return [
        summary(view).replace(/^.*are up: /, ''),
        ...findingsIn(view).map(({ what }) => what),
      ];
    };
    expect(summaryAndFindings(member('c', {}))).toEqual(['1 more can fail.']);
    const stopped = { ...member('c', {}), info: null, isConnected: false, isStopped: true };
    const risk = 'if one more voter fails, writes are refused';
    expect(summaryAndFindings(stopped)).toEqual([
      'the next failure stops writes.',
      risk,
      'was stopped',
    ]);
    for (const unhealthy of [
      member('c', { raft_conditions: 'behind' }),
      member('c', { raft_conditions: 'disk-stalled', helios_disk_stalled: 1 }),
      { ...member('c', {}), info: null, lagSeconds: 5 },
    ]) {
      expect(summaryAndFindings(unhealthy).slice(0, 2)).toEqual([
        'the next failure stops writes.',
        expect.any(String),
      ]);
      expect(summaryAndFindings(unhealthy)).toContain(risk);
    }
  });

  it('reports a full dataset once rather than per member', () => {
    const full = {
      maxmemory: 2 ** 20,
      used_memory_dataset: 2 ** 20,
      maxmemory_policy: 'noeviction',
    };
    const members = [member('a', full), member('b', full), member('c', full)];
    const found = findingsIn({ members, leader: 'a', term: 1, at: 0 });
    expect(found.map(({ what }) => what)).toEqual([
      'the data uses 1.0 MB; above maxmemory (1.0 MB), writes are refused',
    ]);
  });

  it.each([
    [{ used_memory_dataset: 700 }, []],
    [{ used_memory_dataset: 850 }, [/^warning .*hard memory limit/]],
    [{ used_memory_dataset: 1000, memory_full: 1 }, [/^problem .*writes are refused/]],
    [{ maxmemory: 2000 }, [/^warning .*maxmemory is .* but only/]],
    [{ used_memory_dataset: 500, memory_capacity: 400 }, [/^problem b: .*its capacity/]],
  ])('compares %o with the hard limit', (info, expected) => {
    const findings = findingsWith({
      memory_hard_limit: 1000,
      maxmemory_policy: 'noeviction',
      ...info,
    });
    expect(findings).toEqual(expected.map((text) => expect.stringMatching(text)));
  });

  it('suggests addpeer for an unadmitted node, whether run on the cluster or on that node', () => {
    const command = 'helios-cli addpeer d d:7000';
    const asked = member('a', { raft_standing: 'admitted', raft_applicant0: 'id=d,addr=d:7000' });
    const b = member('b', { ...Object.fromEntries(asked.info!) });
    const silent = { ...member('a', {}), info: null, isConnected: false, problem: 'not known' };
    const fields = { raft_standing: 'new', raft_refusal0: `id=a,reason=no member: ${command}` };
    const findingTexts = (...members: MemberView[]): string[] =>
      findingsIn({ members, leader: '', term: 1, at: 0 }).map(({ what }) => what);
    expect(findingTexts(asked, b, member('c', {}))).toEqual([
      `d asks to join. To add it: ${command}`,
      'there is no leader',
    ]);
    expect(findingTexts(silent, member('d', fields))).toEqual([
      `rejects another node: no member: ${command}`,
    ]);
  });

  it('does not suggest disaster recovery before a cluster has formed', () => {
    const silent = { ...member('a', {}), info: null, isConnected: false };
    const members = [silent, { ...silent, id: 'b' }, member('c', { raft_standing: 'new' })];
    const found = findingsIn({ members, leader: '', term: 0, at: 0 });
    const missing = 'has not connected yet';
    expect(found.map(({ what }) => what)).toEqual(['there is no cluster yet', missing, missing]);
  });

  it('suggests replacing a lost member only while there is a leader', () => {
    const silent = { ...member('c', {}), info: null, isConnected: false };
    const members = [member('a', {}), member('b', {}), silent];
    const advice = (leader: string): string | undefined =>
      findingsIn({ members, leader, term: 1, at: 0 }).find((found) => found.member === 'c')?.advice;
    expect(advice('a')).toContain('helios-cli replace c');
    expect(advice('')).toMatch(/its log shows why\.$/);
  });

  it('finds members of different versions', () => {
    const versions = ['0.10.0', '0.9.0', '0.10.0'].map((version, i) =>
      member(`node-${i}`, { helios_version: version }),
    );
    const view: StoreView = { members: versions, leader: 'node-0', term: 1, at: 0 };
    expect(findingsIn(view).map(({ what }) => what)).toEqual([
      'members run 0.9.0 (node-1) and 0.10.0 (node-0, node-2)',
    ]);
  });

  it.each([
    ['0.12.0', 'Stop all members'],
    ['0.13.0', 'Finish the rolling upgrade'],
  ])('advises members of %s and 0.14.0: %s', (older, advice) => {
    const members = [older, older, '0.14.0'].map((version, i) =>
      member(`node-${i}`, { helios_version: version }),
    );
    expect(findingsIn({ members, leader: 'node-0', term: 1, at: 0 })).toMatchObject([
      { advice: expect.stringContaining(advice) },
    ]);
  });

  it('reports a missing leader and an even number of voters', () => {
    const members = ['a', 'b', 'c', 'd'].map((id) => member(id, {}));
    const texts = (leader: string): string[] =>
      findingsIn({ members, leader, term: 1, at: 0 }).map(({ what }) => what);
    expect(texts('')).toEqual(['there is no leader']);
    expect(texts('a')).toEqual(['4 voters tolerate no more failures than 3']);
  });
});

describe('findings about placement', () => {
  const REPLICA = { role: 'learner', wantedRole: 'replica' } as const;
  const SPARE = { role: 'learner', wantedRole: 'spare' } as const;
  const inZones = (...zones: string[]) => zones.map((zone) => ({ zone }));

  function viewOf(changes: readonly Partial<MemberView>[], factor = 0): StoreView {
    const info = { raft_replication_factor: factor };
    const members = changes.map((change, at) => ({ ...member(`n${at + 1}`, info), ...change }));
    return { members, leader: 'n1', term: 1, at: 0 };
  }

  it.each<[string, Partial<MemberView>[], number, RegExp]>([
    ['no zones', [{}, {}, {}], 0, /^$/],
    ['one zone', inZones('a', 'a', 'a'), 0, /^$/],
    ['2 + 2 + 1 voters', inZones('a', 'a', 'b', 'b', 'c'), 5, /^$/],
    ['2 + 2 voters', inZones('a', 'a', 'b', 'b'), 0, /losing zone a .* 2 of 4.*losing zone b/],
    ['a remote replica', [{ zone: 'a' }, { ...REPLICA, zone: 'b' }], 0, /zone a .* 1 of 1 voters$/],
    ['a missing zone', inZones('a', 'b', ''), 0, /^n3 has no zone/],
    [
      'only priority 0',
      [{ priority: 0 }, { priority: 0 }, REPLICA],
      0,
      /all voters have priority 0/,
    ],
    ['a preferred follower', [{}, { priority: 2 }, {}], 0, /n1 leads, but n2/],
    ['a preferred spare', [{}, { ...SPARE, priority: 2 }], 1, /^n2 has a higher priority/],
    ['an even factor', [{}, {}, SPARE], 2, /no more failures than 1$/],
    ['too large a factor', [{}, {}, REPLICA], 3, /only 2 of the members can vote$/],
    ['extra voters', [{}, {}, {}], 1, /3 members vote$/],
    ['an ignored role', [member('n1', { raft_configured_role: 'replica' })], 0, /^n1 votes/],
  ])('match the expected text for a cluster with %s', (_name, members, factor, expected) => {
    const findings = placementFindings(viewOf(members, factor));
    expect(findings.map(({ member: id, what }) => `${id} ${what}`).join()).toMatch(expected);
  });

  it('accept a busy replica that lags by many entries but a fraction of a second', () => {
    expect(findingsIn(viewOf([{}, { ...REPLICA, lag: 5_000, lagSeconds: 0.2 }]))).toEqual([]);
  });

  it('report a replica that lags by few entries but many seconds', () => {
    const [finding] = findingsIn(viewOf([{}, { ...REPLICA, lag: 3, lagSeconds: 30 }]));
    expect(finding?.what).toMatch(/^is 3 entries behind \(30/);
  });

  it('do not suggest a voter in place of a lost replica', () => {
    const [finding] = findingsIn(viewOf([{}, { ...REPLICA, info: null, isConnected: false }]));
    expect(finding?.advice).toContain('addpeer --replica');
  });
});

it.each([
  [{ a: '', b: 'c', c: '' }, 'the next failure stops writes'],
  [{ a: '', b: 'c', c: 'b', d: '', e: '' }, '2 more can fail'],
  [{ a: '', b: 'c,d', c: '', d: '', e: '' }, '1 more can fail'],
])('the fault tolerance accounts for the broken links %j', (links, tolerance) => {
  const members = Object.entries(links).map(([id, peers]) =>
    member(id, { raft_unreachable_peers: peers }),
  );
  const view: StoreView = { members, leader: 'a', term: 1, at: 0 };
  expect(summary(view)).toContain(tolerance);
  expect(
    findingsIn(view)
      .map(({ what }) => what)
      .join(),
  ).toContain('cannot reach c');
});

it('does not promise that a fenced member catches up', () => {
  const fenced = {
    ...member('b', { raft_conditions: 'fenced', raft_fenced: 1 }),
    lag: 5000,
    lagSeconds: 5,
  };
  const members = [member('a', {}), fenced, member('c', {})];
  const lag = findingsIn({ members, leader: 'a', term: 1, at: 0 }).find((it) => it.member === 'b');
  expect(lag?.advice).toMatch(/^It cannot catch up/);
});
