// The plan of helios-cli deploy for each mode and each state of the hosts.

import { describe, expect, it } from 'vitest';
import type { HostFindings, SurveyedNode } from '../../../src/deploy/hosts/survey.js';
import { planRelease } from '../../../src/deploy/release/release-plan.js';
import {
  needsNoRestore,
  planShard,
  type RestoredShard,
  type ShardFacts,
} from '../../../src/deploy/restore/data-plan.js';
import { planLines } from '../../../src/deploy/rollout/plan-text.js';
import { ownBackups } from '../../../src/deploy/rollout/uninstall.js';
import type { DeployOptions } from '../../../src/deploy/run.js';

const OLD = '0.13.0-old';
const OWN = '0.14.0-own';
const OURS = 'aaaaaaaa-0000-0000-0000-111111111111';
const OTHER = 'bbbbbbbb-0000-0000-0000-222222222222';
const BACKUP: RestoredShard = {
  cluster: 'cccccccc-0000-0000-0000-111111111111',
  source: OURS,
  last: { index: 100, time: 1_000 },
  keys: 5,
};
const RESTORE = {
  moment: null,
  sources: [],
  identities: [],
  acceptsOlder: false,
  areOldHostsGone: true,
};
const PLAIN: DeployOptions = {
  goal: 'deploy',
  ids: [],
  isDryRun: false,
  restartsAll: false,
  keepsRelease: false,
  isForced: false,
  hasDefaultDirectory: true,
  overwritesNewer: false,
  deletesData: false,
  deletesBackups: false,
  skipsBackups: false,
  allowsLowMaxmemory: false,
  allowsCrossSlot: false,
  allowsEmpty: false,
  restore: null,
  timeoutMs: 0,
};
const MODES = {
  deploy: {},
  'keep-release': { keepsRelease: true },
  restart: { restartsAll: true },
  rollback: { goal: 'rollback' },
  finalize: { goal: 'finalize' },
  'allow-empty': { allowsEmpty: true },
  restore: { restore: RESTORE },
  'restore-from': { restore: { ...RESTORE, sources: ['saved'] } },
  'restore-at': { restore: { ...RESTORE, moment: { index: 100 } } },
  uninstall: { goal: 'uninstall' },
  'delete-data': { goal: 'uninstall', deletesData: true },
} satisfies Record<string, Partial<DeployOptions>>;

const dataOf = (cluster: string, index: number) => ({
  cluster,
  lastWrite: { index, time: 10 * index },
  snapshotLevel: 0,
  damage: '',
  mayHideWrites: false,
});
const UNREADABLE = { data: { ...dataOf(OURS, 50), damage: 'x', mayHideWrites: true } };

/** By default a stopped voter, whose writes are all in the backup. */
function node(
  number: number,
  found: Partial<HostFindings> | null,
  more: Partial<SurveyedNode> = {},
): SurveyedNode {
  const installed: HostFindings = {
    version: '0.14.0',
    release: OWN,
    releases: [OLD, OWN],
    role: 'voter',
    isCapped: true,
    service: 'stopped',
    data: dataOf(OURS, 100),
    isForeign: false,
  };
  return {
    id: `node-${number}`,
    host: `h${number}`,
    role: 'voter',
    shard: 1,
    place: 'listed',
    found: found && { ...installed, ...found },
    store: null,
    ...more,
  };
}

const EMPTY = { version: '', release: '', releases: [], role: null, data: null };
const ON_OLD = { version: '0.13.0', release: OLD, releases: [OLD], isCapped: false };
const REPLICA = { role: 'replica' } as const;
const LEAVING = { place: 'leaving' } as const;
const serving = (number: number, cluster = OURS, keys = 5, found: Partial<HostFindings> = {}) =>
  node(
    number,
    { service: 'running', data: dataOf(cluster, 200), ...found },
    { store: { isServing: true, version: '0.14.0', level: 12, cluster, keys, hasData: keys > 0 } },
  );
const three = (make: (number: number) => SurveyedNode) => [1, 2, 3].map(make);

const STATES = {
  serving: three((number) => serving(number)),
  stopped: three((number) => node(number, {})),
  'unreachable store': three((number) =>
    node(number, { service: 'running', data: dataOf(OURS, 200) }),
  ),
  empty: three((number) => node(number, EMPTY)),
  'another cluster': [
    node(1, {}),
    node(2, {}),
    node(3, { data: dataOf(OTHER, 7), isForeign: true }),
  ],
  'newer data': [node(1, { data: dataOf(OURS, 101) }), node(2, EMPTY), node(3, EMPTY)],
  'unreadable data': three((number) => node(number, UNREADABLE)),
};

function dataPlan(
  mode: Partial<DeployOptions>,
  nodes: readonly SurveyedNode[],
  more: Partial<ShardFacts> = {},
) {
  const options = { ...PLAIN, ...mode };
  const running = nodes.find(({ store }) => store?.isServing)?.store?.cluster;
  const isRestored = options.restore !== null && !needsNoRestore(options.restore, running, OURS);
  return planShard(options, {
    name: 'the cluster',
    nodes,
    restored: isRestored ? BACKUP : null,
    resumesRestore: false,
    hasServed: true,
    newestBackup: { backup: 'b1', ends: 'noon' },
    ...more,
  });
}

function releasePlan(
  mode: Partial<DeployOptions>,
  nodes: readonly SurveyedNode[],
  recorded: string | null = OLD,
) {
  return planRelease({ options: { ...PLAIN, ...mode }, nodes, localRelease: OWN, recorded });
}

describe('each mode in each state of the hosts', () => {
  // The columns: serving, stopped, unreachable store, empty, another cluster, newer data,
  // unreadable data.
  const EXPECTED: Record<keyof typeof MODES, string> = {
    deploy: 'kept kept kept stops stops kept kept',
    'keep-release': 'kept kept kept stops stops kept kept',
    restart: 'kept kept kept stops stops kept kept',
    rollback: 'kept kept kept impossible stops kept kept',
    finalize: 'kept kept kept stops stops kept kept',
    'allow-empty': 'kept kept kept new kept kept kept',
    restore: 'kept restored stops restored stops stops stops',
    'restore-from': 'stops restored stops restored stops stops stops',
    'restore-at': 'restored restored restored restored restored restored restored',
    uninstall: 'kept kept kept kept kept kept kept',
    'delete-data': 'deleted deleted deleted deleted stops deleted deleted',
  };
  const rows = Object.entries(MODES).flatMap(([mode, options]) =>
    Object.entries(STATES).map(([state, nodes], at) => {
      const expected = EXPECTED[mode as keyof typeof MODES].split(' ')[at];
      return { mode, options: options as Partial<DeployOptions>, state, nodes, expected };
    }),
  );

  it.each(rows)('$mode, $state: $expected', ({ options, nodes, expected }) => {
    if (expected === 'impossible') {
      expect(() => releasePlan(options, nodes)).toThrow('no previous release');
      return;
    }
    const release = releasePlan(options, nodes);
    expect(release).toMatchObject({
      release: options.goal === 'rollback' ? OLD : OWN,
      objections: [],
    });
    const { outcome, objections } = dataPlan(options, nodes);
    expect(objections.length > 0 ? 'stops' : outcome).toBe(expected);
  });

  it('knows which cluster must serve afterwards', () => {
    expect(dataPlan({}, STATES.stopped).cluster).toBe(OURS);
    expect(dataPlan(MODES.restore, STATES.stopped).cluster).toBe(BACKUP.cluster);
  });

  it('says what each host has', () => {
    const build = { release: '0.14.0+abc-own' };
    const nodes = [serving(1, OURS, 5, build), node(2, EMPTY), node(3, null)];
    expect(planLines(nodes, () => '').filter((line) => line.includes('now:'))).toEqual([
      '  now:   Helios 0.14.0+abc, voter, serving; cluster aaaaaaaa, last write at 1970-01-01T00:00:02.000Z (entry 200)',
      '  now:   not installed; no data',
      '  now:   unreachable over ssh',
    ]);
  });
});

describe('a restore', () => {
  const objectionTo = (nodes: readonly SurveyedNode[], more: Partial<ShardFacts> = {}): string =>
    dataPlan(MODES['restore-from'], nodes, more).objections.join();
  const newer = { data: dataOf(OURS, 200) };

  it('names the command that keeps the data', () => {
    const lost = [node(2, null, LEAVING), node(3, null, LEAVING), node(4, EMPTY), node(5, EMPTY)];
    expect(objectionTo([node(1, newer), ...lost])).toContain('helios-cli --host h1 recover node-1');
    expect(objectionTo(three((number) => node(number, newer)))).toContain('start its nodes');
    expect(objectionTo(STATES.serving)).toContain('restore --match');
  });

  it('counts the writes of a replaced host, and those of the same millisecond', () => {
    expect(objectionTo([node(1, newer, LEAVING), node(2, EMPTY)])).toContain(
      'node-1 (h1) has newer',
    );
    const data = { ...dataOf(OURS, 100), lastWrite: { index: 101, time: 1_000 } };
    expect(objectionTo([node(1, { data })])).toContain('newer data');
  });

  it.each<[string, SurveyedNode[]]>([
    ['the only node', []],
    ['a node beside one intact voter and a lost one', [node(2, {}), node(3, EMPTY)]],
    ['a voter beside its read replicas', [2, 3].map((at) => node(at, REPLICA, REPLICA))],
  ])('stops at the unreadable log of %s', (_, others) => {
    expect(objectionTo([node(1, UNREADABLE), ...others])).toContain(
      'the unreadable files of node-1 (h1) may have newer data',
    );
  });

  it('warns of the writes that --at discards', () => {
    expect(dataPlan(MODES['restore-at'], STATES.serving).warnings.join()).toContain('sets writes');
  });

  it.each<[string, SurveyedNode[], Partial<ShardFacts>]>([
    ['a cluster that was started empty', three((number) => serving(number, OTHER, 0)), {}],
    [
      'the bookkeeping of mail nodes',
      [
        {
          ...serving(1),
          store: {
            isServing: true,
            version: '0.14.0',
            level: 12,
            cluster: OTHER,
            keys: 12,
            hasData: false,
          },
        },
      ],
      {},
    ],
    ['a damaged snapshot', [node(1, { data: { ...dataOf(OURS, 100), damage: 'x' } })], {}],
    [
      'an unreadable log beside an intact quorum',
      [node(1, UNREADABLE), node(2, {}), node(3, {})],
      {},
    ],
    [
      'the cluster before an earlier restore',
      [node(1, { data: dataOf(`d${OURS.slice(1)}`, 50) })],
      {},
    ],
    ['its own interrupted copy', [node(1, { data: dataOf(OTHER, 900) })], { resumesRestore: true }],
  ])('replaces %s', (_, nodes, more) => {
    expect(objectionTo(nodes, more)).toBe('');
  });
});

describe('a change of hosts', () => {
  const former = (found: Partial<HostFindings> | null) =>
    node(1, found, { place: 'former', host: 'old' });
  const NO_BACKUP = { newestBackup: null };

  it.each<[string, SurveyedNode[]]>([
    ['has the only data', [node(1, EMPTY), former({})]],
    ['is unreachable', [node(1, EMPTY), former(null)]],
    [
      'still runs a member',
      [node(1, EMPTY), serving(2), serving(3), former({ service: 'running' })],
    ],
  ])('stops if the former address %s', (_, nodes) => {
    expect(dataPlan({}, nodes, NO_BACKUP).objections.join()).toContain('init replace node-1=');
  });

  it.each<[string, SurveyedNode[], Partial<ShardFacts>]>([
    ['a typing error before the first run', [node(1, EMPTY), former(null)], { hasServed: false }],
    ['a lost member at a new address', [node(1, EMPTY), serving(2), serving(3), former(null)], {}],
    ['hosts that were wiped with their backups', STATES.empty, {}],
    ['a move of the only node', [node(2, EMPTY), { ...serving(1), ...LEAVING }], {}],
    ['an interrupted move', [serving(2, OTHER, 0), { ...serving(1), ...LEAVING }], {}],
  ])('accepts %s', (_, nodes, more) => {
    const { objections, cluster } = dataPlan({}, nodes, { ...NO_BACKUP, ...more });
    expect(objections).toEqual([]);
    expect(cluster).not.toBe(OTHER);
  });

  it('does not start new hosts beside stopped old ones', () => {
    for (const own of [node(2, EMPTY), serving(2, OTHER, 0)])
      expect(dataPlan({}, [own, node(1, {}, LEAVING)]).objections.join()).toContain(
        'start the old',
      );
  });

  it('warns below three voters, but not of a replacement or a small cluster', () => {
    const warningsFor = (...nodes: SurveyedNode[]) => dataPlan({}, nodes).warnings.join();
    const gone = [node(2, {}, LEAVING), node(3, null, LEAVING)];
    expect(warningsFor(serving(1), ...gone)).toContain('goes from 3 voters to 1');
    expect(warningsFor(serving(1), serving(2), { ...serving(3), role: 'replica' })).toContain(
      'to 2',
    );
    expect(warningsFor(serving(1), node(4, EMPTY), node(5, EMPTY), ...gone)).toBe('');
    expect(warningsFor(serving(1))).toBe('');
    expect(warningsFor(serving(2, OTHER, 0), { ...serving(1), ...LEAVING })).toBe('');
  });
});

describe('the release', () => {
  const onOld = three((number) => serving(number, OURS, 5, ON_OLD));
  const mail = node(9, {}, { id: 'mail-1', role: 'mail', shard: 0 });

  it.each([
    ['deploy', OWN],
    ['keep-release', OLD],
    ['restart', OLD],
    ['restore', OLD],
  ] as const)('of hosts with an older one is, after %s, %s', (mode, release) => {
    for (const recorded of [null, OLD])
      expect(releasePlan(MODES[mode], [...onOld, node(4, EMPTY)], recorded).release).toBe(release);
  });

  it('stays capped in a restart before the upgrade is final', () => {
    expect(releasePlan(MODES.restart, STATES.serving)).toMatchObject({
      fallback: OLD,
      levelCap: 12,
    });
  });

  it('is not changed by a restart during an upgrade, but by a restore', () => {
    const mixed = [serving(1), ...onOld.slice(1)];
    expect(releasePlan(MODES.restart, mixed).objections.join()).toContain('finish the upgrade');
    expect(releasePlan({ restartsAll: true, ids: ['node-2'] }, mixed).release).toBe(OLD);
    expect(releasePlan(MODES.restore, mixed)).toMatchObject({ release: OWN, objections: [] });
  });

  it('is not upgraded while running nodes do not answer', () => {
    const silent = onOld.map((each) => ({ ...each, store: null }));
    expect(releasePlan({}, silent).objections.join()).toContain('--keep-release');
    expect(releasePlan(MODES['keep-release'], silent).objections).toEqual([]);
    expect(
      releasePlan(
        {},
        three((number) => node(number, ON_OLD)),
      ).objections,
    ).toEqual([]);
  });

  it('is final only once every store node is finalized', () => {
    const finalize = (id: string, nodes: readonly SurveyedNode[]) =>
      releasePlan({ goal: 'finalize', ids: [id] }, [...nodes, mail]);
    expect(finalize('mail-1', STATES.serving).fallback).toBe(OLD);
    expect(finalize('node-1', STATES.serving)).toMatchObject({ fallback: OLD, levelCap: null });
    const lastCapped = three((number) => node(number, { isCapped: number === 3 }));
    expect(finalize('node-3', lastCapped).fallback).toBeNull();
    expect(() => releasePlan(MODES.finalize, onOld)).toThrow('Deploy without --finalize first');
  });
});

it("deletes only this cluster's backups from a shared location", () => {
  const own = [
    { name: 'a', cluster: OURS },
    { name: 'unfinished', cluster: '' },
  ];
  expect(ownBackups(own, [OURS])).toEqual(['a', 'unfinished']);
  expect(ownBackups([...own, { name: 'b', cluster: BACKUP.cluster }], [OURS])).toEqual(['a']);
});
