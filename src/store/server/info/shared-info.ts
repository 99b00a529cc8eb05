// INFO for scripts. It has only deterministic fields, because a script may write the result.

import type { Keyspace } from '../../keyspace/keyspace.js';
import { REDIS_VERSION } from '../monitoring/instruments.js';
import { formatSection, humanBytes, type InfoField, selectSections } from './format.js';

const SECTIONS: Readonly<Record<string, (keyspace: Keyspace) => readonly InfoField[]>> = {
  Server: () => [['redis_version', REDIS_VERSION]],
  Memory: ({ bytes }) => [
    ['used_memory', bytes],
    ['used_memory_human', humanBytes(bytes)],
  ],
  Replication: () => [['role', 'master']],
  Keyspace: ({ databases }) =>
    databases
      .filter(({ size }) => size > 0)
      .map(({ index, size, volatileSize }) => [
        `db${index}`,
        `keys=${size},expires=${volatileSize},avg_ttl=0`,
      ]),
};

export function sharedInfo(keyspace: Keyspace, asked: readonly string[]): string {
  return selectSections(SECTIONS, asked)
    .map(([title, read]) => formatSection(title, read(keyspace)))
    .join('\r\n');
}
