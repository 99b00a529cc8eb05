// A call beside many scripts or function libraries does not visit the others.

import { expect, it, vi } from 'vitest';
import { FEATURE_LEVEL } from '../../../../../src/store/commands/spec.js';
import { iteratedEntries } from '../../../../harness/iterated-entries.js';
import { LoneMachine } from '../../../../harness/lone-machine.js';

const LIBRARIES = 100;

function library(n: number, result = 1): string {
  return `#!lua name=l${n}\nredis.register_function('f${n}', function() return ${result} end)`;
}

function memberWithLibraries(): LoneMachine {
  const member = new LoneMachine();
  member.raise(FEATURE_LEVEL);
  for (let n = 0; n < LIBRARIES; n++) member.write('function', 'load', library(n));
  return member;
}

it('loading a library, its statistics and the digest for other shards visit no other library', () => {
  const member = memberWithLibraries();
  const { functions } = member.machine.scripting!;
  const { digest } = functions;
  expect(iteratedEntries(() => [functions.digest, functions.codeBytes])).toBeLessThan(LIBRARIES);
  const load = () => member.write('function', 'load', 'replace', library(1, 2));
  // The cache of compiled libraries begins one iteration, and ends it at its oldest entry.
  expect(iteratedEntries(load)).toBeLessThan(2 * LIBRARIES);
  expect(functions.digest).not.toBe(digest);
});

it('the totals of the libraries follow each kind of change', () => {
  const member = memberWithLibraries();
  const { functions } = member.machine.scripting!;
  const digests = new Set<string>();
  for (const change of [
    () => member.write('function', 'load', 'replace', library(1, 12345)),
    () => member.write('function', 'delete', 'l2'),
    () => functions.load([library(1), library(200)]),
    () => member.write('function', 'flush'),
  ]) {
    change();
    digests.add(functions.digest);
    expect(functions.bytes).toBe(functions.dump().join('').length);
  }
  expect(digests.size).toBe(4);
});

it('using cached scripts in turn leaves no deleted entries in a hash table', () => {
  const member = new LoneMachine();
  member.raise(FEATURE_LEVEL);
  const { cache } = member.machine.scripting!;
  const bodies = ['return 1', 'return 2', 'return 3'];
  for (const body of bodies) member.write('eval', body, '0');
  const scripts = [cache.findBody('return 2')!, cache.findBody('return 1')!];
  using setDeletions = vi.spyOn(Set.prototype, 'delete');
  using mapDeletions = vi.spyOn(Map.prototype, 'delete');
  for (const script of scripts) cache.use(script);
  expect(setDeletions.mock.calls.length + mapDeletions.mock.calls.length).toBe(0);
  expect(cache.dump()).toEqual(bodies.toReversed());
});
