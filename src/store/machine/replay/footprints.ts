// The keys and databases that SORT and COPY declared up to version 0.10.0. If a call repeats STORE
// or DB, they are not the ones that it writes to.

import { EXACT_DESTINATIONS_LEVEL } from '../../../base/feature-levels.js';
import { COPY_KEYS } from '../../commands/keys/keys.js';
import { OPERAND_COUNTS, sortKeys } from '../../commands/keys/sort.js';
import type { Args, Command, Footprint } from '../../commands/spec.js';

/** Names the first DB option, although COPY uses the last. */
function databasesOfCopy(args: Args, selected: number): readonly number[] {
  const option = args.findIndex((arg, at) => at > 2 && arg.toLowerCase() === 'db');
  return option < 0 ? [selected] : [selected, Number(args[option + 1])];
}

const LEGACY_FOOTPRINTS: ReadonlyMap<string, Footprint> = new Map<string, Footprint>([
  ['copy', { keys: COPY_KEYS, databases: databasesOfCopy }],
  // Reads a destination as an option too, so `STORE by STORE x` hides `x`.
  ['sort', { keys: sortKeys(new Map([...OPERAND_COUNTS, ['store', 0]])), databases: null }],
]);

/** The keys and databases that `apply` checks at a feature level. */
export function footprintAt(command: Command, level: number): Footprint {
  if (level >= EXACT_DESTINATIONS_LEVEL) return command;
  return LEGACY_FOOTPRINTS.get(command.name) ?? command;
}
