// The busiest users, scripts and keys. Sampling costs CPU time, so the view does not poll.

import { useState } from 'preact/hooks';
import type { CommandLoad, CpuReport } from '../../base/reports/inspection.js';
import { Card, Empty } from '../components/card.js';
import { Button } from '../components/controls.js';
import { LoadedReport, REPORT_TIMEOUT_MS } from '../components/report.js';
import { Table, type TableColumn } from '../components/table.js';
import { api } from '../connection.js';
import { rate } from '../format.js';
import { keyLabel, keyLink } from '../keys/key-table.js';
import { usePoll } from '../shell/polling.js';

const SAMPLE_SECONDS = 2;

const loadColumns: readonly TableColumn<CommandLoad>[] = [
  {
    name: 'CPU',
    kind: 'number',
    cell: ({ micros }) => `${(micros / SAMPLE_SECONDS / 1e4).toFixed(1)}%`,
  },
  { name: 'Calls/s', kind: 'number', cell: ({ calls }) => rate(calls / SAMPLE_SECONDS) },
];

const userColumns: readonly TableColumn<CommandLoad>[] = [
  { name: 'User', cell: ({ name }) => name },
  ...loadColumns,
];

const scriptColumns: readonly TableColumn<CpuReport['scripts'][number]>[] = [
  {
    name: 'Script or function',
    kind: 'code',
    cell: ({ name, source }) => (
      <>
        {name}
        <p class="quiet">{source}</p>
      </>
    ),
  },
  ...loadColumns,
];

const keyColumns: readonly TableColumn<CpuReport['keys'][number]>[] = [
  { name: 'Key', kind: 'code', cell: ({ db, name }) => keyLabel(db, name) },
  ...loadColumns,
];

function takeSample(): Promise<CpuReport> {
  return api.get(`v1/activity/cpu?duration_ms=${SAMPLE_SECONDS * 1000}`, REPORT_TIMEOUT_MS);
}

export function CpuSample() {
  const [round, setRound] = useState(0);
  const sample = usePoll(`sample ${round}`, takeSample, { everyMs: 0 });
  const { scripts = [], keys = [] } = sample.data ?? {};
  const sampleAgain = (): void => {
    if (sample.data ?? sample.error) setRound(round + 1);
  };
  const empty = (
    <Empty icon="activity" title="No commands ran">
      Sample again while your application is running.
    </Empty>
  );
  return (
    <>
      <Card title="Busiest users" tools={<Button onClick={sampleAgain}>Sample again</Button>}>
        <p class="quiet">
          The run time of commands on all nodes, sampled for {SAMPLE_SECONDS} seconds. 100% is one
          core.
        </p>
        <LoadedReport from={sample}>
          {({ users }) => (
            <Table columns={userColumns} items={users} keyOf={({ name }) => name} empty={empty} />
          )}
        </LoadedReport>
      </Card>
      <div class="columns">
        {scripts.length > 0 && (
          <Card title="Busiest scripts">
            <Table columns={scriptColumns} items={scripts} keyOf={({ name }) => name} />
          </Card>
        )}
        {keys.length > 0 && (
          <Card title="Hot keys">
            <Table
              columns={keyColumns}
              items={keys}
              keyOf={({ db, name }) => `${db}/${name}`}
              link={({ db, name }) => keyLink(db, name)}
            />
          </Card>
        )}
      </div>
    </>
  );
}
