// A chart of delivered, deferred and bounced mail.

import type { HistoryCounts } from '../../mail/history/history-types.js';
import { Card, Loaded } from '../components/card.js';
import { Chart } from '../components/chart.js';
import { type Choices, Tabs } from '../components/controls.js';
import { count, duration, rate, sum } from '../format.js';
import { setParams, useUrl } from '../shell/navigation.js';
import { useApi } from '../shell/polling.js';

const PATH = 'v1/mail/activity';
const POLLING = { everyMs: 10_000, timeoutMs: 10_000, scope: PATH };
const PERIODS: Choices = [
  ['1', 'Hour'],
  ['24', 'Day'],
  ['168', 'Week'],
];

export function DeliveryChart() {
  const { hours = '24' } = useUrl().params;
  const counts = useApi<HistoryCounts>(`${PATH}?hours=${Number(hours)}`, POLLING);
  const tabs = (
    <Tabs choices={PERIODS} value={hours} onChange={(next) => setParams({ hours: next })} />
  );
  return (
    <Card title="Deliveries" tools={tabs}>
      <Loaded from={counts}>{(data) => <Deliveries counts={data} />}</Loaded>
    </Card>
  );
}

function Deliveries({ counts: { buckets, stepMs } }: { counts: HistoryCounts }) {
  const lines = [
    { label: 'Delivered', color: '--line-4', values: buckets.map(({ delivered }) => delivered) },
    { label: 'Deferred', color: '--line-2', values: buckets.map(({ deferred }) => deferred) },
    // The sender of an expired message gets a bounce too.
    {
      label: 'Bounced',
      color: '--bad',
      values: buckets.map(({ bounced, expired }) => bounced + expired),
    },
  ];
  const totals = lines.map(({ label, values }) => `${count(sum(values))} ${label.toLowerCase()}`);
  return (
    <>
      <p class="quiet">
        {totals.join(', ')}. The chart counts recipients per {duration(stepMs / 1000)}.
      </p>
      <Chart times={buckets.map(({ at }) => at / 1000)} lines={lines} format={rate} />
    </>
  );
}
