// Generates a sample call for each command in the table, with the keys `k1`, `k2` and so on.

import { keysOf, type UsedKey } from '../../src/store/commands/key-specifications.js';
import type { Command } from '../../src/store/commands/spec.js';
import { allCommands } from '../../src/store/server/commands/registry.js';

export interface Sample {
  readonly row: Command;
  readonly args: readonly string[];
  readonly keys: readonly UsedKey[];
}

/** Commands whose keys follow options. Each such command needs an explicit sample here. */
const EXPLICIT_SAMPLES: Readonly<Record<string, string>> = {
  migrate: 'migrate host 1 - 0 1',
  sort: 'sort - limit 0 1 store -',
  sort_ro: 'sort_ro -',
  georadius: 'georadius - 1 1 1 km store -',
  georadiusbymember: 'georadiusbymember - m 1 km storedist -',
  xread: 'xread count 1 streams - - 0 0',
  xreadgroup: 'xreadgroup group g c streams - - > >',
};

function argsOf({ name, arity, keys }: Command): string[] {
  const special = EXPLICIT_SAMPLES[name];
  if (special !== undefined) return special.split(' ');
  const words = name.split('|');
  const args = [...words, ...Array(Math.abs(arity) - words.length).fill('1')];
  for (const { place } of keys) {
    if (place.type === 'unknown' || place.type === 'keyword')
      throw new Error(`${name} has no sample`);
    // Use two keys wherever the number of keys is variable.
    const needed = place.type === 'keynum' ? 2 + 2 * place.step : 2 * place.step;
    if (place.type === 'keynum') args[place.begin] = '2';
    const mayGrow = arity < 0 && (place.type === 'keynum' || place.lastKey < 0);
    while (mayGrow && args.length < place.begin + needed) args.push('1');
  }
  return args;
}

/** One sample per runnable command. Containers such as CONFIG are skipped. */
export function commandSamples(): readonly Sample[] {
  return allCommands.rows.flatMap((row) => {
    const args = argsOf(row);
    if (allCommands.find(args) !== row) return [];
    const keys = keysOf(row.keys, args);
    for (const [i, { at }] of keys.entries()) args[at] = `k${i + 1}`;
    return [{ row, args, keys }];
  });
}
