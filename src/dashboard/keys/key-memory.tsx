// Memory by key prefix, one level at a time, and the largest keys.

import type { KeyMemoryReport, PrefixUsage } from '../../base/reports/inspection.js';
import { Card } from '../components/card.js';
import { Button } from '../components/controls.js';
import { LoadedReport, REPORT_TIMEOUT_MS } from '../components/report.js';
import { Table, type TableColumn } from '../components/table.js';
import { Meter } from '../components/values.js';
import { bytes, count, pluralize, sum } from '../format.js';
import { useUrl } from '../shell/navigation.js';
import { useApi } from '../shell/polling.js';
import { linkTo, withQuery } from '../shell/url.js';
import { NoKeys } from './key-search.js';
import { KeyTable, keyLabel } from './key-table.js';

export function KeyMemory() {
  const { prefix, db } = useUrl().params;
  const memory = useApi<KeyMemoryReport>(withQuery('v1/keys/memory', { prefix, db }), {
    everyMs: 0,
    timeoutMs: REPORT_TIMEOUT_MS,
  });
  const largest = memory.data?.largest ?? [];
  // The store has already escaped the backslashes of a prefix, so escapeGlob() would double them.
  const pattern = `${prefix?.replace(/[*?[]/g, '\\$&')}*`;
  const tools = (
    <>
      {prefix && <a href={linkTo('keys', { pattern, db, internal: 'show' })}>Browse these keys</a>}
      <Button onClick={memory.reload}>Refresh</Button>
    </>
  );
  return (
    <>
      {prefix && (
        <a class="back" href={linkTo('keys/memory')}>
          All prefixes
        </a>
      )}
      <Card
        title={prefix ? `Memory of ${keyLabel(Number(db ?? 0), prefix)}` : 'Memory by prefix'}
        tools={tools}
      >
        <LoadedReport from={memory}>
          {(report) =>
            report.keys > 0 || report.estimated || prefix ? (
              <Prefixes report={report} />
            ) : (
              <NoKeys isFiltered={false} />
            )
          }
        </LoadedReport>
      </Card>
      {largest.length > 0 && (
        <Card title="Largest keys">
          <KeyTable keys={largest} />
        </Card>
      )}
    </>
  );
}

function prefixCell({ db, prefix }: PrefixUsage) {
  if (prefix === '') return 'Other keys: without a separator, or in smaller prefixes';
  return <a href={linkTo('keys/memory', { db: String(db), prefix })}>{keyLabel(db, prefix)}</a>;
}

function Prefixes({ report }: { report: KeyMemoryReport }) {
  const share = (row: PrefixUsage): number => row.bytes / report.bytes;
  const columns: readonly TableColumn<PrefixUsage>[] = [
    { name: 'Prefix', kind: 'code', cell: prefixCell },
    {
      name: 'Share',
      cell: (row) => (
        <>
          {(100 * share(row)).toFixed(1)}%
          <Meter share={share(row)} />
        </>
      ),
    },
    { name: 'Memory', kind: 'number', cell: (row) => bytes(row.bytes) },
    { name: 'Keys', kind: 'number', cell: ({ keys }) => count(keys) },
  ];
  const left = (of: 'keys' | 'bytes') => report[of] - sum(report.prefixes.map((row) => row[of]));
  const others = { db: 0, prefix: '', keys: left('keys'), bytes: left('bytes') };
  const rows = [...report.prefixes, others].filter((row) => row.keys > 0 && row.bytes > 0);
  rows.sort((a, b) => b.bytes - a.bytes);
  return (
    <>
      <p class="quiet">
        {bytes(report.bytes)} in {pluralize(report.keys, 'key')} that you may read
        {report.estimated && ', estimated from a sample'}.
      </p>
      <Table columns={columns} items={rows} keyOf={({ db, prefix }) => `${db} ${prefix}`} />
    </>
  );
}
