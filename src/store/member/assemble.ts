// Constructs the parts of one Raft group in dependency order and wires them together. A part
// receives the group's infrastructure (group-context.ts), and everything else by name.

import { CONDITION, type ConditionSet } from '../../base/protocol/conditions.js';
import { formatEndpoint } from '../../config/endpoint.js';
import { originName } from '../machine/origins.js';
import type { MemberProfile } from '../peer/handshake.js';
import type { MemberAddress, PeerLinks } from '../peer/links.js';
import type { PeerNet } from '../peer/peer-net.js';
import { blockThread } from '../platform/stop-thread.js';
import type { Roster } from '../raft/types.js';
import { Capacities } from '../replica/capacity.js';
import { ClusterTime } from '../replica/cluster-time.js';
import { DirectoryWatch } from '../replica/directory-watch.js';
import { NODE_LAGGING, refusalFor } from '../replica/errors.js';
import type { GroupContext, MemberOptions } from '../replica/group-context.js';
import { Pacing } from '../replica/pacing.js';
import { LagMonitor } from '../replica/reads/lag-monitor.js';
import { Reads } from '../replica/reads/reads.js';
import { Staleness } from '../replica/reads/staleness.js';
import type { ReloadBackoff } from '../replica/reload-backoff.js';
import { Replica, type ReplicaParts } from '../replica/replica.js';
import { RingActivation } from '../replica/ring-activation.js';
import { SavedClockLag } from '../replica/saved-clock-lag.js';
import { DataCopies } from '../replica/snapshots/data-copies.js';
import { Integrity } from '../replica/snapshots/integrity.js';
import { ServedSnapshots } from '../replica/snapshots/served-snapshots.js';
import { SnapshotBase } from '../replica/snapshots/snapshot-base.js';
import { SnapshotSchedule } from '../replica/snapshots/snapshot-schedule.js';
import { OwnSnapshots } from '../replica/snapshots/snapshotter.js';
import { StateTransfer } from '../replica/snapshots/state-transfer.js';
import { SubscriberCounts } from '../replica/subscriber-counts.js';
import { ValueMaintenance } from '../replica/value-maintenance.js';
import { VoterClocks } from '../replica/voter-clocks.js';
import { Applier } from '../replica/writes/applier.js';
import { ApplyBackpressure } from '../replica/writes/apply-backpressure.js';
import { DurableStream } from '../replica/writes/durable-stream.js';
import { EntryMaker } from '../replica/writes/entry-maker.js';
import { Thrift } from '../replica/writes/thrift.js';
import { WritePath } from '../replica/writes/write-path.js';
import type { DiskSpace } from '../storage/disk-space.js';
import { SEAL_FILE } from '../storage/stable-seal.js';
import { DiskMonitor } from '../supervision/health/disk-monitor.js';
import { FlushLatency } from '../supervision/health/flush-latency.js';
import { GroupHealth } from '../supervision/health/group-health.js';
import { StandingTimes } from '../supervision/health/health-history.js';
import { Leadership } from '../supervision/health/leadership.js';
import { senseConditions } from '../supervision/health/own-conditions.js';
import { Administration } from '../supervision/membership/administration.js';
import { Applicants } from '../supervision/membership/applicants.js';
import { OwnCluster } from '../supervision/membership/cluster-expansion.js';
import type { Fence } from '../supervision/membership/fence.js';
import { Formation } from '../supervision/membership/formation.js';
import { LeaderChanges } from '../supervision/membership/leader-changes.js';
import { Members, type MembersParts } from '../supervision/membership/members.js';
import type { PeerCheck } from '../supervision/membership/peer-check.js';
import type { TimelineGuard } from '../supervision/membership/timeline-guard.js';
import type { OpenedMember } from './boot/open-member.js';
import type { SettledMembers } from './boot/settle-members.js';
import { electionTicksOf, type ReplicationLimits, startCore, tickMsOf } from './boot/start-core.js';

/** What the program supplies to a running member. */
export interface RunOptions extends MemberOptions {
  readonly limits: ReplicationLimits;
  readonly profile: MemberProfile;
  readonly reloadBackoff: ReloadBackoff;
  /** Submits the client requests that have arrived, so that this turn includes them. */
  readonly onTurnStart: () => void;
  /** Flushes the replies of this turn to the clients. */
  readonly onTurnEnd: () => void;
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

type AssemblyContext = GroupContext & Pick<GroupParts, 'health'> & Pick<MembersParts, 'times'>;
type MembershipParts = Pick<GroupParts, 'members' | 'changes' | 'capacities'>;
type DataPathParts = Pick<
  GroupParts,
  | 'clocks'
  | 'pacing'
  | 'thrift'
  | 'writes'
  | 'reads'
  | 'durable'
  | 'lag'
  | 'applier'
  | 'backpressure'
  | 'integrity'
  | 'diskMonitor'
  | 'directory'
  | 'time'
  | 'staleness'
  | 'subscribers'
>;
type SnapshotParts = Pick<GroupParts, 'base' | 'own' | 'served' | 'transfer' | 'copies' | 'ring'>;

export interface GroupParts extends ReplicaParts {
  readonly replica: Replica;
  readonly base: SnapshotBase;
  readonly copies: DataCopies;
  readonly space: DiskSpace;
  /** False with -raft=false: the node runs a group of one and reports Raft as disabled. */
  readonly raftEnabled: boolean;
  readonly applicants: Applicants;
  /** Where clients reach this node, `host:port`. */
  readonly respAddress: string;
  /** The members this node was started with. */
  readonly known: readonly MemberAddress[];
}

export function assemble(options: AssemblyOptions): GroupParts {
  const { config, limits, platform, logger, opened, settled, links, net, fatal } = options;
  const time = createClusterTime(options);
  const maker = new EntryMaker(time, platform.entropy);
  const firstRoster: LeaderChanges['firstRoster'] = (initial) =>
    membership.changes.firstRoster(initial);
  const infrastructure: GroupContext = {
    nodeId: config.raftNodeId,
    core: startCore({ config, limits, platform, opened, settled, maker, firstRoster }),
    machine: opened.machine,
    store: opened.store,
    links,
    clock: platform.clock,
    disk: platform.disk,
    net,
    logger,
    schedule: () => replica.schedule(),
    fatal,
  };
  const health = new GroupHealth(infrastructure, () => senseConditions(driven, replica));
  const context = { ...infrastructure, health, times: new StandingTimes(infrastructure, health) };
  listenToMachine(context);
  const membership = makeMembership(options, context);
  const dataPath = makeReadWritePath(options, context, time, maker);
  const { applicants, ...administration } = makeAdministration(
    options,
    context,
    membership,
    dataPath,
  );
  const { base, copies, ...snapshots } = makeSnapshots(options, context, membership, dataPath);
  dataPath.diskMonitor.isLow = () => snapshots.own.isCompactionAtRisk;
  const driven: ReplicaParts = {
    ...context,
    ...membership,
    ...dataPath,
    ...administration,
    ...snapshots,
    values: makeValueMaintenance(options, context, dataPath, snapshots.transfer),
    stable: opened.stable,
    fence: options.fence,
    onTurnStart: options.onTurnStart,
    onTurnEnd: options.onTurnEnd,
    onGap: options.onGap,
    tickMs: tickMsOf(config),
    requestTimeoutMs: config.writeTimeout,
    leaseReads: config.raftLeaseReads,
  };
  const replica = new Replica(driven);
  return {
    ...driven,
    replica,
    base,
    copies,
    applicants,
    space: opened.space,
    raftEnabled: config.raftEnabled,
    respAddress: membership.members.identity().respAddress,
    known: settled.members,
  };
}

function makeWritePath(
  options: AssemblyOptions,
  context: AssemblyContext,
  time: ClusterTime,
  maker: EntryMaker,
): Pick<DataPathParts, 'clocks' | 'pacing' | 'subscribers' | 'thrift' | 'writes'> {
  const { opened } = options;
  const { nodeId, core, machine, links, schedule, health } = context;
  const clocks = createVoterClocks(options, context, time);
  const pacing = new Pacing(context);
  const subscribers = new SubscriberCounts({ core, links, schedule });
  const thrift = new Thrift({ ...context, hasRemoteListeners: () => subscribers.hasRemote });
  const writes = new WritePath({
    ...context,
    pacing,
    thrift,
    batchCostMax: options.limits.batchCostMax,
    fullEntryCost: options.limits.fullEntryCost,
    origin: originName(nodeId, opened.uuid),
    incarnation: opened.incarnation,
    maker,
    time,
    clocks,
    onReturn: options.onReturn,
    isQuorumElecting: () => health.isQuorumElecting,
    acceptedConnections: options.acceptedConnections,
  });
  machine.on('longScript', () => writes.absence.noteLongScript());
  return { clocks, pacing, subscribers, thrift, writes };
}

function makeReadWritePath(
  options: AssemblyOptions,
  context: AssemblyContext,
  time: ClusterTime,
  maker: EntryMaker,
): DataPathParts {
  const { opened } = options;
  const { stable } = opened;
  const { core, machine, store, links, clock, logger, schedule, fatal, health } = context;
  const writePath = makeWritePath(options, context, time, maker);
  const { writes, thrift } = writePath;
  const reads = new Reads((id) => core.readIndex(id));
  writes.proposals.onFirstApply = () => reads.becomeCurrent();
  const durable = new DurableStream({
    saveHardState: ({ term, vote }) => stable.saveHardState(term, vote),
    appendRecords: (records, done) => store.append(records, done),
    fatal,
  });
  const failRequests = (cause: ConditionSet): void => {
    health.refresh();
    writes.proposals.failAll();
    reads.failAll(refusalFor(cause)!);
    options.onGap();
    schedule();
  };
  const onBehind = (): void => {
    health.refresh();
    writes.proposals.refuseQueued(NODE_LAGGING);
    reads.failAll(NODE_LAGGING);
  };
  return {
    ...writePath,
    time,
    reads,
    durable,
    staleness: new Staleness({ core, machine, clock }),
    lag: new LagMonitor({ core, machine, clock, logger, schedule, onBehind }),
    applier: new Applier({
      ...context,
      thrift,
      entries: opened.entryApplier,
      sink: writes.proposals,
    }),
    backpressure: new ApplyBackpressure(core, links, options.limits.unappliedBytesMax),
    integrity: new Integrity({
      ...context,
      onQuarantine: () => failRequests(CONDITION.quarantined),
    }),
    directory: new DirectoryWatch({
      ...context,
      sealPath: `${options.config.raftDataDir}/${SEAL_FILE}`,
      onDeleted: () => failRequests(CONDITION['directory-deleted']),
    }),
    diskMonitor: makeDiskMonitor(options, context, durable),
  };
}

function makeDiskMonitor(
  { config, opened }: AssemblyOptions,
  context: AssemblyContext,
  durable: DurableStream,
): DiskMonitor {
  const { store } = context;
  return new DiskMonitor({
    ...context,
    space: opened.space,
    latency: new FlushLatency(store, tickMsOf(config)),
    flush: () => (durable.oldest === null ? null : durable.oldest + store.steps),
    stallTicks: electionTicksOf(config),
  });
}

function makeAdministration(
  options: AssemblyOptions,
  context: AssemblyContext,
  { members, capacities, changes }: MembershipParts,
  { writes, thrift, diskMonitor, time }: DataPathParts,
): Pick<GroupParts, 'administration' | 'applicants' | 'ownCluster' | 'formation' | 'leadership'> {
  const { settled, peerCheck, reset } = options;
  const { nodeId, core, clock, logger } = context;
  const leadership = new Leadership({
    ...context,
    disks: diskMonitor,
    facts: changes.facts,
    electionMs: options.config.raftElectionTimeout,
    appendProbe: () => writes.proposeEmpty('tick'),
  });
  const administration = new Administration({
    ...options,
    ...context,
    members,
    capacities,
    changes,
    leadership,
    time,
    onAwaitApplied: () => thrift.noteFollowerUse(),
    newUuid: () => options.platform.entropy.uuid(),
  });
  const known = settled.members;
  const without = options.config.raftFormWithout;
  return {
    administration,
    leadership,
    applicants: new Applicants({ ...context, administration, members }),
    ownCluster: new OwnCluster({ ...context, settled, administration, reset }),
    formation: new Formation({ nodeId, core, peerCheck, clock, logger, known, without }),
  };
}

function makeValueMaintenance(
  { opened, reload, reloadBackoff }: AssemblyOptions,
  context: AssemblyContext,
  { integrity, applier }: DataPathParts,
  transfer: StateTransfer,
): ValueMaintenance {
  return new ValueMaintenance({
    ...context,
    file: opened.valueFile,
    space: opened.space,
    integrity,
    applier,
    isReceiving: () => transfer.receiver.isReceiving || transfer.isStaging,
    reload,
    reloadBackoff,
  });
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
  { core, links, machine, logger }: AssemblyContext,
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

function makeMembership(options: AssemblyOptions, context: AssemblyContext): MembershipParts {
  const { config, platform, opened, settled, profile, peerCheck } = options;
  const shared: MembersParts = {
    ...options,
    ...context,
    uuid: opened.uuid,
    respAddress: formatEndpoint(config.advertiseAddr),
    raftAddress: formatEndpoint(config.raftAdvertiseAddr),
    known: settled.members,
    setAsideLog: opened.setAsideLog,
  };
  const members = new Members(shared);
  const capacities = new Capacities(context, peerCheck, profile);
  const newUuid = (): string => platform.entropy.uuid();
  const changes = new LeaderChanges({ ...shared, config, members, capacities, newUuid });
  return { members, capacities, changes };
}

function makeSnapshots(
  { config, limits, opened, peerCheck, profile, timelines, onGap }: AssemblyOptions,
  context: AssemblyContext,
  { members, capacities }: MembershipParts,
  { reads, writes, integrity, applier, lag, durable, time, directory }: DataPathParts,
): SnapshotParts {
  const { clock, machine, store, links } = context;
  const entriesKept = config.raftSnapshotThreshold;
  const policy = {
    intervalWrites: config.snapshotIntervalCmds,
    intervalMs: config.snapshotIntervalTime,
    intervalMsMin: config.snapshotMinInterval,
  };
  const base = new SnapshotBase(opened.snapshot);
  const shared = { ...context, integrity, base };
  const due = new SnapshotSchedule(policy, clock, machine, store, capacities, opened.snapshotMark);
  applier.capacity = capacities.own;
  const own = new OwnSnapshots({
    ...shared,
    directory,
    space: opened.space,
    applier,
    lag,
    due,
    entriesKept,
    raisedAt: () => opened.entryApplier.raisedAt,
    appendCheckpoint: () => writes.proposeEmpty('checkpoint'),
  });
  const served = new ServedSnapshots({
    ...shared,
    own,
    chunkBytes: limits.snapshotChunkBytes,
    self: () => members.identity(),
    addressOf: (id) => {
      const at = links.endpointOf(id);
      return at === null ? members.endpointOf(id) : { id, ...at };
    },
    checkMember: (member) => peerCheck.check(member),
  });
  const onInstalled = (): void => {
    time.note(machine.time);
    onGap();
    // Wake the reads that wait for this index now, because there may be no further entry.
    reads.applied(machine.appliedIndex);
    writes.stateReplaced();
  };
  const { program } = profile;
  const copies = new DataCopies({ ...shared, own, program, status: () => members.status() });
  const sharesTimeline = (id: string): boolean =>
    links.identityOf(id)?.timeline?.id === timelines.current?.id;
  const transfer = new StateTransfer({
    ...shared,
    space: opened.space,
    applier,
    durable,
    due,
    onInstalled,
    sharesTimeline,
  });
  const ring = new RingActivation({
    ...context,
    ringBytes: limits.ringBytes,
    canSpare: (bytes) => !directory.isDeleted && own.canSpare(bytes),
  });
  return { base, own, served, transfer, copies, ring };
}
