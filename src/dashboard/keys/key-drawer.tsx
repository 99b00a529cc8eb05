// The details of the key that the URL names: its size, TTL and value, and the actions on it.

import { useState } from 'preact/hooks';
import type { ValuePage, ValueText } from '../../base/reports/inspection.js';
import { ACTIONS } from '../actions.js';
import { asShown, type Precondition } from '../as-shown.js';
import { Empty, Loaded } from '../components/card.js';
import { Button } from '../components/controls.js';
import { confirmAction, Drawer, optionalNumber } from '../components/dialog.js';
import { Pager, usePages } from '../components/pager.js';
import { REPORT_TIMEOUT_MS } from '../components/report.js';
import { Table, type TableColumn } from '../components/table.js';
import { Badge, Facts, TextBlock, Time } from '../components/values.js';
import { api, hasStatus } from '../connection.js';
import { bytes, count } from '../format.js';
import { setParams, useUrl } from '../shell/navigation.js';
import { SLOW_INTERVAL_MS, useApi } from '../shell/polling.js';
import { keyLabel, TYPE_NAMES, ttlText } from './key-table.js';

const TITLE_CHARS_MAX = 80;

interface OpenElement {
  readonly id: string;
  readonly title: string;
}

function close(): void {
  setParams({ key: '' });
}

export function KeyDrawer() {
  const [, db, name = ''] = /^(\d+)\/(.*)$/s.exec(useUrl().params.key ?? '') ?? [];
  if (db === undefined) return null;
  const path = `v1/keys/value?${new URLSearchParams({ db, key: name })}`;
  return (
    <Drawer title={keyLabel(Number(db), name)} onClose={close}>
      <KeyDetails key={path} path={path} />
    </Drawer>
  );
}

function KeyDetails({ path }: { path: string }) {
  const [opened, setOpened] = useState<OpenElement>();
  const pages = usePages(path);
  const value = useApi<ValuePage>(`${path}&cursor=${pages.cursors.at(-1) ?? 0}`, {
    everyMs: SLOW_INTERVAL_MS,
    timeoutMs: REPORT_TIMEOUT_MS,
    scope: path,
  });
  // A busy key changes its value and its expiry all the time, and must remain deletable.
  const isSame = asShown(value, ({ type, ttl_ms }) => [type, ttl_ms === null]);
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
          {opened && (
            <ElementDrawer path={path} element={opened} onClose={() => setOpened(undefined)} />
          )}
          <Facts
            rows={[
              ['Type', TYPE_NAMES[page.type]],
              ['Length', count(page.length)],
              ['Memory', bytes(page.bytes)],
              ['TTL', ttlText(page)],
              ['Expires', expiryOf(page.expires_at)],
            ]}
          />
          {page.read_only && (
            <p class="quiet">
              Keys of queues, change feeds and cluster coordination are read-only here.
            </p>
          )}
          <div class="toolbar">
            {page.may_expire && <Button onClick={() => expireKey(page, isSame)}>Set TTL</Button>}
            {page.may_delete && <Button onClick={() => deleteKey(page, isSame)}>Delete</Button>}
          </div>
          <Pager pages={pages} next={page.cursor} />
          <ValueRows page={page} onOpen={setOpened} />
        </>
      )}
    </Loaded>
  );
}

function expiryOf(at: number | null | undefined) {
  // A TTL can end after the last date that JavaScript knows.
  return at && new Date(at).toJSON() ? <Time ms={at} /> : undefined;
}

function ValueRows({ page, onOpen }: { page: ValuePage; onOpen: (element: OpenElement) => void }) {
  const { type, columns, rows } = page;
  if (type === 'string') return <TextPage page={page} />;
  const byPosition = columns.map(
    (name, at): TableColumn<number> => ({
      name,
      kind: 'code',
      cell: (row) => {
        const before = rows[row]!.slice(0, at).map(({ text }) => text.slice(0, TITLE_CHARS_MAX));
        const title = at === 0 ? name : `${name} (${before.join(' ')})`;
        return <ValueCell value={rows[row]![at]!} onOpen={(id) => onOpen({ id, title })} />;
      },
    }),
  );
  if (rows.some(([field]) => field?.expires_at)) {
    const cell = (row: number) => expiryOf(rows[row]![0]!.expires_at) ?? '–';
    byPosition.push({ name: 'Expires', kind: 'short', cell });
  }
  return <Table columns={byPosition} items={[...rows.keys()]} keyOf={String} />;
}

function ValueCell({ value, onOpen }: { value: ValueText; onOpen: (element: string) => void }) {
  const { text, binary, omitted_bytes, element } = value;
  return (
    <>
      <div class="verbatim">{text}</div>
      {binary && <Badge>binary</Badge>}{' '}
      {element && <Button onClick={() => onOpen(element)}>Show {bytes(omitted_bytes)} more</Button>}
    </>
  );
}

function TextPage({ page }: { page: ValuePage }) {
  const { text, binary } = page.rows[0]![0]!;
  return <TextBlock title={binary ? 'Binary value, escaped' : 'Value'} text={text} />;
}

/** Pages through one long element of a collection. */
function ElementDrawer(props: { path: string; element: OpenElement; onClose: () => void }) {
  const path = `${props.path}&element=${props.element.id}`;
  const pages = usePages(path);
  const value = useApi<ValuePage>(`${path}&cursor=${pages.cursors.at(-1) ?? 0}`, {
    everyMs: 0,
    timeoutMs: REPORT_TIMEOUT_MS,
    scope: path,
  });
  return (
    <Drawer title={props.element.title} onClose={props.onClose}>
      <Loaded from={value}>
        {(page) => (
          <>
            <Pager pages={pages} next={page.cursor} />
            <TextPage key={page.cursor} page={page} />
          </>
        )}
      </Loaded>
    </Drawer>
  );
}

async function deleteKey({ db, key }: ValuePage, requires: Precondition): Promise<void> {
  const isDeleted = await confirmAction({
    title: 'Delete this key?',
    text: `${keyLabel(db, key)} will be deleted permanently.`,
    verb: 'Delete',
    isDestructive: true,
    requires,
    run: () => api.change(ACTIONS.deleteKey, { db, key }),
    done: 'The key was deleted.',
  });
  if (isDeleted) close();
}

function expireKey({ db, key, ttl_ms }: ValuePage, requires: Precondition): Promise<boolean> {
  const value = ttl_ms === null ? '' : String(Math.ceil(ttl_ms / 1000));
  return confirmAction({
    title: 'Set the TTL',
    text: `${keyLabel(db, key)} will be deleted after this time. An empty field removes the TTL.`,
    verb: 'Set TTL',
    fields: [{ name: 'ttl', label: 'Seconds', value }],
    requires,
    run: (values) =>
      api.change(ACTIONS.expireKey, { db, key, ttl: optionalNumber(values, 'ttl') ?? null }),
    done: 'The TTL was changed.',
  });
}
