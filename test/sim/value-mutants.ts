// Mutants of the value file (cluster/mail-bodies.ts).

import type { Mutant } from './mutant.js';

export const VALUE_MUTANTS: readonly Mutant[] = [
  {
    name: 'value-checksum-ignored',
    file: 'store/storage/value-file.ts',
    from: 'crc32(bytes) !== crc',
    to: 'false',
    profile: 'bodies',
  },
  {
    name: 'value-file-takes-the-last-space',
    file: 'store/storage/value-file.ts',
    from: 'spare = freeBytes - freeBytesMin',
    to: 'spare = freeBytes',
    profile: 'bodies',
  },
  {
    name: 'unwritten-value-dropped-at-once',
    file: 'store/keyspace/external-values.ts',
    from: 'this.#bufferedBytes <= memoryBytesMax()',
    to: 'false',
    profile: 'bodies',
  },
  {
    name: 'flush-frees-values-of-a-snapshot',
    file: 'store/keyspace/key-table.ts',
    from: '--this.#references > 0 ||',
    to: '--this.#references > 1 ||',
    profile: 'bodies',
  },
  {
    name: 'loaded-value-is-not-external',
    file: 'store/keyspace/key-table.ts',
    from: 'kind === KIND.text && isExternalLength(length)',
    to: 'false',
    profile: 'bodies',
  },
  {
    name: 'replaced-data-keeps-its-values',
    file: 'store/keyspace/keyspace.ts',
    from: 'for (const database of this.databases) database.flush();',
    to: '',
    profile: 'bodies',
  },
  {
    name: 'member-serves-with-missing-values',
    file: 'store/member/server-port.ts',
    from: 'return refusalFor(this.conditions & REFUSES_DATA);',
    to: "return refusalFor(this.conditions & REFUSES_DATA & ~CONDITION['values-dropped']);",
    profile: 'bodies',
  },
  {
    name: 'missing-values-are-not-fetched',
    file: 'store/replica/value-maintenance.ts',
    from: 'othersCanLead()',
    to: 'false',
    profile: 'bodies',
  },
];
