// INFO for scripts. It has only deterministic fields, because a script may write the result.

import type { Keyspace } from '../../keyspace/keyspace.js';
import { REDIS_VERSION } from '../monitoring/instruments.js';
import { formatSections, humanBytes, type InfoField, type SectionTitle } from './format.js';

interface SharedSection extends SectionTitle {
  readonly fields: (keyspace: Keyspace) => readonly InfoField[];
}

const SECTIONS: readonly SharedSection[] = [
  {
    name: 'server',
    title: 'Server',
    in: 'default',
    fields: () => [['redis_version', REDIS_VERSION]],
  },
  {
    name: 'memory',
    title: 'Memory',
    in: 'default',
    fields: ({ bytes }) => [
      ['used_memory', bytes],
      ['used_memory_human', humanBytes(bytes)],
    ],
  },
  {
    name: 'replication',
    title: 'Replication',
    in: 'default',
    fields: () => [['role', 'master']],
  },
  {
    name: 'keyspace',
    title: 'Keyspace',
    in: 'default',
    fields: ({ databases }) =>
      databases
        .filter(({ size }) => size > 0)
        .map(({ index, size, volatileSize }) => [
          `db${index}`,
          `keys=${size},expires=${volatileSize},avg_ttl=0`,
        ]),
  },
];

export function sharedInfo(keyspace: Keyspace, asked: readonly string[]): string {
  return formatSections(SECTIONS, asked, ({ fields }) => fields(keyspace));
}
