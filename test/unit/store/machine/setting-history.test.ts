// Which edits of the members' files `apply` carries out, and which passwords it remembers.

import { describe, expect, it } from 'vitest';
import { SETTING_EDITS_LEVEL } from '../../../../src/base/feature-levels.js';
import { sha256 } from '../../../../src/platform/crypto/checksum.js';
import { UNLESS_PASSWORD_KNOWN, Users } from '../../../../src/store/machine/acl/users.js';
import { ClusterSettings } from '../../../../src/store/machine/cluster-settings.js';
import { ErrorReply } from '../../../../src/store/resp/reply.js';
import { allCommands } from '../../../../src/store/server/commands/registry.js';
import { EDITS_PARAMETER, editsCommand } from '../../../../src/store/settings/cluster-settings.js';

function settingsAt(level = SETTING_EDITS_LEVEL): ClusterSettings {
  return Object.assign(new ClusterSettings(), { level });
}

/** `1>2` is an edit, `1>2@3` that of a member added at revision 3, and `=4` a CONFIG SET. */
function maxmemoryAfter(steps: string): string {
  let settings = settingsAt();
  for (const step of steps.split(' ')) {
    const [from, to, since = 0] = step.split(/[>@]/);
    const edit = { name: 'maxmemory', from: from || null, to: to || null, since: Number(since) };
    settings.set(step[0] === '=' ? ['maxmemory', step.slice(1)] : editsCommand([edit]).slice(2));
    const restored = settingsAt();
    restored.load(settings.dump());
    settings = restored;
  }
  return settings.text('maxmemory');
}

describe('an edit', () => {
  it.each([
    ['replaces the value of a CONFIG SET', '=9 1>2', '2'],
    ['of a late member does not undo a CONFIG SET', '1>2 =9 1>2', '9'],
    ['of a late member does not undo a later edit', '1>2 2>3 1>2', '3'],
    ['counts as made if a CONFIG SET came first', '=2 1>2 =9 1>2', '9'],
    ['can be reverted', '1>2 2>1', '1'],
    ['is reverted only once', '1>2 1>2 2>1 =9 2>1', '9'],
    ['that one member tried and reverted applies from another', '1>2 2>1 1>2', '2'],
    ['of a newer member may return to an old value', '1>2 2>3 7>2@2', '2'],
    ['that removes the setting keeps the value', '1>2 2>', '2'],
    ['that adds a removed setting again applies', '>2 2> =9 >2', '2'],
  ])('%s', (_, steps, expected) => {
    expect(maxmemoryAfter(steps)).toBe(expected);
  });

  it.each([
    'not JSON',
    '[null]',
    '[{"name":"timeout","from":null,"to":"1","since":0}]',
    '[{"name":"maxmemory","from":null,"to":"1","since":0},{"name":"lfu-log-factor","from":null,"to":"x","since":0}]',
  ])('that is invalid changes nothing: %s', (json) => {
    const settings = settingsAt();
    expect(settings.set([EDITS_PARAMETER, json])).toBeInstanceOf(ErrorReply);
    expect(settings.dump()).toEqual([]);
  });

  it('is refused below its feature level', () => {
    const settings = settingsAt(SETTING_EDITS_LEVEL - 1);
    expect(settings.set(editsCommand([]).slice(2))).toBeInstanceOf(ErrorReply);
  });
});

describe('the password of an edit', () => {
  function usersAt(level: number) {
    const settings = settingsAt(level);
    const users = Object.assign(new Users(allCommands, settings.history), { level });
    const replace = (password: string, condition: readonly string[] = []) =>
      users.set('default', [...condition, 'resetpass', `#${sha256(password)}`], 1);
    return { settings, users, replace };
  }

  it('applies unless the default user has it, or once had it', () => {
    const { users, replace } = usersAt(SETTING_EDITS_LEVEL);
    replace('a');
    replace('b', UNLESS_PASSWORD_KNOWN);
    users.set('default', [`#${sha256('c')}`], 1);
    replace('a', UNLESS_PASSWORD_KNOWN);
    replace('c', UNLESS_PASSWORD_KNOWN);
    expect(users.default.rules.passwords).toEqual([sha256('b'), sha256('c')]);
    replace('a');
    expect(users.default.rules.passwords).toEqual([sha256('a')]);
  });

  it('leaves no history below its feature level', () => {
    const { settings, replace } = usersAt(SETTING_EDITS_LEVEL - 1);
    replace('a');
    replace('b');
    expect(settings.dump()).toEqual([]);
  });

  it('leaves a bounded history, as the edits of settings do', () => {
    const { settings, replace } = usersAt(SETTING_EDITS_LEVEL);
    for (let i = 1; i <= 2000; i++) {
      replace(`password ${i}`);
      const edit = { name: 'maxmemory', from: `${i - 1}`, to: `${i}`, since: 0 };
      settings.set(editsCommand([edit]).slice(2));
    }
    expect(settings.text('maxmemory')).toBe('2000');
    expect(JSON.stringify(settings.dump()).length).toBeLessThan(6000);
  });
});
