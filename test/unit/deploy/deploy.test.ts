// The decisions of helios-cli deploy. test/sim/deploy runs it on model hosts.

import { describe, expect, it } from 'vitest';
import { compareVersions } from '../../../src/base/text/versions.js';
import { replicatedChanges } from '../../../src/deploy/cluster/replicated-settings.js';
import { newerKeysIn, withLevelCap, withoutKeys } from '../../../src/deploy/files/config-edits.js';
import { NodeSettings } from '../../../src/deploy/files/node-settings.js';
import {
  directiveValues,
  parseEnvironment,
  processDirectivesOf,
  startDropIn,
} from '../../../src/deploy/files/units.js';
import { textIn } from '../../../src/deploy/hosts/protocol.js';
import { fallbackAfter } from '../../../src/deploy/release/release-plan.js';
import { chooseUserId } from '../../../src/deploy/rollout/preflight.js';
import { restartVerdict } from '../../../src/deploy/rollout/restart-gate.js';
import type { MemberView } from '../../../src/diagnostics/cluster-view.js';
import { listedMember } from '../../../src/diagnostics/member-views.js';
import { atlasSettings } from '../../../src/store/settings/atlas-settings.js';

const MEMBER_STATES: Readonly<Record<string, Partial<MemberView>>> = {
  up: {},
  down: { isConnected: false },
  loading: { info: new Map([['raft_conditions', 'loading']]) },
  lagging: { lag: 3, lagSeconds: 5 },
  busy: { lag: 5_000, lagSeconds: 0.1 },
  joining: { role: 'learner' },
  replica: { role: 'learner', wantedRole: 'replica' },
};

it.each([
  ['up up up', 'safe'],
  ['down up up', 'safe'],
  ['up up down', 'blocked'],
  ['up up loading', 'blocked'],
  ['up up lagging', 'blocked'],
  ['up up busy', 'safe'],
  ['up up joining', 'blocked'],
  ['up up up down', 'blocked'],
  ['up up up up down', 'safe'],
  ['replica up up down', 'safe'],
  ['up', 'outage'],
  ['up up replica', 'outage'],
])('restarting the first of the members "%s" is: %s', (states, kind) => {
  const members = states.split(' ').map((state, at) => ({
    ...listedMember({ id: `n${at}`, role: 'voter', connected: 'yes', lag: '0' }),
    ...MEMBER_STATES[state],
  }));
  expect(restartVerdict({ members, leader: 'n1', term: 1, at: 0 }, 'n0').kind).toBe(kind);
});

describe('a replicated setting', () => {
  const settingsOf = (value: string): NodeSettings => {
    const yaml = `\uFEFFatlas:\r\n  timeout: 0\r\n${value && `  maxmemory: ${value}\r\n`}`;
    return new NodeSettings('helios-atlasd', {
      '/etc/helios/atlasd.yaml': Buffer.from(yaml).toString('base64'),
    });
  };
  /** Each edit is one node's `before>after`, with the values of unfinished runs in between. */
  const changesWith = (running: string | null, ...edits: string[]) => {
    const nodes = edits.map((edit, at) => {
      const [previous, ...attempts] = edit.split('>').map(settingsOf);
      const settings = attempts.pop()!;
      return { id: `node-${at}`, isStore: true, previous: previous!, attempts, settings };
    });
    const values = running === null ? null : new Map([['maxmemory', running]]);
    return Object.fromEntries(replicatedChanges(nodes, nodes, values));
  };
  const changesOf = (...edits: string[]) => changesWith(null, ...edits);

  it('is applied when it is edited or removed', () => {
    expect(changesOf('1mb>2mb', '1mb>2048kb')).toEqual({ maxmemory: '2097152' });
    expect(changesOf('1mb>', '1mb>')).toEqual({ maxmemory: '0' });
  });

  it('is left alone when no file has changed its value', () => {
    expect(changesOf('1mb>1024kb', '2mb>2mb')).toEqual({});
  });

  it('is applied when its edit is reverted after an unfinished run applied it', () => {
    expect(changesWith('2000', '1000>2000>1000', '1000>1000')).toEqual({ maxmemory: '1000' });
    expect(changesWith('2000', '>2000>3000>', '>')).toEqual({ maxmemory: '0' });
    expect(changesWith(null, '1000>2000>1000')).toEqual({ maxmemory: '1000' });
  });

  it('keeps the value of a CONFIG SET when an edit is reverted', () => {
    expect(changesWith('5000', '1000>2000>1000')).toEqual({});
  });

  it('is refused when only some files have the edit', () => {
    expect(() => changesOf('1mb>2mb', '1mb>1mb')).toThrow(/files disagree.*node-1: "1048576"/);
  });
});

it('a new host gets the user ID of the backups or of the other hosts, if it is free', () => {
  const empty = { userId: null, backupOwner: null, takenUserIds: [637, 999] };
  expect(chooseUserId([empty])).toBe(638);
  expect(chooseUserId([{ ...empty, backupOwner: 997 }])).toBe(997);
  expect(chooseUserId([empty, { ...empty, userId: 998, takenUserIds: [998] }])).toBe(998);
  expect(chooseUserId([empty, { ...empty, userId: 999 }])).toBe(638);
});

it.each([
  ['a first installation', [], null, null],
  ['an upgrade', ['0.6.0-a', '0.6.0-a'], null, '0.6.0-a'],
  ['an upgrade from a program that npm installed', ['', '0.6.0-a'], null, null],
  ['a repeated upgrade', ['0.7.1-c', '0.6.0-a'], '0.6.0-a', '0.6.0-a'],
  ['an edit before the upgrade is final', ['0.7.1-c'], '0.6.0-a', '0.6.0-a'],
  ['an edit after the upgrade is final', ['0.7.1-c'], null, null],
  ['a second upgrade before the first is final', ['0.7.0-b'], '0.6.0-a', '0.6.0-a'],
  ['a second upgrade within one feature level', ['0.7.0-b'], '0.7.0-a', '0.7.0-b'],
  ['a return to the fallback', ['0.7.2-d', '0.7.1-c'], '0.7.1-c', null],
  ['a downgrade from an unknown version', ['9.0.0-z'], null, null],
])('chooses the fallback for %s', (_, installed, kept, fallback) => {
  expect(fallbackAfter(installed, '0.7.1-c', kept)).toBe(fallback);
});

describe("a host's configuration", () => {
  const path = '/etc/helios/atlasd.yaml';
  const nodeWith = (yaml: string) => {
    const service = 'helios-atlasd' as const;
    const files = { [path]: Buffer.from(yaml).toString('base64') };
    return { service, isStore: true, files, settings: new NodeSettings(service, files) };
  };

  it.each([
    ['atlas:\r\n\u00a0 maxclients: 7\r\n', 6],
    ['{"atlas": {"maxclients": 7}}', 6],
    ['atlas: { maxclients: 7, max_feature_level: 7 }', 6],
    ['atlas: { maxclients: 7, max_feature_level: 5 }', 5],
  ])('%j is capped at level %i', (yaml, level) => {
    const { settings } = withLevelCap(nodeWith(yaml), 6);
    expect(settings.levelCap).toBe(level);
    expect(settings.given(atlasSettings.maxclients)).toBe(7);
  });

  it('loses newer settings in a rollback, but not misspelt ones', () => {
    const kept = '# Ours.\natlas:\n  unixsocketperm: 0600\n  misspelt: 1\n';
    const node = nodeWith(`${kept}  max_feature_level: 6\n`);
    const errors = ['4:3: atlas.misspelt', '5:3: atlas.max_feature_level']
      .map((place) => `${path}:${place}: unknown key; expected data_dir`)
      .join('\n');
    expect(textIn(withoutKeys(node, newerKeysIn(errors, node)).files, path)).toBe(kept);
  });
});

it('versions compare by number, whatever their commit', () => {
  expect(compareVersions('0.10.0', '0.9.0+ffffff')).toBeGreaterThan(0);
  expect(compareVersions('0.6.0+abc', '0.6.0')).toBe(0);
});

describe('the drop-in for older units', () => {
  it('orders a mail node after the store, and lifts the start limit without a restart', () => {
    const dropIn = startDropIn('[Unit]\n', []);
    expect(directiveValues(dropIn, 'After')).toEqual(['helios-atlasd.service']);
    expect(directiveValues(dropIn, 'StartLimitIntervalSec')).toEqual(['0']);
    expect(processDirectivesOf(dropIn)).toEqual([]);
    expect(processDirectivesOf(startDropIn('', ['/var/lib/helios/atlasd']))).toEqual([]);
  });

  it("keeps the operator's start limit", () => {
    expect(startDropIn('StartLimitBurst=3\n', [])).not.toContain('StartLimit');
  });

  it('lets the store write to a data directory elsewhere', () => {
    const dropIn = startDropIn('', ['/srv/my data', '/var/lib/helios/raft']);
    expect(directiveValues(dropIn, 'ReadWritePaths')).toEqual(['"-/srv/my data"']);
    expect(dropIn).toContain('RequiresMountsFor="/srv/my data" "/var/lib/helios/raft"');
  });
});

it('units and environment files may have comments, quotes, CRLF and overrides', () => {
  const unit = 'ExecStart=old\r\nExecStart=\r\n# ExecStart=no\r\nExecStart = new\\\r\n  -a=1\r\n';
  expect(directiveValues(unit, 'ExecStart')).toEqual(['new -a=1']);
  expect(parseEnvironment('# A=0\nB="x=y z"\r\n')).toEqual({ B: 'x=y z' });
});
