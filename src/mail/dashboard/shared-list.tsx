// A list that the mail nodes share, with its search, its pages and a button that adds an item.

import type { ComponentChildren } from 'preact';
import { asShown, type Precondition } from '../../dashboard/as-shown.js';
import { Card, Empty, Loaded } from '../../dashboard/components/card.js';
import { SearchForm, SearchInput } from '../../dashboard/components/controls.js';
import { Pager, usePages } from '../../dashboard/components/pager.js';
import { Table, type TableColumn } from '../../dashboard/components/table.js';
import { Time } from '../../dashboard/components/values.js';
import { count, shortList } from '../../dashboard/format.js';
import { useUrl } from '../../dashboard/shell/navigation.js';
import { useApi } from '../../dashboard/shell/polling.js';
import { withQuery } from '../../dashboard/shell/url.js';
import type { MailNode } from '../base/node-types.js';
import type { ListPage } from '../list-types.js';
import { SettingAdvice } from './setting-advice.js';

/** `pick` selects what must not have changed in a row when its action runs. */
export type Unchanged<Item> = (pick: (item: Item) => unknown) => Precondition;

interface ListProps<Item> {
  readonly title: string;
  readonly path: string;
  /** The setting without which a mail node ignores the list. */
  readonly setting: keyof typeof HAS_SETTING;
  readonly searchLabel: string;
  /** Shown if a search finds nothing. */
  readonly searchHint?: string;
  readonly columns: readonly TableColumn<Item>[];
  readonly keyOf: (item: Item) => string;
  readonly buttons: ((item: Item, unchanged: Unchanged<Item>) => ComponentChildren) | false;
  /** The button that adds an item. */
  readonly add: ComponentChildren;
  readonly hasLoginFilter?: boolean;
  /** Shown while the list is empty. */
  readonly children: ComponentChildren;
}

const POLLING = { everyMs: 10_000, timeoutMs: 10_000 };
const NODES_SHOWN = 5;

const HAS_SETTING = {
  'lists.secret': ({ lists }: MailNode) => Boolean(lists?.secrets.length),
  'suppressions.enabled': ({ lists }: MailNode) => Boolean(lists?.suppressions),
};
const ADVICE = {
  'lists.secret': 'To use it, set lists.secret there and send SIGHUP.',
  'suppressions.enabled': <SettingAdvice yaml="suppressions: { enabled: true }" />,
};

export function SharedList<Item>(props: ListProps<Item>) {
  const { title, path, searchLabel, columns, keyOf, buttons, add, children } = props;
  const { params } = useUrl();
  const { find } = params;
  const filter = { find, applies_to: props.hasLoginFilter ? params.login : undefined };
  const pages = usePages(withQuery(path, filter));
  const list = useApi<ListPage<Item>>(
    withQuery(path, { ...filter, cursor: pages.cursors.at(-1) }),
    POLLING,
  );
  const rowAsShown =
    (row: Item): Unchanged<Item> =>
    (pick) =>
      asShown(list, ({ items }) => items.filter((each) => keyOf(each) === keyOf(row)).map(pick));
  const actions = buttons && ((row: Item) => buttons(row, rowAsShown(row)));
  const tools = (
    <>
      <SearchForm>
        <SearchInput name="find" label={searchLabel} />
        {props.hasLoginFilter && <SearchInput name="login" label="Login, :none or :everybody" />}
      </SearchForm>
      {add}
    </>
  );
  const empty = list.data?.total ? (
    <Empty title="Nothing matches.">{find && props.searchHint}</Empty>
  ) : (
    <Empty icon="mail" title={`No ${title.toLowerCase()} yet`}>
      {children}
    </Empty>
  );
  return (
    <Card title={title} tools={tools}>
      <IgnoringNodes setting={props.setting} />
      <Loaded from={list}>
        {({ total, items, next }) => (
          <>
            {total > 0 && (
              <p class="quiet">
                {count(items.length)} of {count(total)} shown
              </p>
            )}
            <Table columns={columns} items={items} keyOf={keyOf} buttons={actions} empty={empty} />
            <Pager pages={pages} next={next} />
          </>
        )}
      </Loaded>
    </Card>
  );
}

function IgnoringNodes({ setting }: { setting: keyof typeof HAS_SETTING }) {
  const nodes = useApi<{ nodes: readonly MailNode[] }>('v1/mail/nodes', POLLING).data?.nodes ?? [];
  const running = nodes.filter((node) => node.silent_since === undefined);
  const ids = running.filter((node) => !HAS_SETTING[setting](node)).map((node) => node.node_id);
  if (ids.length === 0) return null;
  const who = ids.length === running.length ? 'all mail nodes' : shortList(ids, NODES_SHOWN);
  return (
    <p class="problem" role="status">
      This list is ignored by {who}. {ADVICE[setting]}
    </p>
  );
}

export function timeOr(otherwise: string, ms: number | null) {
  return ms === null ? otherwise : <Time ms={ms} />;
}
