// Compares random valid and invalid ACL SETUSER rules with a real redis-server: replies, ACL LIST
// and permitted commands. Redis 7.0 prints command rules differently from 7.2, so on 7.0 only their
// effect is compared.

import * as fc from 'fast-check';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { describeDenial } from '../../src/store/commands/permissions.js';
import { Users } from '../../src/store/machine/acl/users.js';
import { ErrorReply } from '../../src/store/resp/reply.js';
import { allCommands } from '../../src/store/server/commands/registry.js';
import { commandSamples } from '../harness/command-samples.js';
import { IS_REDIS_7 } from '../harness/redis-server.js';
import { SCALE, tries } from '../harness/scale.js';
import { Oracle } from './oracle.js';

const HASHES = ['a', 'b'].map((digit) => digit.repeat(64));
const COMMANDS = ['get', 'SET', 'config', 'config|get', 'config|SET', 'acl|list', 'mget', 'select'];
const CATEGORIES = ['all', 'read', 'WRITE', 'admin', 'slow', 'connection', 'dangerous', 'keyspace'];
const PATTERNS = ['*', 'a', 'a*', 'b?', '[ab]*', '', 'x y'];

/** Rules that a user and a selector in brackets can have. */
const permissionRule = fc.oneof(
  fc.tuple(fc.constantFrom('+', '-'), fc.constantFrom(...COMMANDS)).map((parts) => parts.join('')),
  fc
    .tuple(fc.constantFrom('+@', '-@'), fc.constantFrom(...CATEGORIES, 'none'))
    .map((p) => p.join('')),
  fc.constantFrom(
    '+select|0',
    '+SELECT|1',
    '-select|0',
    '+config|none',
    '+nothing',
    '+config|get|x',
  ),
  fc
    .tuple(
      fc.constantFrom('~', '%R~', '%w~', '%RW~', '&', '%X~', '%rr~'),
      fc.constantFrom(...PATTERNS),
    )
    .map((parts) => parts.join('')),
  fc.constantFrom('allkeys', 'resetkeys', 'AllChannels', 'resetchannels', 'allcommands'),
  fc.constantFrom('nocommands', 'resetkeys', 'resetchannels', '+', '~', '&', '+select|', '%R'),
);
const userRule = fc.oneof(
  fc.constantFrom(
    'on',
    'OFF',
    'nopass',
    'resetpass',
    'reset',
    'clearselectors',
    'sanitize-payload',
  ),
  fc.constantFrom('skip-sanitize-payload', '', 'nonsense', '#12', '!12', ')', '(', '(+get', '~a)'),
  fc.tuple(fc.constantFrom('#', '!'), fc.constantFrom(...HASHES)).map((parts) => parts.join('')),
  fc.array(permissionRule, { maxLength: 3 }).map((rules) => `(${rules.join(' ')})`),
);
const setUser = fc.array(fc.oneof({ weight: 3, arbitrary: permissionRule }, userRule), {
  maxLength: 5,
});

describe.skipIf(!IS_REDIS_7)('ACL rules', () => {
  let oracle: Oracle;
  const samples: (readonly string[])[] = [];
  beforeAll(async () => {
    oracle = await Oracle.start();
    const all = commandSamples().map(({ args }) => args);
    const replies = await oracle.send(all.map((args) => ['acl', 'dryrun', 'default', ...args]));
    samples.push(...all.filter((_, at) => replies[at]!.text === 'OK'));
  });
  afterAll(() => oracle.stop());

  /** An ACL LIST line without the parts that Redis 7.0 prints differently. */
  const comparable = (line: string): string =>
    oracle.isCurrent ? line : line.replace(/ (?:sanitize-payload|[+-]\S+)(?=[ )]|$)/g, '');

  async function compare(changes: readonly (readonly string[])[]): Promise<void> {
    const users = new Users(allCommands);
    await oracle.send([['acl', 'deluser', 'u']]);
    for (const rules of changes) {
      const [theirs] = await oracle.send([['acl', 'setuser', 'u', ...rules]]);
      // As in the handler of ACL SETUSER, which keeps clients from sending UNLESS_PASSWORD_SET.
      const sent = rules.filter((rule) => rule !== '');
      const ours = users.set('u', sent, 1);
      const text = ours instanceof ErrorReply ? ours.text : 'OK';
      expect(text, `setuser ${JSON.stringify(rules)}`).toBe(theirs!.text);
    }
    const user = users.find('u');
    const [list] = await oracle.send([['acl', 'list']]);
    const line = list!.items.find(({ text }) => text.startsWith('user u '))?.text;
    if (user === undefined || line === undefined) {
      expect(user).toBe(line);
      return;
    }
    expect(comparable(`user u ${user.rules}`)).toBe(comparable(line));
    const dryRuns = await oracle.send(samples.map((args) => ['acl', 'dryrun', 'u', ...args]));
    const expected = dryRuns.map(({ text }) => (oracle.isCurrent || text === 'OK' ? text : 'no'));
    const actual = samples.map((args) => {
      const command = allCommands.find(args)!;
      const denial = user.permissions?.denial(command, args) ?? null;
      if (denial === null) return 'OK';
      const text = describeDenial(user.permissions!, command, args, denial);
      // Redis treats all of DEBUG as one command.
      return oracle.isCurrent ? text.replace(/'debug\|[^']+/, "'debug") : 'no';
    });
    const shown = (texts: string[]) =>
      texts.map((text, at) => `${samples[at]!.join(' ')}: ${text}`);
    expect(shown(actual), String(user.rules)).toEqual(shown(expected));
  }

  it('behave as in redis-server for random ACL SETUSER sequences', async () => {
    expect(samples.length).toBeGreaterThan(200);
    // Redis 7.0 forgets an unclosed selector when another one begins.
    const isComparable = (rules: readonly string[]): boolean =>
      oracle.isCurrent || rules.filter((rule) => /^\([^)]*$/.test(rule)).length < 2;
    const sequences = fc.array(setUser.filter(isComparable), { minLength: 1, maxLength: 6 });
    await fc.assert(fc.property(sequences, compare), { numRuns: tries(150), seed: SCALE });
  });

  it('require the same key and channel permissions as in redis-server', async () => {
    const parts = ['~k1', '%R~k1', '%W~k1', '~k2', '%R~k2', '%W~k2', '&1', '&k?'];
    for (const one of parts) {
      for (const other of parts) await compare([['+@all', one, other]]);
    }
  });
});
