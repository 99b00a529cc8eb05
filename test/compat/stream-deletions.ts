// Random deletions from a stream that two consumer groups read at different speeds.

import * as fc from 'fast-check';
import type { Command } from './comparison.js';
import { command, someOf } from './generators.js';

const group = fc.constantFrom('g', 'h');
const id = fc.integer({ min: 1, max: 14 }).map((seq) => `0-${seq}`);
const policy = fc.constantFrom(['keepref'], ['DELREF'], ['acked'], ['ACKED'], []);
const length = fc.nat(12).map(String);
const threshold = fc.oneof(
  command('maxlen', length),
  command('minid', someOf(1, '~'), id),
  command('maxlen', '~', length, someOf(1, command('limit', length))),
);

export const STREAM_SETUP: readonly Command[] = [
  ...Array.from({ length: 12 }, () => ['xadd', 's', '0-*', 'f', 'v']),
  ['xgroup', 'create', 's', 'g', '0-2'],
  ['xgroup', 'create', 's', 'h', '0-8'],
  ['xreadgroup', 'group', 'g', 'c', 'count', '7', 'streams', 's', '>'],
];

export const STREAM_DELETIONS = [
  command('xreadgroup', 'group', group, 'c', 'count', '3', 'streams', 's', '>'),
  command('xack', 's', group, id, id, id),
  command('xdelex', 's', policy, 'ids', '2', id, id),
  command('xackdel', 's', group, policy, 'IDS', '2', id, id),
  command('xtrim', 's', threshold, policy),
  command('xadd', 's', policy, someOf(1, threshold), '0-*', 'f', 'v'),
];

export const STREAM_STATE: readonly Command[] = [
  ['xrange', 's', '-', '+'],
  ['xpending', 's', 'g'],
  ['xpending', 's', 'h'],
];
