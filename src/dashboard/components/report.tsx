// Cluster-wide reports, which may lack some nodes or shards.

import type { ComponentChildren } from 'preact';
import type { PartialReport } from '../../base/reports/inspection.js';
import type { Polled } from '../shell/polling.js';
import { Loaded } from './card.js';

/** A report waits for slow nodes, so it needs more time than other requests. */
export const REPORT_TIMEOUT_MS = 40_000;

interface LoadedReportProps<Report> {
  readonly from: Polled<Report>;
  readonly children: (report: Report) => ComponentChildren;
}

export function LoadedReport<Report extends PartialReport>({
  from,
  children,
}: LoadedReportProps<Report>) {
  return (
    <Loaded from={from}>
      {(report) => (
        <>
          {report.missing.length > 0 && (
            <p class="problem" role="status">
              Incomplete: {report.missing.join('; ')}.
            </p>
          )}
          {children(report)}
        </>
      )}
    </Loaded>
  );
}
