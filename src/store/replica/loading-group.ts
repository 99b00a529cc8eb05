// A placeholder Group for use while the node loads its data. It has no users, members or keys; the
// server holds back commands that need them.

import type { Clock } from '../../platform/clock.js';
import type { Catalogue } from '../commands/catalogue.js';
import { Machine } from '../machine/machine.js';
import type { AdminOutcome } from '../peer/admin-codec.js';
import { PeerRefusals } from '../peer/refusals.js';
import type { ErrorReply } from '../resp/reply.js';
import { SHUTTING_DOWN } from './errors.js';
import type {
  Group,
  GroupStatus,
  KeyFile,
  Latencies,
  MembershipStatus,
  PendingRead,
  PendingWrite,
  PersistenceStatus,
  Reports,
  SubscribersElsewhere,
} from './group.js';

const NONE = { count: 0, p50: 0, p99: 0, max: 0 };

export class LoadingGroup implements Group {
  readonly machine: Machine;
  readonly subscribers: SubscribersElsewhere = {
    own: () => [],
    changed: () => {},
    countOf: () => 0,
    countMatching: () => 0,
    names: () => [],
  };
  readonly reports: Reports = { own: () => '', ask: async () => new Map() };
  readonly appliedIndex = 0;
  readonly growthRefusal = null;
  outOfMemory = false;
  readonly snapshotBacklog = null;
  readonly capacities = { own: 0, hardLimit: 0 };
  expiresInTime = true;
  readonly leads = false;
  readonly removed = false;
  readonly leaderId = '';
  onCurrent: () => void = () => {};
  readonly canReadNow = false;
  readonly staleRefusal = null;
  readonly waitingBytes = 0;
  readonly quarantine = null;
  readonly #nodeId: string;
  readonly #clock: Clock;

  constructor(nodeId: string, commands: Catalogue, clock: Clock) {
    this.machine = new Machine({ node: nodeId, incarnation: 0 }, null, commands);
    this.#nodeId = nodeId;
    this.#clock = clock;
  }

  limitMemory(): void {}

  expireNow(): void {}

  certainTime(): number {
    return 0;
  }

  now(): number {
    return this.#clock.now();
  }

  write(write: PendingWrite): void {
    this.#clock.endOfTurn(() => write.onFailed(SHUTTING_DOWN));
  }

  read(read: PendingRead): void {
    this.#clock.endOfTurn(() => read.onFailed(SHUTTING_DOWN));
  }

  refusal(): ErrorReply | null {
    return null;
  }

  latencies(): Latencies {
    return { fsync: NONE, queue: NONE, commit: NONE, apply: NONE };
  }

  status(): GroupStatus {
    return {
      enabled: true,
      nodeId: this.#nodeId,
      role: 'Follower',
      leaderId: '',
      leaderAddress: '',
      term: 0,
      commitIndex: 0,
      appliedIndex: 0,
      lastIndex: 0,
      firstIndex: 0,
      behind: true,
      unsure: true,
      voters: 0,
      peers: [],
      elections: 0,
      forwarded: new Map(),
      lease: { state: 'off', msLeft: 0 },
      peerRefusals: new PeerRefusals(this.#clock, () => {}).counts,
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
    };
  }

  membership(): MembershipStatus {
    const none = { clusterId: '', uuid: '', transferee: '', removed: 0, members: [] };
    return { ...none, standing: 'new', pending: 'none' };
  }

  async administer(): Promise<AdminOutcome> {
    return { outcome: 'refused', text: 'this node loads its data' };
  }

  async snapshot(): Promise<void> {
    throw new Error('this node loads its data');
  }

  async copy(): Promise<never> {
    throw new Error('this node loads its data');
  }

  copyLog(): never {
    throw new Error('this node loads its data');
  }

  cancelSnapshot(): boolean {
    return false;
  }

  async writeKeys(): Promise<KeyFile> {
    throw new Error('this node loads its data');
  }

  persistence(): PersistenceStatus {
    return {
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
    };
  }
}
