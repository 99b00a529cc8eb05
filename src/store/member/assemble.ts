// Constructs the components of one member in dependency order: the data path, its supervisor, and
// the turn that drives both. A component receives the group's infrastructure
// (replica/group-context.ts), and everything else by name.

import { CONDITION, type ConditionSet } from '../../base/protocol/conditions.js';
import { formatEndpoint } from '../../config/endpoint.js';
import { originName } from '../machine/origins.js';
import type { MemberProfile } from '../peer/handshake.js';
import type { MemberAddress, PeerLinks } from '../peer/links.js';
import type { PeerNet } from '../peer/peer-net.js';
import { blockThread } from '../platform/stop-thread.js';
import type { Membership, Roster } from '../raft/types.js';
import { ApplyPath } from '../replica/apply-path.js';
import { ClusterTime } from '../replica/cluster-time.js';
import { DirectoryWatch } from '../replica/directory-watch.js';
import { NODE_LAGGING, refusalFor } from '../replica/errors.js';
import type { GroupContext, MemberOptions } from '../replica/group-context.js';
import { LeaderWatch } from '../replica/leader-watch.js';
import { ReplicaNode } from '../replica/node.js';
import { Pacing } from '../replica/pacing.js';
import { PeriodicWork, type PollTask } from '../replica/periodic-work.js';
import { QuietCheck } from '../replica/quiet-check.js';
import { LagMonitor } from '../replica/reads/lag-monitor.js';
import { ReadPath } from '../replica/reads/read-path.js';
import { Reads } from '../replica/reads/reads.js';
import { Staleness } from '../replica/reads/staleness.js';
import { ReadyExecutor } from '../replica/ready-executor.js';
import type { ReloadBackoff } from '../replica/reload-backoff.js';
import { Replica, type TurnHooks } from '../replica/replica.js';
import { RingActivation } from '../replica/ring-activation.js';
import { handleRoleChange } from '../replica/role-change.js';
import { SavedClockLag } from '../replica/saved-clock-lag.js';
import { DataCopies } from '../replica/snapshots/data-copies.js';
import { Integrity } from '../replica/snapshots/integrity.js';
import { type ServedSnapshotDeps, ServedSnapshots } from '../replica/snapshots/served-snapshots.js';
import { SnapshotBase } from '../replica/snapshots/snapshot-base.js';
import { SnapshotLoader } from '../replica/snapshots/snapshot-loader.js';
import { SnapshotSchedule } from '../replica/snapshots/snapshot-schedule.js';
import { Snapshotter } from '../replica/snapshots/snapshotter.js';
import { StateTransfer } from '../replica/snapshots/state-transfer.js';
import { SubscriberCounts } from '../replica/subscriber-counts.js';
import { ValueMaintenance } from '../replica/value-maintenance.js';
import { VoterClocks } from '../replica/voter-clocks.js';
import { Absence } from '../replica/writes/absence.js';
import { Applier } from '../replica/writes/applier.js';
import { ApplyBackpressure } from '../replica/writes/apply-backpressure.js';
import { DurableStream } from '../replica/writes/durable-stream.js';
import { EntryMaker } from '../replica/writes/entry-maker.js';
import { type PersistDeps, persist } from '../replica/writes/persist.js';
import { Thrift } from '../replica/writes/thrift.js';
import { WritePath } from '../replica/writes/write-path.js';
import type { DiskSpace } from '../storage/disk-space.js';
import { SEAL_FILE } from '../storage/stable-seal.js';
import type { StableStore } from '../storage/stable-store.js';
import type { Fence } from '../supervision/membership/fence.js';
import type { PeerCheck } from '../supervision/membership/peer-check.js';
import type { TimelineGuard } from '../supervision/membership/timeline-guard.js';
import { MemberSupervisor } from '../supervision/supervisor.js';
import type { OpenedMember } from './boot/open-member.js';
import type { SettledMembers } from './boot/settle-members.js';
import { electionTicksOf, type ReplicationLimits, startCore, tickMsOf } from './boot/start-core.js';

/** What the program supplies to a running member. */
export interface RunOptions extends MemberOptions, TurnHooks {
  readonly limits: ReplicationLimits;
  readonly profile: MemberProfile;
  readonly reloadBackoff: ReloadBackoff;
  /** Called when local clients may have missed entries, and so messages or invalidations. */
  readonly onGap: () => void;
  /** Called when this node is back in a cluster that has continued without it. */
  readonly onReturn: (absentMs: number) => void;
  /** The number of client connections that this node has accepted. */
  readonly acceptedConnections: () => number;
}

export interface AssemblyOptions extends RunOptions {
  readonly opened: OpenedMember;
  readonly settled: SettledMembers;
  readonly links: PeerLinks;
  readonly net: PeerNet;
  readonly peerCheck: PeerCheck;
  readonly timelines: TimelineGuard;
  readonly fence: Fence;
  /** Called when a roster is committed. */
  readonly onCommitted: (roster: Roster) => void;
  /** RAFT.RESET: restarts this node without a cluster. */
  readonly reset: (reason: string) => void;
  /** Restarts this node from its own files. */
  readonly reload: (reason: string) => void;
  /** Rotates the member key; null if the operator supplies the key file. */
  readonly replaceKey: (() => Promise<string>) | null;
}

/** The data path is built before its supervisor, so its callbacks look the supervisor up. */
type SupervisorRef = () => MemberSupervisor;
type WriteComponents = ReturnType<typeof makeWritePath>;
type RequestComponents = WriteComponents & ReturnType<typeof makeReadPath>;
type LogComponents = RequestComponents & ReturnType<typeof makeLog>;
type DataPath = LogComponents & ReturnType<typeof makeSnapshots>;

export interface MemberComponents extends GroupContext, DataPath {
  readonly replica: Replica;
  readonly node: ReplicaNode;
  readonly supervisor: MemberSupervisor;
  readonly hooks: TurnHooks;
  readonly net: PeerNet;
  readonly fence: Fence;
  readonly stable: StableStore;
  readonly space: DiskSpace;
  /** False with -raft=false: the node runs a group of one and reports Raft as disabled. */
  readonly raftEnabled: boolean;
  /** Where clients reach this node, `host:port`. */
  readonly respAddress: string;
  /** The members this node was started with. */
  readonly known: readonly MemberAddress[];
}

export function assemble(options: AssemblyOptions): MemberComponents {
  const { config, limits, platform, logger, opened, settled, links, fatal } = options;
  const time = createClusterTime(options);
  const maker = new EntryMaker(time, platform.entropy);
  const firstRoster = (initial: Membership): Roster => supervisor.changes.firstRoster(initial);
  const context: GroupContext = {
    nodeId: config.raftNodeId,
    core: startCore({ config, limits, platform, opened, settled, maker, firstRoster }),
    machine: opened.machine,
    store: opened.store,
    links,
    clock: platform.clock,
    disk: platform.disk,
    logger,
    schedule: () => replica.schedule(),
    fatal,
  };
  const supervisorRef: SupervisorRef = () => supervisor;
  listenToMachine(context);
  const writePath = makeWritePath(options, context, supervisorRef, time, maker);
  const requests = { ...writePath, ...makeReadPath(options, context, supervisorRef, writePath) };
  const log = { ...requests, ...makeLog(options, context, supervisorRef, requests) };
  const dataPath = { ...log, ...makeSnapshots(options, context, supervisorRef, log) };
  const node = new ReplicaNode({ ...context, ...dataPath });
  const supervisor: MemberSupervisor = makeSupervisor(options, node, dataPath);
  dataPath.applier.capacity = supervisor.capacities.own;
  const replica: Replica = makeReplica(options, context, dataPath, supervisor);
  return {
    ...context,
    ...dataPath,
    replica,
    node,
    supervisor,
    hooks: options,
    net: options.net,
    fence: options.fence,
    stable: opened.stable,
    space: opened.space,
    raftEnabled: config.raftEnabled,
    respAddress: formatEndpoint(config.advertiseAddr),
    known: settled.members,
  };
}

function makeWritePath(
  options: AssemblyOptions,
  context: GroupContext,
  supervisor: SupervisorRef,
  time: ClusterTime,
  maker: EntryMaker,
) {
  const { config, limits, opened } = options;
  const clocks = createVoterClocks(options, context, time);
  const pacing = new Pacing(context);
  const subscribers = new SubscriberCounts(context);
  const thrift = new Thrift({ ...context, hasRemoteListeners: () => subscribers.hasRemote });
  const leaderWatch = new LeaderWatch({
    ...context,
    requestTimeoutMs: config.writeTimeout,
    onLeaderless: options.onGap,
  });
  const absence = new Absence({
    ...context,
    acceptedConnections: options.acceptedConnections,
    isQuorumElecting: () => supervisor().health.isQuorumElecting,
    onReturn: (absentMs) => {
      options.onReturn(absentMs);
      writes.proposals.abandonEnded();
    },
  });
  const writes: WritePath = new WritePath({
    ...context,
    pacing,
    thrift,
    absence,
    leaderWatch,
    batchCostMax: limits.batchCostMax,
    fullEntryCost: limits.fullEntryCost,
    origin: originName(context.nodeId, opened.uuid),
    incarnation: opened.incarnation,
    maker,
    time,
    clocks,
  });
  context.machine.on('longScript', () => absence.noteLongScript());
  return { time, clocks, pacing, subscribers, thrift, leaderWatch, writes };
}

function makeReadPath(
  { config }: AssemblyOptions,
  context: GroupContext,
  supervisor: SupervisorRef,
  { writes, pacing }: WriteComponents,
) {
  const { core } = context;
  const reads = new Reads((id) => core.readIndex(id));
  writes.proposals.onFirstApply = () => reads.becomeCurrent();
  const staleness = new Staleness(context);
  const onBehind = (): void => {
    supervisor().onConditions();
    writes.proposals.refuseQueued(NODE_LAGGING);
    reads.failAll(NODE_LAGGING);
  };
  const lag = new LagMonitor({ ...context, onBehind });
  const leaseReads = config.raftLeaseReads;
  const readPath = new ReadPath({ ...context, reads, lag, staleness, pacing, leaseReads });
  return { reads, staleness, lag, readPath };
}

/** The components that store and apply entries, and those that detect damage to the result. */
function makeLog(
  { config, opened, onGap }: AssemblyOptions,
  context: GroupContext,
  supervisor: SupervisorRef,
  { writes, reads, thrift }: RequestComponents,
) {
  const { store, schedule, fatal } = context;
  const failRequests = (cause: ConditionSet): void => {
    supervisor().onConditions();
    writes.proposals.failAll();
    reads.failAll(refusalFor(cause)!);
    onGap();
    schedule();
  };
  return {
    durable: new DurableStream({
      saveHardState: ({ term, vote }) => opened.stable.saveHardState(term, vote),
      appendRecords: (records, done) => store.append(records, done),
      fatal,
    }),
    applier: new Applier({
      ...context,
      thrift,
      entries: opened.entryApplier,
      sink: writes.proposals,
    }),
    integrity: new Integrity({
      ...context,
      onQuarantine: () => failRequests(CONDITION.quarantined),
    }),
    directory: new DirectoryWatch({
      ...context,
      sealPath: `${config.raftDataDir}/${SEAL_FILE}`,
      onDeleted: () => failRequests(CONDITION['directory-deleted']),
    }),
  };
}

function makeSnapshots(
  options: AssemblyOptions,
  context: GroupContext,
  supervisor: SupervisorRef,
  { reads, writes, integrity, applier, lag, durable, time, directory }: LogComponents,
) {
  const { config, limits, opened, timelines } = options;
  const { machine, links } = context;
  const base = new SnapshotBase(opened.snapshot, directory);
  const due = createSnapshotSchedule(options, context, supervisor);
  const shared = { ...context, integrity, base, applier, due, space: opened.space };
  const snapshotter = new Snapshotter({ ...shared, entriesKept: config.raftSnapshotThreshold });
  applier.onCheckpoint = (index) => snapshotter.takeAtCheckpoint(index, lag.behind);
  const served = new ServedSnapshots({
    ...shared,
    snapshotter,
    chunkBytes: limits.snapshotChunkBytes,
    routeTo: (id) => routeTo(options, supervisor(), id),
    proposeCheckpoint: () => writes.proposeCheckpoint(),
  });
  const copies = new DataCopies({
    ...shared,
    snapshotter,
    program: options.profile.program,
    status: () => supervisor().members.status(),
  });
  const onInstalled = (): void => {
    time.note(machine.time);
    options.onGap();
    // Wake the reads that wait for this index now, because there may be no further entry.
    reads.applied(machine.appliedIndex);
    writes.stateReplaced();
  };
  const transfer = new StateTransfer({ ...shared, durable, onInstalled });
  const loader = new SnapshotLoader({
    ...shared,
    transfer,
    sharesTimeline: (id) => links.identityOf(id)?.timeline?.id === timelines.current?.id,
  });
  const ring = new RingActivation({
    ...context,
    ringBytes: limits.ringBytes,
    canSpare: (bytes) => !directory.isDeleted && snapshotter.canSpare(bytes),
  });
  const values = new ValueMaintenance({
    ...shared,
    file: opened.valueFile,
    othersCanLead: () => supervisor().health.isQuorum(supervisor().health.votersWithout(0)),
    reload: options.reload,
    reloadBackoff: options.reloadBackoff,
  });
  return { base, snapshotter, served, copies, transfer, loader, ring, values };
}

function makeSupervisor(
  options: AssemblyOptions,
  replica: ReplicaNode,
  { thrift }: DataPath,
): MemberSupervisor {
  const { config, platform, opened, settled } = options;
  return new MemberSupervisor({
    ...options,
    replica,
    nodeId: config.raftNodeId,
    clock: platform.clock,
    uuid: opened.uuid,
    respAddress: formatEndpoint(config.advertiseAddr),
    raftAddress: formatEndpoint(config.raftAdvertiseAddr),
    known: settled.members,
    setAsideLog: opened.setAsideLog,
    space: opened.space,
    tickMs: tickMsOf(config),
    stallTicks: electionTicksOf(config),
    newUuid: () => platform.entropy.uuid(),
    onAwaitApplied: () => thrift.noteFollowerUse(),
  });
}

function makeReplica(
  options: AssemblyOptions,
  context: GroupContext,
  dataPath: DataPath,
  observer: MemberSupervisor,
): Replica {
  const { config, limits, opened } = options;
  const shared = { ...context, ...dataPath, observer };
  const applyPath = new ApplyPath(shared);
  const { timers } = new PeriodicWork({
    ...shared,
    tickMs: tickMsOf(config),
    quiet: new QuietCheck({ ...shared, applyPath }),
    tasks: pollTasks(options, dataPath, applyPath, observer),
    flush: () => replica.flushImmediately(),
  });
  const backpressure = new ApplyBackpressure(context.core, context.links, limits.unappliedBytesMax);
  const persistDeps: PersistDeps = {
    ...shared,
    timers,
    backpressure,
    stable: opened.stable,
    onDurable: (isDiskIdle) => replica.afterDiskWrite(isDiskIdle),
  };
  const ready = new ReadyExecutor({
    ...shared,
    backpressure,
    persist: (output) => persist(persistDeps, output),
    onRoleChange: (change) => handleRoleChange({ ...shared, timers }, change),
  });
  const replica: Replica = new Replica({ ...shared, timers, ready, applyPath, hooks: options });
  return replica;
}

/** The background tasks of the data path and of supervision. A task sees what earlier ones did. */
function pollTasks(
  { onGap }: AssemblyOptions,
  { writes, leaderWatch, clocks, integrity, values, loader, directory, ring }: DataPath,
  applyPath: ApplyPath,
  { members, health, capacities, changes, administration, expansion, leadership }: MemberSupervisor,
): PollTask[] {
  const pollMembers = (): void => {
    const wasRemoved = members.poll();
    health.refresh();
    if (!wasRemoved) return;
    writes.proposals.failAll();
    onGap();
  };
  return [
    () => applyPath.poll(),
    pollMembers,
    () => leaderWatch.poll(),
    () => clocks.poll(),
    () => capacities.poll(),
    () => changes.poll(),
    () => integrity.poll(),
    () => administration.poll(),
    () => expansion.poll(),
    () => values.poll(loader),
    (now) => health.poll(now),
    (now) => leadership.poll(now),
    (now) => directory.poll(now),
    (now) => {
      if (!members.gone) ring.poll(now);
    },
  ];
}

function routeTo(
  { links, net, peerCheck }: AssemblyOptions,
  { members }: MemberSupervisor,
  id: string,
): ReturnType<ServedSnapshotDeps['routeTo']> {
  const at = links.endpointOf(id);
  const to = at === null ? members.endpointOf(id) : { id, ...at };
  return to && { to, net, self: () => members.identity(), check: (peer) => peerCheck.check(peer) };
}

function createSnapshotSchedule(
  { config, opened }: AssemblyOptions,
  { clock, machine, store }: GroupContext,
  supervisor: SupervisorRef,
): SnapshotSchedule {
  const policy = {
    intervalWrites: config.snapshotIntervalCmds,
    intervalMs: config.snapshotIntervalTime,
    intervalMsMin: config.snapshotMinInterval,
  };
  const memory = {
    get hardLimit() {
      return supervisor().capacities.hardLimit;
    },
  };
  return new SnapshotSchedule(policy, clock, machine, store, memory, opened.snapshotMark);
}

function listenToMachine({ machine, core, links, logger }: GroupContext): void {
  machine.on('bug', (command, error) => {
    logger.error('Bug in a command', { command, error: String(error) });
  });
  machine.on('sleep', blockThread);
  machine.on('scriptStart', () => links.liveness.enterScript());
  const sendCommitNotices = (): void => {
    for (const message of core.commitNotices()) links.send(message);
    links.flush();
  };
  machine.on('engineStart', sendCommitNotices);
  machine.on('longScript', sendCommitNotices);
}

/** The cluster clock, which starts no earlier than the latest timestamp in the log. */
function createClusterTime({ opened, platform }: AssemblyOptions): ClusterTime {
  const time = new ClusterTime(platform.clusterClock ?? platform.clock, opened.clockLag);
  time.note(opened.machine.time);
  for (const { body } of opened.entries) time.note(body.record.time);
  return time;
}

function createVoterClocks(
  options: AssemblyOptions,
  { core, links, machine, logger }: GroupContext,
  time: ClusterTime,
): VoterClocks {
  const clock = options.platform.clusterClock ?? options.platform.clock;
  const { opened, fatal } = options;
  const savedLag = new SavedClockLag({
    stored: opened.clockLag,
    clusterTime: () => time.forEntry(),
    save: (lag) => opened.stable.saveClockLag(opened.uuid, lag),
    fatal,
  });
  return new VoterClocks({ core, links, clock, time, savedLag, machine, logger });
}
