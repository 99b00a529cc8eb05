// Which copies of a deployment directory would undo a deployed change.

import { describe, expect, it } from 'vitest';
import { entriesOf } from '../../../src/deploy/files/file-entries.js';
import {
  NO_HISTORY,
  undoneChanges,
  withInstalled,
  withOlderFiles,
} from '../../../src/deploy/files/file-history.js';
import type { FileHistory, Revision } from '../../../src/deploy/hosts/protocol.js';

type Texts = Readonly<Record<string, string>>;

const FIRST: Texts = {
  'atlasd.yaml': 'atlas:\n  backup_keep: 7\n',
  'users.acl': 'user default on #old ~* +@all\n',
  'atlasd.key': 'old',
};
const acl = (...lines: string[]): Texts => ({ 'users.acl': FIRST['users.acl'] + lines.join('\n') });
const yaml = (...lines: string[]): Texts => ({
  'atlasd.yaml': FIRST['atlasd.yaml'] + lines.map((line) => `  ${line}\n`).join(''),
});
const passwords = (hashes: string, rest = '~* +@all'): Texts => ({
  'users.acl': `user default on ${hashes} ${rest}\n`,
});

function entries(edits: Texts) {
  const files = Object.entries({ ...FIRST, ...edits }).map(([name, text]) => [
    `/etc/helios/${name}`,
    Buffer.from(text).toString('base64'),
  ]);
  return entriesOf(Object.fromEntries(files));
}

function revision(number: number): Revision {
  return { id: `r${number}`, parent: null, number, at: '', from: '', contents: '', fallback: null };
}

/** Revision 1 has the unedited files. */
function historyOf(deployed: readonly Texts[]): FileHistory {
  return [{}, ...deployed].reduce<FileHistory>(
    (history, edits, at) => withInstalled(history, entries(edits), revision(at + 1)),
    NO_HISTORY,
  );
}

function refused(history: FileHistory, copy: Texts, known = ['r1']): string[] {
  const undone = undoneChanges([{ id: 'node-1', history, wanted: entries(copy) }], new Set(known));
  return [...new Set(undone.filter((each) => !each.isDeliberate).map(({ label }) => label))];
}

describe('a pipeline that deploys each commit from a fresh checkout', () => {
  const shop = 'user shop on >a +get';
  const blog = 'user blog on >b +get';

  it.each<[string, Texts[]]>([
    ['adds users', [acl(shop), acl(shop, blog)]],
    ['changes a password', [acl(shop), acl('user shop on >c +get')]],
    ['removes a user later', [acl(shop), acl(shop, blog), acl(blog), acl(blog, 'user x off')]],
    ['tunes a setting', [yaml('maxclients: 1'), yaml('maxclients: 2'), yaml('maxclients: 3')]],
    ['removes an original setting', [{ 'atlasd.yaml': 'atlas: {}' }, { 'atlasd.yaml': 'a: b' }]],
    ['extends a list', [yaml('a: [x]'), yaml('a: [x, y]')]],
    ['edits a route', [yaml('a: [{ domain: x, host: y }]'), yaml('a: [{ domain: x, host: z }]')]],
    ['renews a key', [{ 'atlasd.key': 'second' }, { 'atlasd.key': 'third' }]],
    ['rotates twice', ['#old #a', '#a', '#a #b', '#b'].map((each) => passwords(each))],
    [
      'saves a file on Windows',
      [
        yaml('maxclients: 1'),
        { 'atlasd.yaml': '\uFEFF# Ours\r\natlas:\r\n  maxclients: "1"\r\n  backup_keep: 7\r\n' },
      ],
    ],
  ])('%s', (_, commits) => {
    for (const [at, commit] of commits.entries()) {
      for (const known of [[], ['r1']])
        expect(refused(historyOf(commits.slice(0, at)), commit, known)).toEqual([]);
    }
  });
});

describe('an outdated copy', () => {
  const PASSWORDS = 'the passwords of the user default in etc/users.acl';

  it.each<[string, Texts[], Texts, string]>([
    ['a setting', [yaml('maxclients: 1')], {}, 'atlas.maxclients in etc/atlasd.yaml'],
    ['a setting beside its own', [yaml('a: 1')], yaml('b: 1'), 'atlas.a in etc/atlasd.yaml'],
    ['a list item', [yaml('a: [x]')], yaml('a: [y]'), 'atlas.a in etc/atlasd.yaml'],
    [
      'a removal',
      [{ 'atlasd.yaml': 'a: b' }],
      { 'atlasd.yaml': 'a: b\natlas: { backup_keep: 7 }' },
      'atlas.backup_keep in etc/atlasd.yaml',
    ],
    ['a user', [acl('user shop off')], acl('user blog off'), 'the user shop in etc/users.acl'],
    ['a renewal', [{ 'atlasd.key': 'new' }], {}, 'etc/atlasd.key'],
    ['a recipient', [{ list: 'a@x OK' }], { list: 'b@x OK' }, 'etc/list'],
    ['half of a rotation', [passwords('#old #new')], {}, PASSWORDS],
    [
      'a rotation on a line that it edits',
      [passwords('#new')],
      passwords('#old', '+get'),
      PASSWORDS,
    ],
    ['a rotation with its own', [passwords('#new')], passwords('#old #own'), PASSWORDS],
    [
      'a rotation, although it repeats a later edit',
      [passwords('#new'), { ...passwords('#new'), ...yaml('a: 1') }],
      yaml('a: 1'),
      PASSWORDS,
    ],
  ])('would undo %s', (_, deployed, copy, label) => {
    expect(refused(historyOf(deployed), copy)).toContain(label);
  });

  it('may revert what it has deployed itself', () => {
    expect(refused(historyOf([passwords('#new')]), {}, ['r1', 'r2'])).toEqual([]);
  });

  it('is recognized by its whole files if it predates the history', () => {
    const installed = entries(passwords('#new'));
    const history = withInstalled(NO_HISTORY, installed, revision(5));
    expect(refused(history, {})).toEqual([]);
    expect(refused(withOlderFiles(history, entries({}), installed), {})).toEqual([PASSWORDS]);
  });
});
