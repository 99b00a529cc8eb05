// Charts of delivered, deferred and bounced mail: of all logins, or of one.

import { Card, Loaded } from '../../dashboard/components/card.js';
import { Chart } from '../../dashboard/components/chart.js';
import { type Choices, Tabs } from '../../dashboard/components/controls.js';
import { count, duration, rate, sum } from '../../dashboard/format.js';
import { setParams, useUrl } from '../../dashboard/shell/navigation.js';
import { useApi } from '../../dashboard/shell/polling.js';
import { withQuery } from '../../dashboard/shell/url.js';
import type { HistoryBucket, HistoryCounts } from '../history/history-types.js';
import type { LoginStats, LoginStatsPage } from '../queue/mail-entry.js';

type DeliveryBucket = Pick<HistoryBucket, 'at' | 'delivered' | 'deferred' | 'bounced'>;

const PATH = 'v1/mail/activity';
const POLLING = { everyMs: 10_000, timeoutMs: 10_000 };
const DAYS = 30;
const DAY_MS = 86_400_000;
const PERIODS: Choices = [
  ['1', 'Hour'],
  ['24', 'Day'],
  ['168', 'Week'],
];

export function DeliveryChart() {
  const { hours = '24' } = useUrl().params;
  const counts = useApi<HistoryCounts>(`${PATH}?hours=${Number(hours)}`, {
    ...POLLING,
    scope: PATH,
  });
  const tabs = (
    <Tabs choices={PERIODS} value={hours} onChange={(next) => setParams({ hours: next })} />
  );
  return (
    <Card title="Deliveries of all mail" tools={tabs}>
      <Loaded from={counts}>
        {({ buckets, stepMs }) => (
          <Deliveries
            // The sender of an expired message gets a bounce too.
            buckets={buckets.map((each) => ({ ...each, bounced: each.bounced + each.expired }))}
            note={`The chart counts recipients per ${duration(stepMs / 1000)}.`}
          />
        )}
      </Loaded>
    </Card>
  );
}

/** The store counts a login's mail only by day. */
export function LoginDeliveryChart({ login }: { login: string }) {
  const stats = useApi<LoginStatsPage>(withQuery('v1/mail/login-stats', { login }), POLLING);
  return (
    <Card title={`Deliveries of the login ${login}`}>
      <Loaded from={stats}>
        {({ logins: [own] }) => (
          <Deliveries
            buckets={dailyBuckets(own?.days ?? [])}
            note={`The chart counts recipients of the last ${DAYS} days, by the day of sending (UTC).`}
          />
        )}
      </Loaded>
    </Card>
  );
}

/** Oldest first, including the days without mail. */
function dailyBuckets(days: LoginStats['days']): DeliveryBucket[] {
  const byTime = new Map(days.map((day) => [Date.parse(day.date), day]));
  const today = Math.max(Date.now() - (Date.now() % DAY_MS), ...byTime.keys());
  return Array.from({ length: DAYS }, (_, index) => {
    const at = today - (DAYS - 1 - index) * DAY_MS;
    return { at, delivered: 0, deferred: 0, bounced: 0, ...byTime.get(at) };
  });
}

function Deliveries({ buckets, note }: { buckets: readonly DeliveryBucket[]; note: string }) {
  const lines = [
    { label: 'Delivered', color: '--line-4', values: buckets.map(({ delivered }) => delivered) },
    { label: 'Deferred', color: '--line-2', values: buckets.map(({ deferred }) => deferred) },
    { label: 'Bounced', color: '--bad', values: buckets.map(({ bounced }) => bounced) },
  ];
  const totals = lines.map(({ label, values }) => `${count(sum(values))} ${label.toLowerCase()}`);
  return (
    <>
      <p class="quiet">
        {totals.join(', ')}. {note}
      </p>
      <Chart times={buckets.map(({ at }) => at / 1000)} lines={lines} format={rate} />
    </>
  );
}
