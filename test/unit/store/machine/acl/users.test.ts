// ACL users as replicated state: snapshots and size limits.

import { describe, expect, it } from 'vitest';
import { Users } from '../../../../../src/store/machine/acl/users.js';
import { ErrorReply, OK } from '../../../../../src/store/resp/reply.js';
import { allCommands } from '../../../../../src/store/server/commands/registry.js';

const HASH = 'a'.repeat(64);

function usersWith(...changes: string[]): Users {
  const users = new Users(allCommands);
  for (const change of changes) {
    const [name, ...rules] = change.split(' ');
    expect(users.set(name!, rules, 7)).toBe(OK);
  }
  return users;
}

const errorOf = (reply: unknown): string => (reply as ErrorReply).text;

describe('a snapshot of the users', () => {
  const before = usersWith(
    `ann on #${HASH} +@all -@admin +config|get +select|0 ~a* %R~b %RW~* &c (+get ~x) (-@all)`,
    'bob +@all -get +get allkeys allchannels skip-sanitize-payload',
    'gone on',
    'default -flushall',
  );
  before.delete(['gone'], 7);

  it('restores users that respond to later ACL rule changes exactly as the originals do', () => {
    const after = new Users(allCommands);
    after.load(JSON.parse(JSON.stringify(before.dump())));
    const texts = (users: Users) => users.all.map(({ name, rules }) => `${name} ${rules}`);
    for (const rules of [[], ['+select'], ['~late'], ['&late'], ['-@read'], ['clearselectors']]) {
      for (const name of ['ann', 'bob', 'new']) {
        const replies = [before, after].map((users) => users.set(name, rules, 8));
        expect(replies[1]).toEqual(replies[0]);
      }
      expect(texts(after)).toEqual(texts(before));
      expect(after.dump()).toEqual(before.dump());
    }
  });

  it('updates surviving users in place when loaded, and marks the others as deleted', () => {
    const users = usersWith('ann +get', 'late +get');
    const ann = users.find('ann')!;
    const late = users.find('late')!;
    const snapshot = usersWith('ann +@all ~* &*', 'other on').dump();
    users.load(snapshot);
    expect(users.find('ann')).toBe(ann);
    expect(ann.permissions).toBeNull();
    expect(late.deleted).toBe(true);
    expect(late.permissions!.denial(allCommands.get('get')!, ['get', 'a'])).not.toBeNull();
  });
});

describe('revoked logins', () => {
  const revokeLogin = (users: Users, id: string, expires: number, now = 0): unknown =>
    users.delete([`login 0 ${id} ${expires}`], now);

  it('are remembered until they expire, and survive a snapshot', () => {
    const users = usersWith();
    const empty = users.dump();
    revokeLogin(users, 'a', 10);
    const copy = usersWith();
    copy.load(JSON.parse(JSON.stringify(users.dump())));
    expect(copy.default.endedLogins.has('a', 0)).toBe(true);
    expect(copy.default.endedLogins.has('b', 0)).toBe(false);
    revokeLogin(users, 'b', 20, 10);
    expect(users.dump().users[0]!.endedLogins?.expiries).toEqual([['b', 20]]);
    users.load(empty);
    expect(users.dump()).toEqual(empty);
  });

  it("are limited in number, beyond which all of the user's logins are revoked", () => {
    const users = usersWith();
    for (let i = 0; i <= 1000; i++) revokeLogin(users, `id-${i}`, 10);
    const { endedLogins } = users.default;
    expect(endedLogins.dump()).toEqual({ generation: 1, expiries: [] });
    expect(['id-0', 'id-1000', 'other'].map((id) => endedLogins.has(id, 0))).not.toContain(false);
    expect(endedLogins.has('other', 1)).toBe(false);
  });
});

describe('the rules of a user', () => {
  it('are changed atomically', () => {
    const users = usersWith('ann +get ~a');
    const before = users.dump();
    expect(errorOf(users.set('ann', ['+set', '~b', '+nothing'], 9))).toMatch(/Unknown command/);
    expect(users.dump()).toEqual(before);
  });

  it('are limited in size, per user and in total', () => {
    const manyRules = (word: string) => Array.from({ length: 1000 }, (_, i) => `+${word}|${i}`);
    const users = usersWith();
    expect(errorOf(users.set('ann', [...manyRules('select'), ...manyRules('echo')], 1))).toMatch(
      /at most 16384/,
    );
    expect(users.set('ann', manyRules('select'), 1)).toBe(OK);
    expect(errorOf(users.set('ann', [...manyRules('echo'), ...manyRules('type')], 1))).toMatch(
      /at most/,
    );
    expect(users.find('ann')!.rules.selectors[0]!.commandsText).toMatch(/ \+select\|999$/);
    const long = `~${'k'.repeat(16_000)}`;
    const replies = Array.from({ length: 1100 }, (_, i) => users.set(`u${i}`, [long], 1));
    expect(replies.at(-1)).toBeInstanceOf(ErrorReply);
    expect(users.delete(['u0', 'u1'], 1)).toBe(2);
    expect(users.set('late', [long], 1)).toBe(OK);
  });

  it('deny a very long key instead of running a slow pattern match', () => {
    const users = usersWith('ann +get ~*:end ~app:*');
    const denial = (key: string) =>
      users.find('ann')!.permissions!.denial(allCommands.get('get')!, ['get', key]);
    expect(denial(`${':'.repeat(1000)}:end`)).toBeNull();
    expect(denial(`${':'.repeat(20_000_000)}:end`)).toEqual({ reason: 'key', at: 1 });
    expect(denial(`app:${'x'.repeat(100_000)}`)).toBeNull();
  });

  it('can restrict databases, as in Valkey', () => {
    const users = new Users(allCommands);
    users.level = 3;
    users.set('ann', ['on', 'nopass', '~*', '&*', '+@all', 'db=0,1'], 1);
    const ann = users.find('ann')!;
    const isAllowed = (db: number, ...args: string[]): boolean =>
      ann.permissions!.denial(allCommands.find(args)!, args, db) === null;
    expect([isAllowed(1, 'get', 'a'), isAllowed(2, 'get', 'a')]).toEqual([true, false]);
    expect([isAllowed(0, 'select', '1'), isAllowed(0, 'select', '2')]).toEqual([true, false]);
    expect([isAllowed(0, 'move', 'a', '1'), isAllowed(0, 'move', 'a', '2')]).toEqual([true, false]);
    expect(isAllowed(0, 'copy', 'a', 'b', 'replace', 'db', '2')).toBe(false);
    expect([isAllowed(0, 'flushall'), isAllowed(0, 'flushdb')]).toEqual([false, true]);
    expect([isAllowed(5, 'ping'), isAllowed(5, 'dbsize')]).toEqual([true, false]);
    expect(String(ann.rules)).toContain(' db=0,1 ');
    expect(ann.rules.dump().selectors[0]).toMatchObject({ databases: [0, 1] });
    users.set('ann', ['alldbs'], 1);
    expect(ann.permissions).toBeNull();
    expect(users.set('ann', ['db=x'], 1)).toMatchObject({ text: expect.stringMatching(/Syntax/) });
    // Rules written for other servers are accepted unchanged.
    expect(users.set('ann', ['-@all', '+module|load', '+psync'], 1)).toBe(OK);
    expect(ann.rules.selectors[0]!.commandsText).toBe('-@all +module|load +psync');
  });

  it('need no permission checks once full access is restored', () => {
    const users = usersWith('ann +@all ~* &*', 'ann -get', 'ann +get');
    expect(users.find('ann')!.permissions).toBeNull();
  });
});
