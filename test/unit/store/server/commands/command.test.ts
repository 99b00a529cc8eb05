// COMMAND, its subcommands, and the properties derived from the command table.

import { describe, expect, it } from 'vitest';
import { Catalogue, categoriesOf } from '../../../../../src/store/commands/catalogue.js';
import {
  countedKeys,
  key,
  keyRange,
  keysFrom,
  keysOf,
  optionKeys,
} from '../../../../../src/store/commands/key-specifications.js';
import { type Command, type CommandFacts, rowsOf } from '../../../../../src/store/commands/spec.js';
import { allCommands } from '../../../../../src/store/server/commands/registry.js';
import { plain } from '../../../../harness/plain-reply.js';
import { FakeServer } from '../fake-server.js';

const server = new FakeServer();
const caller = server.connect();
const run = (...args: string[]): unknown => plain(server.run(caller, ...args));

const DOCS = ['1.0.0', 'O(1)', 'A test.'] as const;

function row(
  name: string,
  flags: Command['flags'] = [],
  facts: Omit<CommandFacts, 'docs'> = {},
): Command {
  return rowsOf('generic')(name, -2, flags, () => null, { ...facts, docs: DOCS });
}

describe('catalogue', () => {
  it('finds commands by their first words in any case', () => {
    const commands = new Catalogue([row('get'), row('config|get'), row('config|set')]);
    expect(commands.find(['GeT', 'a'])!.name).toBe('get');
    expect(commands.find(['CONFIG', 'Set', 'a'])!.name).toBe('config|set');
    expect(commands.find(['config', 'get'])!.name).toBe('config|get');
    expect(commands.find(['config', 'nosuch'])).toBeNull();
    expect(commands.find(['nosuch'])).toBeNull();
    expect(commands.find([''])).toBeNull();
    expect(commands.get('Config|Get')!.name).toBe('config|get');
  });

  it('synthesizes the row of a container command', () => {
    const config = allCommands.get('config')!;
    expect(config).toMatchObject({ arity: -2, since: '2.0.0', flags: [] });
    expect(categoriesOf(config)).toEqual(['slow']);
    expect(allCommands.childrenOf(config)).toHaveLength(5);
    expect(run('command', 'count')).toBe(allCommands.firstWords.length);
    expect(run('command')).toHaveLength(allCommands.firstWords.length);
  });

  it('rejects duplicate names', () => {
    expect(() => new Catalogue([row('a|b'), row('a|b')])).toThrow('a|b');
  });
});

describe('COMMAND LIST', () => {
  it('filters by pattern and category', () => {
    const names = run('command', 'list', 'filterby', 'pattern', 'CONFIG*') as string[];
    expect(names.sort()).toEqual([
      'config',
      'config|get',
      'config|help',
      'config|resetstat',
      'config|rewrite',
      'config|set',
    ]);
    const dangerous = run('command', 'list', 'filterby', 'aclcat', 'dangerous');
    expect(dangerous).toContain('shutdown');
    expect(dangerous).not.toContain('time');
    expect(run('command', 'list', 'filterby', 'constructor', 'x')).toEqual({
      error: 'ERR syntax error',
    });
  });
});

describe('COMMAND GETKEYS', () => {
  it('explains why it found no keys', () => {
    expect(run('command', 'getkeys', 'nosuch', 'a')).toEqual({
      error: 'ERR Invalid command specified',
    });
    expect(run('command', 'getkeys', 'config', 'get')).toEqual({
      error: 'ERR The command has no key arguments',
    });
    expect(run('command', 'getkeys', 'get', 'a', 'b')).toEqual({
      error: 'ERR Invalid number of arguments specified for command',
    });
    expect(run('command', 'getkeys', 'zunion', '2', 'a')).toEqual({
      error: 'ERR Invalid arguments specified for command',
    });
  });
});

describe('key specifications', () => {
  it('give the position and access flags of each key', () => {
    const bitop = [key(2, 'OW update'), keysFrom(3, 'RO access')];
    expect(keysOf(bitop, ['bitop', 'and', 'd', 'a', 'b'])).toEqual([
      { at: 2, use: 'OW update' },
      { at: 3, use: 'RO access' },
      { at: 4, use: 'RO access' },
    ]);
    const store = [key(1, 'OW update'), countedKeys(2, 'RO access')];
    const args = ['zunionstore', 'd', '2', 'a', 'b', 'weights', '1', '2'];
    expect(keysOf(store, args).map(({ at }) => at)).toEqual([1, 3, 4]);
    const pairs = [keysFrom(1, 'OW update', { step: 2 })];
    expect(keysOf(pairs, ['mset', 'a', '1', 'b', '2']).map(({ at }) => at)).toEqual([1, 3]);
  });

  it('find no keys when numkeys is invalid', () => {
    for (const count of ['9007199254740991', 'nan', '0', '-1', '2']) {
      expect(keysOf([countedKeys(1, 'RO access')], ['zunion', count, 'a'])).toEqual([]);
    }
  });

  it('give the legacy first, last and step values', () => {
    expect(keyRange([])).toEqual({ first: 0, last: 0, step: 0 });
    expect(keyRange([countedKeys(1, 'RO access')])).toEqual({ first: 0, last: 0, step: 0 });
    const sort = [key(1, 'RO access'), optionKeys('OW update')];
    expect(keyRange(sort)).toEqual({ first: 1, last: 1, step: 1 });
    expect(row('sort', ['write'], { keys: sort }).flags).toEqual(['write', 'movablekeys']);
    const bitop = [key(2, 'OW update'), keysFrom(3, 'RO access')];
    expect(keyRange(bitop)).toEqual({ first: 2, last: -1, step: 1 });
  });
});

describe('categories', () => {
  it('follow from flags and group, with exceptions', () => {
    expect(categoriesOf(row('a', ['write', 'fast']))).toEqual(['keyspace', 'write', 'fast']);
    const withOverrides = row('b', ['readonly'], { categories: ['+dangerous', '-keyspace'] });
    expect(categoriesOf(withOverrides)).toEqual(['read', 'slow', 'dangerous']);
  });
});
