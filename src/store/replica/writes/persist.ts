// Makes the hard state and the entries of a Ready durable, and then sends the votes and
// acknowledgements that depend on them.

import type { LoggedRecord } from '../../base/log-entry.js';
import type { Ready } from '../../raft/ready.js';
import { hasArgumentOf } from '../../resp/request.js';
import { LARGE_VALUE_BYTES } from '../../storage/ring/frame-budget.js';
import type { StableStore } from '../../storage/stable-store.js';
import type { ClusterTime } from '../cluster-time.js';
import type { GroupContext } from '../group-context.js';
import type { ReplicaTimers } from '../replica-timers.js';
import type { ApplyBackpressure } from './apply-backpressure.js';
import type { DurableStream } from './durable-stream.js';

export interface PersistDeps extends Pick<GroupContext, 'core' | 'fatal'> {
  readonly time: ClusterTime;
  readonly durable: DurableStream;
  readonly stable: StableStore;
  readonly backpressure: ApplyBackpressure;
  readonly timers: ReplicaTimers;
  /** `isDiskIdle`: no later write is under way. */
  readonly onDurable: (isDiskIdle: boolean) => void;
}

export function persist(deps: PersistDeps, ready: Ready<LoggedRecord>): void {
  const { hardState, entries, afterDurable, token, admitted } = ready;
  const nothing = hardState === null && entries.length === 0 && afterDurable.length === 0;
  if (nothing && !admitted) return;
  const { core, time, durable, stable, backpressure, timers, onDurable, fatal } = deps;
  const records = entries.map(({ index, term, kind, body }) => {
    // Admission is recorded durably, and an admitted member without a log may not vote.
    const mustSync = kind === 'config';
    const { bytes, record } = body;
    const hasLargeValue = kind === 'batch' && hasArgumentOf(record.payload, LARGE_VALUE_BYTES);
    return { index, term, bytes, endsSegment: kind === 'checkpoint', mustSync, hasLargeValue };
  });
  for (const entry of entries) {
    time.note(entry.body.record.time);
    if (entry.kind === 'config') timers.stayAwake();
  }
  durable.submit(hardState, records, () => {
    // A stopped replica must not send: its directory may belong to another member by now.
    if (timers.stopped) return;
    for (const message of afterDurable) backpressure.send(message);
    if (token !== 0) core.appended(token);
    if (admitted) stable.saveAdmitted().catch(fatal);
    onDurable(durable.oldest === null);
  });
}
