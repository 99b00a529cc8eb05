// A list that the mail nodes share, with its search, its pages and a button that adds an item.

import type { ComponentChildren } from 'preact';
import type { ListPage } from '../../mail/list-types.js';
import { Card, Empty, Loaded } from '../components/card.js';
import { SearchForm, SearchInput } from '../components/controls.js';
import { Pager, usePages } from '../components/pager.js';
import { Table, type TableColumn } from '../components/table.js';
import { Time } from '../components/values.js';
import { count } from '../format.js';
import { useUrl } from '../shell/navigation.js';
import { useApi } from '../shell/polling.js';
import { withQuery } from '../shell/url.js';

interface ListProps<Item> {
  readonly title: string;
  readonly path: string;
  readonly searchLabel: string;
  readonly columns: readonly TableColumn<Item>[];
  readonly keyOf: (item: Item) => string;
  readonly buttons?: ((item: Item) => ComponentChildren) | false;
  /** The button that adds an item. */
  readonly add: ComponentChildren;
  readonly hasLoginFilter?: boolean;
  /** Shown while the list is empty. */
  readonly children: ComponentChildren;
}

const POLLING = { everyMs: 10_000, timeoutMs: 10_000 };

export function SharedList<Item>(props: ListProps<Item>) {
  const { title, path, searchLabel, columns, keyOf, buttons = false, add, children } = props;
  const { params } = useUrl();
  const find = params.find?.trim();
  const login = props.hasLoginFilter ? params.login?.trim() : undefined;
  const pages = usePages(withQuery(path, { find, login }));
  const list = useApi<ListPage<Item>>(
    withQuery(path, { find, login, cursor: pages.cursors.at(-1) }),
    POLLING,
  );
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
    <Empty title="Nothing matches." />
  ) : (
    <Empty icon="mail" title={`No ${title.toLowerCase()} yet`}>
      {children}
    </Empty>
  );
  return (
    <Card title={title} tools={tools}>
      <Loaded from={list}>
        {({ total, items, next }) => (
          <>
            {total > 0 && <p class="quiet">{count(total)} in total</p>}
            <Table columns={columns} items={items} keyOf={keyOf} buttons={buttons} empty={empty} />
            <Pager pages={pages} next={next} />
          </>
        )}
      </Loaded>
    </Card>
  );
}

export function timeOr(otherwise: string, ms: number | null) {
  return ms === null ? otherwise : <Time ms={ms} />;
}
