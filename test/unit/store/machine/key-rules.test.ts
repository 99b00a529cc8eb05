// The table of key rules: which rule decides, what is refused, and its limits.

import { expect, it, vi } from 'vitest';
import { KEY_RULES_LEVEL } from '../../../../src/base/feature-levels.js';
import {
  covers,
  DECLARED_KINDS,
  type KeyDeclaration,
} from '../../../../src/base/protocol/key-declarations.js';
import { Rng } from '../../../../src/store/base/rng.js';
import { ClusterSettings } from '../../../../src/store/machine/cluster-settings.js';
import { declareCommand, forgetCommand } from '../../../../src/store/machine/key-rules.js';
import { ErrorReply, OK } from '../../../../src/store/resp/reply.js';
import { iteratedEntries } from '../../../harness/iterated-entries.js';

function setUp(...pairs: string[]) {
  const settings = new ClusterSettings();
  settings.level = KEY_RULES_LEVEL;
  expect(settings.set(pairs)).toBe(OK);
  return {
    settings,
    classes: (...keys: string[]) => keys.map((key) => settings.keyRules.evictionClassOf(key)),
    declare: (user: number, ...rows: KeyDeclaration[]) =>
      settings.set(declareCommand(rows, user).slice(2)),
  };
}

it('without rules, all keys but those under the default prefixes are cache', () => {
  const keys = ['a', 'helios:jobs:{a}:state', 'helios:limits:{a}:1', 'helios:mail:proxy-key'];
  expect(setUp().classes(...keys)).toEqual(['cache', 'kept', 'counter', 'kept']);
});

it("the longest of the operator's prefixes decides, and a cache prefix keeps all other keys", () => {
  const { classes } = setUp('cache-prefixes', 'c: c:lock:old: x:', 'kept-prefixes', 'c:lock: x:');
  expect(classes('c:1', 'c:lock:old:1')).toEqual(['cache', 'cache']);
  expect(classes('c:lock:1', 'bull:1', 'c', 'x:1')).toEqual(['kept', 'kept', 'kept', 'kept']);
});

it("an operator can keep a library's keys, and release only its counters", () => {
  const cache = 'a:{q}:job a:c:x a:limits:{';
  const { classes, declare } = setUp('cache-prefixes', cache, 'kept-prefixes', 'a:c:xy');
  declare(1, ['kept', 'a:{q}:'], ['counters', 'a:c:'], ['counters', 'a:{q}:j']);
  declare(1, ['counters', 'a:limits:{login}:']);
  declare(2, ['limits', 'a:limits:{']);
  expect(classes('a:c:x')).toEqual(['counter']);
  const kept = ['a:{q}:job:1', 'a:c:z', 'a:c:xy', 'a:limits:{login}:ann', 'helios:limits:{a}:1'];
  expect(classes(...kept)).toEqual(kept.map(() => 'kept'));
});

it.each(['cache:*', '~cache:', '"cache:"', '[cache:]', 'caché:'])('refuses the prefix %s', (text) =>
  expect(setUp().settings.set(['cache-prefixes', text])).toBeInstanceOf(ErrorReply),
);

it('the version changes with the rules only, and a dump carries them', () => {
  const { settings, declare } = setUp('kept-prefixes', 'b:');
  const { version } = settings.keyRules;
  settings.set(['maxmemory', '100']);
  expect(settings.keyRules.version).toBe(version);
  declare(1, ['reserved', 'm:proxy-key']);
  expect(settings.keyRules.version).toBeGreaterThan(version);
  const copy = new ClusterSettings();
  copy.load(settings.dump());
  expect(copy.keyRules.rules).toEqual(settings.keyRules.rules);
  settings.set(forgetCommand('m:proxy-key').slice(2));
  expect(
    [copy, settings].map(({ keyRules }) => keyRules.declares('reserved', 'm:proxy-key')),
  ).toEqual([true, false]);
});

it('one user cannot fill the table, and a common prefix frees its rows', () => {
  const { declare, classes } = setUp();
  const rows = Array.from({ length: 1000 }, (_, n): KeyDeclaration => ['kept', `a:{${n}}:`]);
  expect(declare(1, ...rows)).toBe(OK);
  expect(declare(1, ['kept', 'a:{7}:'])).toBe(OK);
  expect(declare(1, ['kept', 'b:'])).toBeInstanceOf(ErrorReply);
  expect(declare(2, ['kept', 'c:'])).toBe(OK);
  expect(declare(1, ['kept', 'a:'], ['kept', 'b:'])).toBe(OK);
  expect(classes('a:{7}:x', 'b:1', 'c:1')).toEqual(['kept', 'kept', 'kept']);
});

it("a user's queues leave room for its rate limits and secrets", () => {
  const { declare } = setUp();
  const rows = Array.from({ length: 1000 }, (_, n): KeyDeclaration => ['queue', `a:{${n}}:`]);
  expect(declare(1, ...rows)).toBe(OK);
  expect(declare(1, ['queue', 'a:{more}:'])).toBeInstanceOf(ErrorReply);
  expect(declare(1, ['limits', 'a:limits:{'], ['reserved', 'a:proxy-key'])).toBe(OK);
});

it('below their feature level, the rules cannot be changed', () => {
  const { settings, declare } = setUp();
  settings.level = KEY_RULES_LEVEL - 1;
  expect(declare(1, ['kept', 'a:'])).toBeInstanceOf(ErrorReply);
  expect(settings.set(['cache-prefixes', 'a:'])).toBeInstanceOf(ErrorReply);
});

it("a change neither visits nor encodes other users' rules", () => {
  const { settings, declare } = setUp();
  declare(1, ...Array.from({ length: 500 }, (_, n): KeyDeclaration => ['queue', `a:{${n}}:`]));
  using texts = vi.spyOn(JSON, 'stringify');
  const change = (): void => {
    declare(2, ['queue', 'b:{1}:']);
    settings.set(forgetCommand('a:{7}:').slice(2));
  };
  expect(iteratedEntries(change)).toBeLessThan(100);
  expect(texts.mock.results.map(({ value }) => value).join('').length).toBeLessThan(100);
});

it('a refused declaration changes nothing, even the rules that it would have replaced', () => {
  const { settings, declare } = setUp();
  declare(1, ...Array.from({ length: 1000 }, (_, n): KeyDeclaration => ['kept', `a:{${n}}:`]));
  const before = settings.keyRules.rules;
  expect(declare(1, ['kept', 'a:{7}'], ['kept', 'b:'])).toBeInstanceOf(ErrorReply);
  expect(settings.keyRules.rules).toEqual(before);
});

it('random changes give the rows of a plain list, and the answers of a restarted member', () => {
  const rng = new Rng(1);
  const pick = <T>(items: readonly T[]): T => items[Math.floor(rng.float() * items.length)]!;
  const names = ['a', 'ab', 'abc', 'abd', 'b', 'ba', 'helios:mail:', 'helios:mail:x'];
  const { settings, declare } = setUp();
  const restarted = new ClusterSettings();
  const answers = ({ keyRules }: ClusterSettings) =>
    names.map((key) => [keyRules.ruleOf(key), keyRules.declares('runs', key)]);
  const defaults = new ClusterSettings().keyRules;
  let rows: (readonly [...KeyDeclaration, number])[] = [];
  for (let step = 0; step < 1000; step++) {
    if (rng.float() < 0.5) {
      const name = pick(names);
      settings.set(forgetCommand(name).slice(2));
      rows = rows.filter((row) => row[1] !== name);
    } else {
      const user = pick([1, 2]);
      const added = [1, 2, 3].map((): KeyDeclaration => [pick(DECLARED_KINDS), pick(names)]);
      declare(user, ...added);
      for (const each of added) {
        if (defaults.has(each) || rows.some(([kind, name]) => covers([kind, name], each))) continue;
        rows = rows.filter(([kind, name, owner]) => owner !== user || !covers(each, [kind, name]));
        rows.push([...each, user]);
      }
    }
    if (rng.float() < 0.5) continue;
    expect(settings.dump()).toEqual([['helios-key-rules', JSON.stringify(rows)]]);
    restarted.load(settings.dump());
    expect(answers(settings)).toEqual(answers(restarted));
  }
});

it('a snapshot and other settings work with declarations that no dump has seen', () => {
  const { settings, declare, classes } = setUp();
  const empty = settings.dump();
  declare(1, ['kept', 'a:']);
  settings.set(['maxmemory', '100']);
  expect(classes('a:1')).toEqual(['kept']);
  expect(settings.dump().map(([name]) => name)).toEqual(['helios-key-rules', 'maxmemory']);
  declare(1, ['kept', 'b:']);
  settings.load(empty);
  expect(classes('a:1', 'b:1')).toEqual(['cache', 'cache']);
});
