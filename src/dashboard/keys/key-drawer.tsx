// The details of the key that the URL names: its size, TTL and value, and the actions on it.

import type { ValuePage, ValueText } from '../../base/inspection.js';
import { Empty, Loaded } from '../components/card.js';
import { Button } from '../components/controls.js';
import { confirmAction, Drawer } from '../components/dialog.js';
import { Pager, usePages } from '../components/pager.js';
import { REPORT_TIMEOUT_MS } from '../components/report.js';
import { Table, type TableColumn } from '../components/table.js';
import { Badge, Facts, TextBlock } from '../components/values.js';
import { api, hasStatus } from '../connection.js';
import { bytes, count } from '../format.js';
import { setParams, useUrl } from '../shell/navigation.js';
import { useApi } from '../shell/polling.js';
import { keyLabel, TYPE_NAMES, ttlText } from './key-table.js';

const REFRESH_MS = 5000;

function close(): void {
  setParams({ key: '' });
}

export function KeyDrawer() {
  const [, db, name = ''] = /^(\d+)\/(.*)$/s.exec(useUrl().params.key ?? '') ?? [];
  if (db === undefined) return null;
  return (
    <Drawer title={keyLabel(Number(db), name)} onClose={close}>
      <KeyDetails path={`v1/keys/value?${new URLSearchParams({ db, key: name })}`} />
    </Drawer>
  );
}

function KeyDetails({ path }: { path: string }) {
  const pages = usePages(path);
  const value = useApi<ValuePage>(`${path}&cursor=${pages.cursors.at(-1) ?? 0}`, {
    everyMs: REFRESH_MS,
    timeoutMs: REPORT_TIMEOUT_MS,
    scope: path,
  });
  if (hasStatus(value.error, 404)) {
    return (
      <Empty icon="keys" title="No such key">
        The key does not exist, or you may not read it.
      </Empty>
    );
  }
  return (
    <Loaded from={value}>
      {(page) => (
        <>
          <Facts
            rows={[
              ['Type', TYPE_NAMES[page.type]],
              ['Length', count(page.length)],
              ['Memory', bytes(page.bytes)],
              ['TTL', ttlText(page)],
            ]}
          />
          {page.read_only && (
            <p class="quiet">
              Keys of queues, change feeds and cluster coordination are read-only here.
            </p>
          )}
          <div class="toolbar">
            {page.may_expire && <Button onClick={() => expireKey(page)}>Set TTL</Button>}
            {page.may_delete && <Button onClick={() => deleteKey(page)}>Delete</Button>}
          </div>
          <Pager pages={pages} next={page.cursor} />
          <ValueRows page={page} />
        </>
      )}
    </Loaded>
  );
}

function ValueRows({ page: { type, columns, rows } }: { page: ValuePage }) {
  if (type === 'string') {
    const { text, binary } = rows[0]![0]!;
    return <TextBlock title={binary ? 'Binary value, escaped' : 'Value'} text={text} />;
  }
  const byPosition = columns.map(
    (name, at): TableColumn<number> => ({
      name,
      kind: 'code',
      cell: (row) => <ValueCell value={rows[row]![at]!} />,
    }),
  );
  return <Table columns={byPosition} items={[...rows.keys()]} keyOf={String} />;
}

function ValueCell({ value: { text, binary, omitted_bytes } }: { value: ValueText }) {
  return (
    <>
      {text} {binary && <Badge>binary</Badge>}{' '}
      {omitted_bytes > 0 && <Badge>{bytes(omitted_bytes)} more</Badge>}
    </>
  );
}

async function deleteKey({ db, key }: ValuePage): Promise<void> {
  const isDeleted = await confirmAction({
    title: 'Delete this key?',
    text: `${keyLabel(db, key)} will be deleted permanently.`,
    verb: 'Delete',
    isDestructive: true,
    run: () => api.change('deleteKey', { db, key }),
    done: 'The key was deleted.',
  });
  if (isDeleted) close();
}

function expireKey({ db, key, ttl_ms }: ValuePage): Promise<boolean> {
  const value = ttl_ms === null ? '' : String(Math.ceil(ttl_ms / 1000));
  return confirmAction({
    title: 'Set the TTL',
    text: `${keyLabel(db, key)} will be deleted after this time. An empty field removes the TTL.`,
    verb: 'Set TTL',
    fields: [{ name: 'ttl', label: 'Seconds', value }],
    async run({ ttl = '' }) {
      if (!/^(?:[1-9]\d{0,11})?$/.test(ttl)) throw new Error('Enter a positive whole number.');
      await api.change('expireKey', { db, key, ttl: ttl === '' ? null : Number(ttl) });
    },
    done: 'The TTL was changed.',
  });
}
