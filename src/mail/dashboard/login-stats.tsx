// What each login has sent and what became of it, in total or by day.

import { Card, Empty, Loaded } from '../../dashboard/components/card.js';
import { SearchForm, SearchInput } from '../../dashboard/components/controls.js';
import { Table, type TableColumn } from '../../dashboard/components/table.js';
import { count } from '../../dashboard/format.js';
import { linkWith, useUrl } from '../../dashboard/shell/navigation.js';
import { useApi } from '../../dashboard/shell/polling.js';
import { withQuery } from '../../dashboard/shell/url.js';
import type { LoginCounts, LoginStatsPage } from '../queue/mail-entry.js';

const LOGINS_SHOWN = 50;
const POLLING = { everyMs: 30_000, timeoutMs: 10_000 };

const countColumns: readonly TableColumn<LoginCounts>[] = [
  { name: 'Sent', kind: 'number', cell: ({ sent }) => count(sent) },
  { name: 'Delivered', kind: 'number', cell: ({ delivered }) => count(delivered) },
  { name: 'Deferred', kind: 'number', cell: ({ deferred }) => count(deferred) },
  { name: 'Bounced', kind: 'number', cell: ({ bounced }) => count(bounced) },
  { name: 'Complained', kind: 'number', cell: ({ complained }) => count(complained) },
  { name: 'Blocked', kind: 'number', cell: ({ blocked }) => count(blocked) },
  { name: 'Expired', kind: 'number', cell: ({ expired }) => count(expired) },
];

const noMail = <Empty icon="mail" title="No mail in the last 30 days" />;

function Totals({ logins, total }: LoginStatsPage) {
  return (
    <>
      <Table
        columns={[{ name: 'Login', cell: ({ login }) => login }, ...countColumns]}
        items={logins}
        keyOf={({ login }) => login}
        link={({ login }) => linkWith({ login })}
        empty={noMail}
      />
      {total > logins.length && (
        <p class="quiet">
          These are the busiest {logins.length} of {count(total)} logins.
        </p>
      )}
    </>
  );
}

function Days({ logins: [stats] }: LoginStatsPage) {
  return (
    <Table
      columns={[{ name: 'Day (UTC)', kind: 'short', cell: ({ date }) => date }, ...countColumns]}
      items={stats?.days ?? []}
      keyOf={({ date }) => date}
      empty={noMail}
    />
  );
}

export function LoginStatsCard() {
  const { login } = useUrl().params;
  const path = withQuery('v1/mail/login-stats', { login, limit: String(LOGINS_SHOWN) });
  const page = useApi<LoginStatsPage>(path, POLLING);
  const search = (
    <SearchForm>
      <SearchInput name="login" label="Login" />
    </SearchForm>
  );
  return (
    <Card id="login-stats" title="Recipients in the last 30 days" tools={search}>
      <Loaded from={page}>{(data) => (login ? <Days {...data} /> : <Totals {...data} />)}</Loaded>
    </Card>
  );
}
