// The group as clients see it while the node loads its data: empty, and without a leader. INFO
// reports these values. Commands that need more wait (server/connection/dispatch/loading.ts).

import { AssertionError } from '../../base/assert.js';
import { CONDITION } from '../../base/protocol/conditions.js';
import type { Clock } from '../../platform/time/clock.js';
import type { Catalogue } from '../commands/catalogue.js';
import { Machine } from '../machine/machine.js';
import { PeerRefusals } from '../peer/refusals.js';
import { SHUTTING_DOWN } from '../replica/errors.js';
import type { Group, GroupView } from '../replica/group.js';

const NO_LATENCIES = { count: 0, p50: 0, p99: 0, max: 0 };

export function loadingGroup(nodeId: string, commands: Catalogue, clock: Clock): Group {
  return {
    ...emptyView(nodeId, clock),
    conditions: CONDITION.loading | CONDITION['lag-unknown'],
    machine: new Machine({ node: nodeId, incarnation: 0 }, null, commands),
    appliedIndex: 0,
    now: () => clock.now(),
    safeExpiryTime: () => 0,
    write: (write) => clock.endOfTurn(() => write.onFailed(SHUTTING_DOWN)),
    read: (read) => clock.endOfTurn(() => read.onFailed(SHUTTING_DOWN)),
    abandonWrites: () => {},
    canReadNow: false,
    waitingBytes: 0,
    refusal: () => null,
    growthRefusal: null,
    isDiskLow: false,
    staleRefusal: null,
    quarantine: null,
    entries: { outOfMemory: false, activeExpiry: true, expireNow: () => {} },
    get services(): never {
      throw new AssertionError('commands that need the group wait until the data is loaded');
    },
  };
}

function emptyLatencies(): ReturnType<GroupView['latencies']> {
  return { fsync: NO_LATENCIES, queue: NO_LATENCIES, commit: NO_LATENCIES, apply: NO_LATENCIES };
}

function emptyReports(): GroupView['reports'] {
  return {
    own: () => '',
    ask: async () => new Map(),
    awaitApplied: async () => null,
    obey: async () => '',
    order: async () => null,
  };
}

function emptyView(nodeId: string, clock: Clock): Omit<GroupView, 'conditions'> {
  return {
    leads: false,
    isInContact: false,
    isQuorumElecting: false,
    confirmedAt: Number.NEGATIVE_INFINITY,
    removed: false,
    leaderId: '',
    clusterId: '',
    hasMemberWithKey: () => false,
    peerRuns: () => new Map(),
    capacities: { own: 0, ownDisk: 0, hardLimit: 0 },
    valueFileBytes: 0,
    reports: emptyReports(),
    latencies: emptyLatencies,
    status: () => ({
      enabled: true,
      nodeId,
      role: 'Follower',
      leaderId: '',
      leaderAddress: '',
      term: 0,
      commitIndex: 0,
      appliedIndex: 0,
      lastIndex: 0,
      firstIndex: 0,
      behind: true,
      withdrawn: true,
      voters: 0,
      peers: [],
      elections: 0,
      forwarded: new Map(),
      lease: { state: 'off', msLeft: 0 },
      peerRefusals: new PeerRefusals(clock, () => {}).counts,
      applicants: [],
      refusedBy: new Map(),
      integrity: {
        quarantine: '',
        checkpoint: 0,
        digest: '',
        mismatches: 0,
        splits: 0,
        verdict: 'open',
      },
      disk: { full: false, stalled: false, stalls: 0, refusing: false, freeBytes: Infinity },
    }),
    membership: () => ({
      clusterId: '',
      uuid: '',
      transferee: '',
      removed: 0,
      members: [],
      standing: 'new',
      pending: 'none',
    }),
    persistence: () => ({
      snapshotRunning: false,
      lastSnapshotAt: 0,
      lastSnapshotOk: true,
      lastSnapshotMs: 0,
      snapshotFailures: 0,
      logBytes: 0,
      historyBytes: 0,
      snapshotBytes: 0,
      fsync: 'every',
      pendingFsync: 0,
      unsyncedFrom: Number.POSITIVE_INFINITY,
    }),
  };
}
