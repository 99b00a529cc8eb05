// The INFO fields for the keys that an import or an export keeps read-only.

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
  const list = prefixes.map(percentEncode).join(' ');
  return `${head},peer=${percentEncode(peer)},db=${databases.join(' ')},prefixes=${list}`;
}

/** Encodes the separators, and the bytes that are not printable ASCII. */
function percentEncode(bytes: string): string {
  return bytes.replace(/[^!-~]|[%,=]/g, (byte) => `%${Buffer.from(byte, 'latin1').toHex()}`);
}
