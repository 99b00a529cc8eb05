// The INFO fields for the keys that an import or an export keeps read-only.

import { percentEncoded } from '../../commands/scripting/suspensions.js';
import type { Server } from '../server.js';
import type { InfoField } from './format.js';

export function readOnlyPartFields({ group }: Pick<Server, 'group'>): InfoField[] {
  const { imports, exports } = group.machine;
  const lines = exports.parts.map(({ state, target, db, prefixes }) =>
    formatPart(`kind=export,state=${state}`, target, [db], prefixes),
  );
  if (imports.status !== null) {
    const { source, databases, prefixes = [] } = imports.status;
    lines.push(formatPart('kind=import,state=copying', source, databases, prefixes));
  }
  return lines.map((line, i) => [`readonly_part${i}`, line]);
}

function formatPart(
  head: string,
  peer: string,
  databases: readonly number[],
  prefixes: readonly string[],
): string {
  const list = prefixes.map(percentEncoded).join(' ');
  return `${head},peer=${percentEncoded(peer)},db=${databases.join(' ')},prefixes=${list}`;
}
