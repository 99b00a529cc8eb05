// Constructs the parts of one Raft group in dependency order and wires them together.

import { SCRIPT_LIVENESS_LEVEL } from '../../base/feature-levels.js';
import type { Logger } from '../../observe/logger.js';
import type { Platform } from '../../platform/platform.js';
import { stopThread } from '../../platform/stop-thread.js';
import { originName } from '../machine/origins.js';
import type { MemberProfile } from '../peer/handshake.js';
import type { MemberAddress, PeerLinks } from '../peer/links.js';
import type { PeerNet } from '../peer/peer-net.js';
import type { Roster } from '../raft/types.js';
import type { Config } from '../settings/load.js';
import type { DiskSpace } from '../storage/disk-space.js';
import type { OpenedMember } from './boot/open-member.js';
import type { SettledMembers } from './boot/settle-members.js';
import { electionTicksOf, type ReplicationLimits, startCore, tickMsOf } from './boot/start-core.js';
import { Capacities, reportedCapacity } from './capacity.js';
import { ClusterTime } from './cluster-time.js';
import { DiskMonitor } from './disk-monitor.js';
import { BEHIND, QUARANTINED } from './errors.js';
import type { GroupContext } from './group-context.js';
import { LagMonitor } from './lag-monitor.js';
import { Administration } from './membership/administration.js';
import { Applicants } from './membership/applicants.js';
import type { Fence } from './membership/fence.js';
import { Formation } from './membership/formation.js';
import { LeaderChanges } from './membership/leader-changes.js';
import { formatAddress } from './membership/member-addresses.js';
import { MemberHealth } from './membership/member-health.js';
import { Members } from './membership/members.js';
import { OwnCluster } from './membership/own-cluster.js';
import type { PeerCheck } from './membership/peer-check.js';
import type { TimelineGuard } from './membership/timeline-guard.js';
import { Reads } from './reads.js';
import { Replica, type ReplicaParts } from './replica.js';
import { DataCopies } from './snapshots/data-copies.js';
import { Integrity } from './snapshots/integrity.js';
import { OwnSnapshots } from './snapshots/own-snapshots.js';
import { ServedSnapshots } from './snapshots/served-snapshots.js';
import { SnapshotBase } from './snapshots/snapshot-base.js';
import { SnapshotSchedule } from './snapshots/snapshot-schedule.js';
import { StateTransfer } from './snapshots/state-transfer.js';
import { Staleness } from './staleness.js';
import { SubscriberCounts } from './subscriber-counts.js';
import { VoterClocks } from './voter-clocks.js';
import { Applier } from './writes/applier.js';
import { DurableStream } from './writes/durable-stream.js';
import { EntryApplier } from './writes/entry-applier.js';
import { EntryMaker } from './writes/entry-maker.js';
import { WritePath } from './writes/write-path.js';

export interface AssemblyOptions {
  readonly config: Config;
  readonly limits: ReplicationLimits;
  /** The highest feature level this program supports. */
  readonly level: number;
  readonly platform: Platform;
  readonly profile: MemberProfile;
  readonly logger: Logger;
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
  /** See OwnOperationsParts. */
  readonly replaceKey: (() => Promise<string>) | null;
  readonly onTurnStart: () => void;
  readonly onTurnEnd: () => void;
  readonly onGap: () => void;
  readonly fatal: (error: unknown) => void;
}

type MembershipParts = Pick<GroupParts, 'members' | 'changes' | 'capacities'>;
type DataPathParts = Pick<
  GroupParts,
  'clocks' | 'writes' | 'reads' | 'durable' | 'lag' | 'applier' | 'integrity' | 'diskMonitor'
>;
type SnapshotParts = Pick<GroupParts, 'base' | 'own' | 'served' | 'transfer' | 'copies'>;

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
  const { config, platform, logger, opened, links, net, fatal } = options;
  const { machine, store, stable, space } = opened;
  const { clock, disk } = platform;
  const nodeId = config.raftNodeId;
  const time = timeOf(options);
  const maker = new EntryMaker(time, platform.entropy);
  const firstRoster: LeaderChanges['firstRoster'] = (initial) => changes.firstRoster(initial);
  const core = startCore({ ...options, maker, firstRoster });
  const schedule = (): void => replica.schedule();
  const context = {
    nodeId,
    core,
    machine,
    store,
    links,
    clock,
    disk,
    net,
    logger,
    schedule,
    fatal,
  };
  installMachineHooks(context);
  const membership = makeMembership(options, context);
  const { members, changes } = membership;
  const dataPath = makeDataPath(options, context, time, maker);
  const parts = {
    ...context,
    ...membership,
    ...dataPath,
    ...makeAdministration(options, context, membership, dataPath, time),
    stable,
    space,
    time,
    staleness: new Staleness(context),
    subscribers: new SubscriberCounts(context),
    onTurnStart: options.onTurnStart,
    onTurnEnd: options.onTurnEnd,
    onGap: options.onGap,
    tickMs: tickMsOf(config),
    requestTimeoutMs: config.writeTimeout,
    leaseReads: config.raftLeaseReads,
    raftEnabled: config.raftEnabled,
    respAddress: members.identity().respAddress,
    known: options.settled.members,
  };
  const all = { ...parts, ...makeSnapshots(parts, options) };
  const replica = new Replica(all);
  return { ...all, replica };
}

function makeDataPath(
  options: AssemblyOptions,
  context: GroupContext,
  time: ClusterTime,
  maker: EntryMaker,
): DataPathParts {
  const { config, opened } = options;
  const { stable, space } = opened;
  const { nodeId, core, machine, store, links, clock, logger, schedule, fatal } = context;
  const origin = originName(nodeId, opened.uuid);
  const clocks = new VoterClocks({ ...context, time });
  const writes = new WritePath({
    ...context,
    origin,
    incarnation: opened.incarnation,
    maker,
    time,
    clocks,
  });
  const reads = new Reads((id) => core.readIndex(id));
  writes.proposals.onFirstApply = () => reads.becomeCurrent();
  const durable = new DurableStream({
    saveHardState: ({ term, vote }) => stable.saveHardState(term, vote),
    appendRecords: (records, done) => store.append(records, done),
    fatal,
  });
  const entries = new EntryApplier(machine, config.skipEntry, logger);
  const onQuarantine = (): void => {
    writes.proposals.failAll();
    reads.failAll(QUARANTINED);
    options.onGap();
    schedule();
  };
  const onBehind = (): void => {
    writes.proposals.refuseQueued(BEHIND);
    reads.failAll(BEHIND);
  };
  return {
    clocks,
    writes,
    reads,
    durable,
    lag: new LagMonitor({ ...context, onBehind }),
    applier: new Applier(core, machine, entries, writes.proposals, clock),
    integrity: new Integrity({ ...context, onQuarantine }),
    diskMonitor: new DiskMonitor({
      ...context,
      space,
      flush: () => (durable.oldest === null ? null : durable.oldest + store.steps),
      stallTicks: electionTicksOf(config),
      isUp: (id) => links.isUp(id),
      tellPeer: (to, state) => links.sendDiskState(to, state),
    }),
  };
}

function makeAdministration(
  options: AssemblyOptions,
  context: GroupContext,
  membership: MembershipParts,
  { lag, integrity, diskMonitor }: DataPathParts,
  time: ClusterTime,
): Pick<GroupParts, 'administration' | 'applicants' | 'ownCluster' | 'formation'> {
  const { members } = membership;
  const isHealthy = (): boolean => {
    const { full, stalled } = diskMonitor.own;
    return !(full || stalled || integrity.quarantined || lag.behind || lag.unsure);
  };
  const administration = new Administration({
    ...options,
    ...context,
    ...membership,
    isHealthy,
    time,
    newUuid: () => options.platform.entropy.uuid(),
  });
  return {
    administration,
    applicants: new Applicants({ ...context, administration, members }),
    ownCluster: new OwnCluster({ ...options, ...context, administration }),
    formation: new Formation({
      ...options,
      ...context,
      known: options.settled.members,
      without: options.config.raftFormWithout,
    }),
  };
}

function installMachineHooks({ machine, core, links, logger }: GroupContext): void {
  machine.onBug = (command, error) => {
    logger.error('Bug in a command', { command, error: String(error) });
  };
  machine.onStop = stopThread;
  machine.onScript = () => {
    if (machine.level >= SCRIPT_LIVENESS_LEVEL) links.enterScript();
  };
  machine.onLongScript = () => {
    for (const message of core.commitNotices()) links.send(message);
    links.flush();
  };
}

/** The cluster clock, which starts no earlier than the latest timestamp in the log. */
function timeOf({ opened, platform }: AssemblyOptions): ClusterTime {
  const time = new ClusterTime(platform.clock);
  time.note(opened.machine.time);
  for (const { body } of opened.entries) time.note(body.record.time);
  return time;
}

function makeMembership(options: AssemblyOptions, context: GroupContext): MembershipParts {
  const { config, platform, opened, settled } = options;
  const { advertiseAddr, raftAdvertiseAddr } = config;
  const parts = {
    ...options,
    ...context,
    uuid: opened.uuid,
    respAddress: formatAddress(advertiseAddr.host, advertiseAddr.port),
    raftAddress: formatAddress(raftAdvertiseAddr.host, raftAdvertiseAddr.port),
    known: settled.members,
    health: new MemberHealth(context),
    newUuid: () => platform.entropy.uuid(),
  };
  const members = new Members(parts);
  const capacities = new Capacities(context, options.peerCheck, reportedCapacity(options.profile));
  return { members, capacities, changes: new LeaderChanges({ ...parts, members, capacities }) };
}

function makeSnapshots(
  parts: Omit<GroupParts, keyof SnapshotParts | 'replica'>,
  { config, limits, opened, peerCheck, profile, timelines }: AssemblyOptions,
): SnapshotParts {
  const { clock, machine, store, members, links, reads, writes } = parts;
  const entriesKept = config.raftSnapshotThreshold;
  const policy = {
    intervalWrites: config.snapshotIntervalCmds,
    intervalMs: config.snapshotIntervalTime,
    intervalMsMin: config.snapshotMinInterval,
  };
  const base = new SnapshotBase(opened.snapshot);
  const due = new SnapshotSchedule(policy, clock, machine, store, parts.capacities);
  const own = new OwnSnapshots({
    ...parts,
    base,
    due,
    entriesKept,
    appendCheckpoint: () => writes.proposeEmpty('checkpoint'),
  });
  const served = new ServedSnapshots({
    ...parts,
    base,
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
    parts.time.note(machine.time);
    parts.onGap();
    // No entry may follow that would wake the reads that wait for this index.
    reads.applied(machine.appliedIndex);
    writes.stateReplaced();
  };
  const { program } = profile;
  const copies = new DataCopies({ ...parts, base, own, program, status: () => members.status() });
  const sharesTimeline = (id: string): boolean =>
    links.identityOf(id)?.timeline?.id === timelines.current?.id;
  const transfer = new StateTransfer({ ...parts, base, due, onInstalled, sharesTimeline });
  return { base, own, served, transfer, copies };
}
