// Tests the comparison of a release's interface list with the current one.

import { expect, it } from 'vitest';
import { breakingChanges, parseEntries } from './api-entry.js';

it.each([
  ['an entry is removed', 'a b  takes 1..9', 'a c  takes 1..9', ['a b']],
  ['an accepted value is removed', 'a b  takes no|yes', 'a b  takes yes', ['a b  takes: no']],
  ['an accepted value is added', 'a b  takes no|yes', 'a b  takes maybe|no|yes', []],
  ['a range is smaller', 'a b  takes 1s..1h', 'a b  takes 1s..30m', ['a b  takes: 1s..1h']],
  ['a range is larger', 'a b  takes 0|1kb..1mb', 'a b  takes 0..1gb', []],
  ['the default differs', 'a b  default 5s', 'a b  default 5m', ['a b  default: 5s']],
  [
    'a type differs',
    'a b  answers id:string',
    'a b  answers id:number',
    ['a b  answers: id:string'],
  ],
  ['a field was empty', 'a b  answers jobs:null', 'a b  answers jobs[].id:string', []],
  ['a required field becomes optional', 'a b  takes x|y  needs x', 'a b  takes x|y', []],
  [
    'an optional field becomes required',
    'a b  takes x|y  needs x',
    'a b  takes x|y  needs x|y',
    ['a b  needs: y'],
  ],
])('reports only breaking changes when %s', (_, before, after, changes) => {
  expect(breakingChanges(parseEntries(before), parseEntries(after))).toEqual(changes);
});
