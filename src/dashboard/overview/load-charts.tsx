// Throughput and latency of the last hour: history from the nodes, extended with live samples.

import { useRef } from 'preact/hooks';
import type { ApiHistory, Overview, WriteStage } from '../../gateway/api-types.js';
import { Card } from '../components/card.js';
import { Chart } from '../components/chart.js';
import { REPORT_TIMEOUT_MS } from '../components/report.js';
import { api } from '../connection.js';
import { latency, list, rate, shortId, sum } from '../format.js';
import { usePoll } from '../shell/polling.js';

/** `time` is in Unix seconds, and the stages are median latencies on the leader in µs. */
type Sample = Record<'writes' | 'reads' | WriteStage, number | null> & { time: number };

const HISTORY_REFRESH_MS = 20_000;
const LIVE_SECONDS = 60;

const loadHistory = () => api.get<ApiHistory>('v1/history', REPORT_TIMEOUT_MS);

function liveSample({ time, members }: Overview): Sample {
  const stage = (name: WriteStage): number | null => {
    const measured = members.find((member) => member.is_leader)?.report?.latency_us[name];
    return measured?.count ? measured.p50 : null;
  };
  return {
    time: time / 1000,
    writes: sum(members.map(({ report }) => report?.writes_per_second ?? 0)),
    reads: sum(members.map(({ report }) => report?.reads_per_second ?? 0)),
    queue: stage('queue'),
    fsync: stage('fsync'),
    commit: stage('commit'),
    apply: stage('apply'),
  };
}

function pastSamples(history: ApiHistory): Sample[] {
  const samples = history.writes.map((writes, at, { length }) => ({
    time: history.until - (length - 1 - at) * history.step,
    writes,
    reads: history.reads[at] ?? null,
    queue: history.queue[at] ?? null,
    fsync: history.fsync[at] ?? null,
    commit: history.commit[at] ?? null,
    apply: history.apply[at] ?? null,
  }));
  // Skip the empty period before the cluster started.
  const first = samples.findIndex(({ writes }) => writes !== null);
  return first < 0 ? [] : samples.slice(first);
}

/** Subtracts the leader's fsync, which runs concurrently with replication. */
function replicationLatency({ commit, fsync }: Sample): number | null {
  return commit === null ? null : Math.max(0, commit - (fsync ?? 0));
}

export function LoadCharts({ overview }: { overview: Overview }) {
  // The history is loaded again whenever a member falls silent or returns.
  const silent = overview.members.filter(({ report }) => report === null).map(({ id }) => id);
  const options = { everyMs: HISTORY_REFRESH_MS, scope: 'history' };
  const history = usePoll(silent.join(), loadHistory, options).data;
  const missing = list([...new Set([...silent, ...(history?.incomplete ?? [])])]);
  const live = useRef<readonly Sample[]>([]);
  const latest = liveSample(overview);
  const isRecent = ({ time }: Sample): boolean =>
    time < latest.time && time > latest.time - LIVE_SECONDS;
  live.current = [...live.current.filter(isRecent), latest];
  const past = history === undefined ? [] : pastSamples(history);
  const samples = [...past.filter(({ time }) => time < live.current[0]!.time), ...live.current];
  const times = samples.map(({ time }) => time);
  const operations = [
    { label: 'Writes', color: '--line-1', values: samples.map(({ writes }) => writes) },
    { label: 'Reads', color: '--line-2', values: samples.map(({ reads }) => reads) },
  ];
  const stages = [
    { label: 'Queue', color: '--line-3', values: samples.map(({ queue }) => queue) },
    { label: 'Disk', color: '--line-1', values: samples.map(({ fsync }) => fsync) },
    { label: 'Replication', color: '--line-2', values: samples.map(replicationLatency) },
    { label: 'Apply', color: '--line-4', values: samples.map(({ apply }) => apply) },
  ];
  const scope = overview.groups?.[0] && (
    <span class="quiet">Shard {shortId(overview.groups[0].id)}</span>
  );
  return (
    <div class="columns">
      <Card title="Operations per second" tools={scope}>
        <Chart times={times} lines={operations} format={rate} />
        {missing && <p class="problem">Incomplete: figures of {missing} are missing.</p>}
      </Card>
      <Card title="Median write latency by stage" tools={scope}>
        <Chart times={times} lines={stages} format={latency} />
      </Card>
    </div>
  );
}
