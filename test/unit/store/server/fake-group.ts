// A replicated group without a network: the real machine over a log in memory. With `automatic`,
// writes are committed and applied at the end of each turn. Otherwise the test does it: `commit`
// puts the oldest writes of this node into the log as one entry, `foreign` commits a write of
// another node, and `applyNext` applies one entry. A read request is answered once everything is
// applied that was committed when it was made.

import { systemClock } from '../../../../src/platform/time/clock.js';
import type { MemoryLimits, OriginRun } from '../../../../src/store/base/log-entry.js';
import { FEATURE_LEVEL } from '../../../../src/store/commands/spec.js';
import type { Keyspace } from '../../../../src/store/keyspace/keyspace.js';
import type { LuaInterpreter } from '../../../../src/store/lua/lua-vm.js';
import { Machine, type ResultSink } from '../../../../src/store/machine/machine.js';
import { buildPayload } from '../../../../src/store/machine/payload.js';
import type { AdminOutcome } from '../../../../src/store/peer/admin-codec.js';
import { PeerRefusals } from '../../../../src/store/peer/refusals.js';
import { membershipOf } from '../../../../src/store/raft/membership.js';
import { UNKNOWN_OUTCOME } from '../../../../src/store/replica/errors.js';
import type {
  Group,
  GroupServices,
  GroupStatus,
  Latencies,
  MembershipStatus,
  PendingRead,
  PendingWrite,
  PersistenceStatus,
  Reports,
  SnapshotBacklog,
  WriteSource,
} from '../../../../src/store/replica/group.js';
import { SubscriberCounts } from '../../../../src/store/replica/subscriber-counts.js';
import type { ErrorReply } from '../../../../src/store/resp/reply.js';
import { encodeCommand } from '../../../../src/store/resp/request.js';
import { allCommands } from '../../../../src/store/server/commands/registry.js';

export const NOW = 1_800_000_000_000;
const LATENCY = { count: 10, p50: 120.4, p99: 900, max: 1500 };

const PROFILE = { httpUrl: '', program: '1', tlsPort: '' };
export const LEADER: GroupStatus = {
  enabled: true,
  nodeId: 'node-1',
  role: 'Leader',
  leaderId: 'node-1',
  leaderAddress: '10.0.0.1:6379',
  term: 3,
  commitIndex: 41,
  appliedIndex: 40,
  lastIndex: 42,
  firstIndex: 1,
  behind: false,
  withdrawn: false,
  voters: 3,
  peers: [
    {
      id: 'node-2',
      address: '10.0.0.2:7000',
      respAddress: '10.0.0.2:7000',
      connected: true,
      silentMs: 100,
      ...PROFILE,
      match: 42,
      lag: 0,
      state: 'replicate',
    },
    {
      id: 'node-3',
      address: '10.0.0.3:7000',
      respAddress: '10.0.0.3:7000',
      connected: false,
      silentMs: 60_000,
      ...PROFILE,
      match: 7,
      lag: 35,
      state: 'probe',
    },
  ],
  forwarded: new Map([['node-2', 5]]),
  elections: 2,
  lease: { state: 'off', msLeft: 0 },
  peerRefusals: new PeerRefusals(systemClock, () => {}).counts,
  applicants: [{ id: 'node-4', address: '10.0.0.4:7000' }],
  refusedBy: new Map([['node-3', 'it is\nfull']]),
  integrity: {
    quarantine: '',
    checkpoint: 0,
    digest: '',
    mismatches: 0,
    splits: 0,
    verdict: 'open',
  },
  disk: { full: false, stalled: false, stalls: 0, refusing: false, freeBytes: 1e12 },
};

export const MEMBERSHIP: MembershipStatus = {
  clusterId: 'cluster-1',
  uuid: 'uuid-1',
  standing: 'admitted',
  pending: 'none',
  transferee: '',
  removed: 2,
  members: [
    {
      id: 'node-1',
      uuid: 'uuid-1',
      key: 'key-1',
      address: '10.0.0.1:7000',
      respAddress: '10.0.0.1:6379',
      role: 'voter',
      leader: true,
      promote: true,
      connected: true,
      silentMs: 0,
      ...PROFILE,
      stopped: false,
      state: 'self',
      match: 42,
      lag: 0,
    },
    {
      id: 'node-2',
      uuid: 'uuid-2',
      key: 'key-2',
      address: '10.0.0.2:7000',
      respAddress: '',
      role: 'learner',
      leader: false,
      promote: true,
      connected: false,
      stopped: false,
      silentMs: null,
      ...PROFILE,
      state: 'probe',
      match: 7,
      lag: 35,
    },
  ],
};

const DISCARDING_SINK: ResultSink = { beforeApply() {}, applied() {} };

function unsupported(): never {
  throw new Error('the fake group has no files');
}

export class FakeGroup implements Group {
  growthRefusal: ErrorReply | null = null;
  readonly isDiskLow = false;
  outOfMemory = false;
  readonly capacities = { own: 2 ** 32, ownDisk: 0, hardLimit: 2 ** 32 };
  readonly valueFileBytes = 0;
  memoryLimits: MemoryLimits | undefined;
  activeExpiry = true;
  /** Calls of `expireNow`. */
  ticks = 0;
  readonly machine: Machine;
  readonly subscribers = new SubscriberCounts({
    core: { id: 'node-1', membership: membershipOf([], []) },
    links: {
      isUp: () => false,
      isSending: () => false,
      sendFrame: () => {},
    },
    schedule: () => {},
  });
  readonly reports: Reports = {
    own: () => '',
    ask: async (what = '') => new Map([['node-1', this.reports.own(what)]]),
    awaitApplied: async () => null,
    obey: async () => '',
    order: async () => '0',
  };
  readonly entries = this;
  readonly services = {
    snapshots: {
      backlog: null as SnapshotBacklog | null,
      take: () => this.snapshot(),
      cancel: (): boolean => false,
      writeKeys: async () => unsupported(),
    },
    copies: { begin: async () => unsupported(), follow: unsupported },
    subscribers: this.subscribers,
    administer: (words) => this.administer(words),
    whenCurrent: (run) => {
      this.onCurrent = run;
    },
  } satisfies GroupServices;
  automatic: boolean;
  conditions = 0;
  leads = true;
  isInContact = true;
  isQuorumElecting = false;
  confirmedAt = Number.NEGATIVE_INFINITY;
  waitingBytes = 0;
  canReadNow = true;
  readonly staleRefusal = null;
  onCurrent: () => void = () => {};
  refused: ErrorReply | null = null;
  /** Requests of RAFT.* commands, and their outcome. */
  readonly asked: (readonly string[])[] = [];
  outcome: AdminOutcome = { outcome: 'done', text: 'OK' };
  current: GroupStatus = LEADER;
  disk: PersistenceStatus = {
    snapshotRunning: false,
    lastSnapshotAt: NOW - 60_000,
    lastSnapshotOk: true,
    snapshotFailures: 0,
    historyBytes: 0,
    lastSnapshotMs: 2500,
    logBytes: 1000,
    snapshotBytes: 500,
    fsync: 'every',
    pendingFsync: 0,
    unsyncedFrom: Number.POSITIVE_INFINITY,
  };
  snapshots = 0;
  removed = false;
  /** Completes the running snapshot. Not needed with `automatic`. */
  finishSnapshot: (error?: Error) => void = () => {};
  /** The time of the next entry. */
  now: () => number = Date.now;
  safeExpiryTime: (now: number) => number = () => 0;
  /** Called after entries were applied. */
  onBatch: () => void = () => {};
  onWrite: () => void = () => {};
  readonly writes: PendingWrite[] = [];
  /** `earlyIndex`: the applied index when it ran early, or -1. */
  readonly reads: { readonly read: PendingRead; readonly index: number; earlyIndex: number }[] = [];
  /** Payloads of the entries applied so far (the last thousand). */
  readonly log: Buffer[] = [];
  #committed: Entry[] = [];
  #nextSeq = 1;
  #foreignSeq = 1;
  #scheduled = false;

  /** Scripts need `lua`. */
  constructor(automatic = true, lua: LuaInterpreter | null = null) {
    this.automatic = automatic;
    this.machine = new Machine({ node: 'self', incarnation: 1 }, lua, allCommands);
    // Mimics a leader's first entry, so that no write has index 1.
    const first = {
      index: 1,
      term: 1,
      kind: 'config' as const,
      time: Date.now(),
      seed: 0,
      outOfMemory: false,
      runs: [],
    };
    const payload = Buffer.from(JSON.stringify({ roster: { level: FEATURE_LEVEL } }));
    this.machine.apply({ ...first, payload }, DISCARDING_SINK);
  }

  get leaderId(): string {
    return this.current.leaderId;
  }

  get keyspace(): Keyspace {
    return this.machine.keyspace;
  }

  get appliedIndex(): number {
    return this.machine.appliedIndex;
  }

  get commitIndex(): number {
    return this.machine.appliedIndex + this.#committed.length;
  }

  expireNow(): void {
    this.ticks++;
  }

  write(write: PendingWrite): void {
    this.writes.push(write);
    this.onWrite();
    this.#schedule();
  }

  abandonWrites(sources: ReadonlySet<WriteSource>): void {
    for (const write of this.writes.splice(0)) {
      if (write.source !== undefined && sources.has(write.source)) write.onFailed(UNKNOWN_OUTCOME);
      else this.writes.push(write);
    }
  }

  read(read: PendingRead): void {
    this.reads.push({ read, index: this.commitIndex, earlyIndex: -1 });
    this.#schedule();
  }

  refusal(): ErrorReply | null {
    return this.refused;
  }

  commit(count = 1): void {
    const writes = this.writes.splice(0, count);
    if (writes.length === 0) return;
    const firstSeq = this.#nextSeq;
    this.#nextSeq += writes.length;
    const { payload, runs } = buildPayload(writes, firstSeq);
    const sink: ResultSink = {
      beforeApply: (seq) => writes[seq - firstSeq]!.beforeApply(),
      applied: (seq, reply) => writes[seq - firstSeq]!.onApplied(reply),
    };
    const ours = runs.map((run) => ({ node: 'self', incarnation: 1, ...run }));
    this.#committed.push({ payload, runs: ours, sink });
  }

  foreign(...args: string[]): void {
    const firstSeq = this.#foreignSeq++;
    const run = { node: 'other', incarnation: 1, firstSeq, count: 1, watchIndex: 0, user: 0 };
    this.#committed.push({ payload: encodeCommand(args), runs: [run], sink: DISCARDING_SINK });
  }

  applyNext(): void {
    const entry = this.#committed.shift();
    if (entry === undefined) return;
    this.log.push(entry.payload);
    if (this.log.length > 1000) this.log.splice(0, 500);
    const index = this.machine.appliedIndex + 1;
    this.machine.apply(
      {
        index,
        term: 1,
        kind: 'batch',
        time: this.now(),
        seed: index,
        outOfMemory: this.outOfMemory,
        memoryLimits: this.memoryLimits,
        runs: entry.runs,
        payload: entry.payload,
      },
      entry.sink,
    );
    this.onBatch();
  }

  /** Runs pending reads speculatively, as if their read index requests had just been sent. */
  runEarly(): void {
    for (const each of this.reads.filter(({ earlyIndex }) => earlyIndex < 0)) {
      each.earlyIndex = this.appliedIndex;
      each.read.runEarly?.();
    }
  }

  /** Answers the read requests that may be answered. */
  admitReads(): void {
    while (this.reads.length > 0 && this.reads[0]!.index <= this.appliedIndex) {
      this.onCurrent();
      this.onCurrent = () => {};
      const { read, index, earlyIndex } = this.reads.shift()!;
      read.onReadable(index <= earlyIndex);
    }
    this.onBatch();
  }

  /** Commits the oldest `count` writes and applies all committed entries. */
  step(count = 1): void {
    this.commit(count);
    while (this.commitIndex > this.appliedIndex) this.applyNext();
  }

  failWrite(error: ErrorReply): void {
    this.writes.shift()!.onFailed(error);
    this.onBatch();
  }

  failRead(error: ErrorReply): void {
    this.reads.shift()!.read.onFailed(error);
    this.onBatch();
  }

  latencies(): Latencies {
    const commit = { count: 3, p50: 300, p99: 4000, max: 9000 };
    return { fsync: LATENCY, queue: LATENCY, commit, apply: LATENCY };
  }

  status(): GroupStatus {
    return this.current;
  }

  readonly quarantine = null;
  get clusterId(): string {
    return this.membership().clusterId;
  }

  hasMemberWithKey(key: string): boolean {
    return this.membership().members.some((member) => member.key === key);
  }

  peerRuns(): ReadonlyMap<string, string> {
    return new Map();
  }

  membership(): MembershipStatus {
    return MEMBERSHIP;
  }

  administer(words: readonly string[]): Promise<AdminOutcome> {
    this.asked.push(words);
    return Promise.resolve(this.outcome);
  }

  snapshot(): Promise<void> {
    this.snapshots++;
    if (this.automatic) return Promise.resolve();
    return new Promise((resolve, reject) => {
      this.finishSnapshot = (error) => (error === undefined ? resolve() : reject(error));
    });
  }

  persistence(): PersistenceStatus {
    return this.disk;
  }

  #schedule(): void {
    if (!this.automatic || this.#scheduled) return;
    this.#scheduled = true;
    setImmediate(() => {
      this.#scheduled = false;
      if (!this.automatic) return;
      this.step(this.writes.length);
      this.admitReads();
    });
  }
}

interface Entry {
  readonly payload: Buffer;
  readonly runs: readonly OriginRun[];
  readonly sink: ResultSink;
}
