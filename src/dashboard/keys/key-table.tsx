// A table of keys. Each key links to its details.

import type { ComponentChildren } from 'preact';
import type { KeySummary, KeyType } from '../../base/reports/inspection.js';
import { Table, type TableColumn } from '../components/table.js';
import { Badge } from '../components/values.js';
import { bytes, count, duration } from '../format.js';
import { linkWith } from '../shell/navigation.js';

export const TYPE_NAMES: Readonly<Record<KeyType, string>> = {
  string: 'String',
  hash: 'Hash',
  list: 'List',
  set: 'Set',
  zset: 'Sorted set',
  stream: 'Stream',
};

export function keyLabel(db: number, name: string): string {
  return `${name || '(empty name)'}${db === 0 ? '' : ` (database ${db})`}`;
}

/** Opens the KeyDrawer of the current view. */
export function keyLink(db: number, key: string): string {
  return linkWith({ key: `${db}/${key}` });
}

export function ttlText({ ttl_ms }: KeySummary): string {
  return ttl_ms === null ? 'None' : duration(Math.ceil(ttl_ms / 1000));
}

const columns: readonly TableColumn<KeySummary>[] = [
  {
    name: 'Key',
    kind: 'code',
    cell: ({ db, key }) => <span class="verbatim">{keyLabel(db, key)}</span>,
  },
  {
    name: 'Type',
    kind: 'short',
    cell: ({ type, read_only }) => (
      <>
        {TYPE_NAMES[type]} {read_only && <Badge>read-only</Badge>}
      </>
    ),
  },
  { name: 'Length', kind: 'number', cell: ({ length }) => count(length) },
  { name: 'Memory', kind: 'number', cell: (key) => bytes(key.bytes) },
  { name: 'TTL', kind: 'number', cell: ttlText },
];

export function KeyTable({
  keys,
  empty,
}: {
  keys: readonly KeySummary[];
  empty?: ComponentChildren;
}) {
  const link = ({ db, key }: KeySummary): string => keyLink(db, key);
  return (
    <Table
      columns={columns}
      items={keys}
      keyOf={({ db, key }) => `${db}/${key}`}
      link={link}
      empty={empty}
    />
  );
}
