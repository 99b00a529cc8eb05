// Reserved keys grant privileges, so every command requires an ACL rule that names them.

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { ROLE_ACL_RULES } from '../../../../../src/gateway/access/roles.js';
import { SetValue } from '../../../../../src/store/keyspace/set.js';
import { Users } from '../../../../../src/store/machine/acl/users.js';
import { allCommands } from '../../../../../src/store/server/commands/registry.js';
import { startGateway, type TestGateway } from '../../../gateway/test-gateway.js';

const KEY = 'helios:mail:proxy-key';
const MAIL = '~helios:mail:* ~elemta:ratelimit:* +@all -@admin -@dangerous +info'.split(' ');

describe('the shared key of the mail proxies', () => {
  const users = new Users(allCommands);
  const isAllowed = (rules: readonly string[], ...args: string[]): boolean => {
    users.set('someone', ['reset', ...rules], 1);
    const { permissions } = users.find('someone')!;
    return (permissions?.denial(allCommands.find(args)!, args) ?? null) === null;
  };

  it.each([
    [ROLE_ACL_RULES.user, false, false],
    [ROLE_ACL_RULES.readonly, false, false],
    [ROLE_ACL_RULES.admin, true, true],
    [MAIL, true, false],
    [['~*', '+@all', '-flushall'], true, true],
    [[...ROLE_ACL_RULES.user, '(~helios:* +@read)'], true, false],
  ])('is readable with the ACL rules %s: %s (in another namespace: %s)', (rules, own, other) => {
    expect(isAllowed(rules, 'GET', KEY)).toBe(own);
    expect(isAllowed(rules, 'GET', 'acme/proxy-key')).toBe(other);
    expect(isAllowed(rules, 'GET', 'helios:mail:sessions')).toBe(true);
  });

  it('is denied in any key position, but allowed as a value', () => {
    expect(isAllowed(ROLE_ACL_RULES.user, 'MGET', 'a', KEY)).toBe(false);
    expect(isAllowed(ROLE_ACL_RULES.user, 'COPY', KEY, 'a')).toBe(false);
    expect(isAllowed(ROLE_ACL_RULES.user, 'EVAL', 'return 1', '1', KEY)).toBe(false);
    expect(isAllowed(ROLE_ACL_RULES.user, 'SET', 'a', KEY)).toBe(true);
    expect(isAllowed(ROLE_ACL_RULES.user, 'SET', 'my_proxy-key', 'b')).toBe(true);
  });
});

it('reserves the sealed mail lists in apply only from feature level 6', () => {
  const users = new Users(allCommands);
  users.set('ann', [...ROLE_ACL_RULES.user], 1);
  const args = ['DEL', 'acme:{cluster}:lists:sealed'];
  const denialAt = (level: number) =>
    users.find('ann')!.permissionsAt(level)!.denial(allCommands.find(args)!, args);
  expect([2, 5, 6].map(denialAt)).toEqual([null, null, { reason: 'key', at: 1 }]);
});

describe('a server', () => {
  let gateway: TestGateway;
  beforeAll(async () => {
    gateway = await startGateway();
  });
  afterAll(() => gateway.close());

  it('hides the reserved key over HTTP', async () => {
    gateway.group.machine.keyspace.database(0).set(KEY, 'secret');
    const headers = gateway.user('eve', ...ROLE_ACL_RULES.readonly);
    const path = `/api/v1/kv/${encodeURIComponent(KEY)}`;
    expect((await gateway.call('GET', path, undefined, headers)).status).toBe(403);
    expect((await gateway.call('GET', path)).body.value).toBe('secret');
  });

  it('hides the reserved key from scripts and SORT from feature level 3', () => {
    const { machine } = gateway.group;
    machine.keyspace.database(0).set(KEY, 'secret');
    gateway.user('ann', ...ROLE_ACL_RULES.user, '+sort_ro');
    const ann = machine.users.find('ann')!;
    const run = (level: number, ...args: string[]): string => {
      const command = allCommands.find(args)!;
      const permissions = ann.permissionsAt(level);
      return JSON.stringify(machine.read(command, args, 0, 1, 0, permissions));
    };
    const script = `return redis.call('GET', '${KEY}')`;
    expect(run(3, 'EVAL_RO', script, '0')).toContain('No permissions to access a key');
    expect(run(2, 'EVAL_RO', script, '0')).toBe('"secret"');
    const names = new SetValue();
    names.add('y');
    machine.keyspace.database(0).set('names', names);
    const sort = ['SORT_RO', 'names', 'BY', 'none', 'GET', KEY.replace(/y$/, '*')] as const;
    expect(run(3, ...sort)).toBe('[null]');
    expect(run(2, ...sort)).toBe('["secret"]');
  });
});
