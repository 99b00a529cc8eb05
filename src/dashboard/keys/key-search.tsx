// Searches keys by pattern, type and database.

import { isInternalKey } from '../../base/protocol/internal-names.js';
import type { KeySearchPage } from '../../base/reports/inspection.js';
import { Command } from '../components/advice.js';
import { Card, Empty } from '../components/card.js';
import {
  Button,
  type Choices,
  SearchForm,
  SearchInput,
  SearchSelect,
} from '../components/controls.js';
import { InternalSwitch, useInternal } from '../components/internal-switch.js';
import { Pager, usePages } from '../components/pager.js';
import { LoadedReport, REPORT_TIMEOUT_MS } from '../components/report.js';
import { api } from '../connection.js';
import { useUrl } from '../shell/navigation.js';
import { usePoll } from '../shell/polling.js';
import { parseUrl, type UrlParams, withQuery } from '../shell/url.js';
import { KeyTable, TYPE_NAMES } from './key-table.js';

const PAGE_SIZE = 50;
const REQUESTS_PER_PAGE_MAX = 8;
const TYPES: Choices = [['', 'All types'], ...Object.entries(TYPE_NAMES)];
const DATABASES: Choices = Array.from({ length: 16 }, (_, db) => [String(db), `Database ${db}`]);

/** One request scans only part of a large store, so a page may take several. */
async function loadPage(query: UrlParams, start: string | undefined): Promise<KeySearchPage> {
  let page: KeySearchPage = { keys: [], cursor: start ?? '', missing: [] };
  for (let requests = 0; requests < REQUESTS_PER_PAGE_MAX; requests++) {
    const limit = String(PAGE_SIZE - page.keys.length);
    const path = withQuery('v1/keys', { ...query, limit, cursor: page.cursor! });
    const { keys, cursor, missing } = await api.get<KeySearchPage>(path, REPORT_TIMEOUT_MS);
    page = { keys: [...page.keys, ...keys], cursor, missing: [...page.missing, ...missing] };
    const isHidden = document.hidden || parseUrl(location).view !== 'keys';
    if (cursor === null || page.keys.length === PAGE_SIZE || isHidden) break;
  }
  return page;
}

export function KeySearch() {
  const { pattern, type, db } = useUrl().params;
  const internal = useInternal();
  const asksForInternal = isInternalKey(pattern ?? '');
  const query = { pattern, type, db, internal: asksForInternal ? 'show' : internal };
  const scope = JSON.stringify(query);
  const pages = usePages(scope);
  const start = pages.cursors.at(-1);
  const found = usePoll(`${scope} ${start}`, () => loadPage(query, start), { everyMs: 0, scope });
  const isFiltered = Boolean(pattern || type || start);
  const tools = (
    <>
      {!asksForInternal && <InternalSwitch what="keys" />}
      <Button onClick={found.reload}>Refresh</Button>
    </>
  );
  return (
    <Card title="Keys" tools={tools}>
      <SearchForm>
        <SearchInput name="pattern" label="Pattern or key, such as user:*" />
        <SearchSelect name="type" label="Type" choices={TYPES} />
        <SearchSelect name="db" label="Database" choices={DATABASES} />
      </SearchForm>
      <LoadedReport from={found}>
        {({ keys, cursor }) => (
          <>
            <KeyTable
              keys={keys}
              empty={<NoKeys isFiltered={isFiltered} hasMore={cursor !== null} />}
            />
            <Pager pages={pages} next={cursor} />
          </>
        )}
      </LoadedReport>
    </Card>
  );
}

export function NoKeys({ isFiltered, hasMore }: { isFiltered: boolean; hasMore?: boolean }) {
  if (hasMore) {
    return (
      <Empty icon="keys" title="No matches yet">
        Select Next to continue the search.
      </Empty>
    );
  }
  if (isFiltered) {
    return (
      <Empty icon="keys" title="No matching keys">
        A pattern must match the whole key. Use <code>*</code> for any text, and <code>\[</code> for
        a bracket.
      </Empty>
    );
  }
  return (
    <Empty icon="keys" title="No keys yet">
      Keys that you may read appear here. Create one with{' '}
      <Command text="helios-cli set greeting hello" />.
    </Empty>
  );
}
