// What a seed determines. First it draws the configuration (swarm testing: which faults exist, how
// large the group is, how small its limits are), then the run. A profile narrows the draw to a
// schedule that finds one kind of bug.

import type { Rng } from '../../../src/base/rng.js';
import type { ReplicationLimits } from '../../../src/replica/boot/start-core.js';
import type { DiskOptions } from './disk.js';
import type { NetOptions } from './net.js';

export const FAULTS = [
  'powerCut',
  'kill',
  'powerCutAll',
  'crashInOperation',
  'crashAtElection',
  'powerCutLeader',
  'restart',
  'pause',
  'pauseLeader',
  'busy',
  'partition',
  'isolateLeader',
  'oneWay',
  'clog',
  'swizzle',
  'heal',
  'reset',
  'failSync',
  'failRead',
  'diskFull',
  'stall',
  'clockStep',
  'save',
  'wipe',
  'rot',
  'transfer',
  'clogReset',
  'clogTransfer',
  'transferCut',
  'killThenCut',
  'wipeWitness',
  'pauseIsolated',
  'rotLive',
  'rotBase',
  'misdirect',
  'loseLog',
  'loseStable',
  'demote',
  'promote',
  'addPeer',
  'removePeer',
  'replacePeer',
  'replaceCut',
  'resetPeer',
  'misroute',
  'corruptMemory',
  'rotateKey',
  'impostor',
] as const;
export type Fault = (typeof FAULTS)[number];

/**
 * Faults that change the voters. With them, other rules decide which hosts may be damaged and which
 * are healed first.
 */
const MEMBERSHIP: ReadonlySet<Fault> = new Set([
  'demote',
  'promote',
  'addPeer',
  'removePeer',
  'replacePeer',
  'replaceCut',
  'resetPeer',
]);

export function isOfMembership(fault: Fault): boolean {
  return MEMBERSHIP.has(fault);
}

/** Faults that need other options of their profiles, such as more hosts or frequent snapshots. */
const PROFILE_FAULTS: ReadonlySet<Fault> = new Set([
  ...MEMBERSHIP,
  'misroute',
  'impostor',
  'corruptMemory',
  'transferCut',
  'killThenCut',
  'wipeWitness',
]);

/** Features with clients of their own. */
export type Feature = 'blocking' | 'messages' | 'caches' | 'groups' | 'users';

export interface WorkloadOptions {
  readonly clientsPerNode: number;
  /** Longest pause of a client between two bursts, ms. */
  readonly thinkMs: number;
  readonly burstMax: number;
  /** Longest pause of a client between WATCH and MULTI, ms. */
  readonly watchMs: number;
  readonly keys: number;
  /** Bytes of a large value; 0 for none. */
  readonly largeValue: number;
  /** Nodes are started with memory limits and eviction policies, and clients change them. */
  readonly limitsMemory: boolean;
  readonly scripts: boolean;
  /** Other clients use it, and those that write send what it needs; see features.ts. */
  readonly feature: Feature | null;
}

export interface Options {
  readonly nodes: number;
  /** Nodes waiting to be added. */
  readonly spares: number;
  /** There is a second cluster whose members have the same ids. */
  readonly strangers: boolean;
  /** In the end, members outside of the healed core stay cut off in one direction. */
  readonly lastCut: boolean;
  /** Simulated duration of the phase with faults, ms. */
  readonly durationMs: number;
  readonly electionMs: number;
  readonly heartbeatMs: number;
  readonly writeTimeoutMs: number;
  /** Members that lost their keys return by a secret; otherwise an operator readmits them. */
  readonly secret: boolean;
  /** Reads use leases instead of a round of heartbeats each. */
  readonly leases: boolean;
  readonly snapshotWrites: number;
  readonly snapshotMinMs: number;
  readonly entriesKept: number;
  readonly segmentBytes: number;
  /** Bytes of log segments kept from before the snapshot. */
  readonly historyBytes: number;
  readonly limits: ReplicationLimits;
  readonly net: NetOptions;
  readonly disk: DiskOptions;
  /** Largest relative difference between the clock rates of two hosts. */
  readonly drift: number;
  /** Microseconds by which each reading advances a clock. */
  readonly readingCost: number;
  /** The wall clocks of a minority are wrong, and only these step; see key-times.ts. */
  readonly rightMajority: boolean;
  readonly faults: readonly Fault[];
  /** Mean time between faults, ms. */
  readonly faultEveryMs: number;
  readonly pauseMaxMs: number;
  /** No fault is a reason to replace the leader. */
  readonly leaderStays: boolean;
  readonly workload: WorkloadOptions;
}

type Narrowing = (options: Options, rng: Rng) => Partial<Options>;

function pick<T>(rng: Rng, ...from: readonly T[]): T {
  return from[rng.below(from.length)]!;
}

/** Clients of a feature, while leaders change and members receive snapshots. */
function featured(feature: Feature): Narrowing {
  return (options, rng) => ({
    nodes: pick(rng, 2, 3, 3),
    snapshotWrites: pick(rng, 0, 20),
    snapshotMinMs: 1,
    entriesKept: pick(rng, 0, 10),
    historyBytes: 0,
    faults: ['kill', 'isolateLeader', 'partition', 'pause', 'transfer', 'heal', 'heal'],
    faultEveryMs: pick(rng, 2, 4) * options.electionMs,
    workload: { ...options.workload, feature, keys: 6, thinkMs: 50, largeValue: 0 },
  });
}

/** Clients without pauses on few keys, so that even a short moment of stale reads is noticed. */
function eager(options: Options, rng: Rng): WorkloadOptions {
  return {
    ...options.workload,
    clientsPerNode: 3,
    thinkMs: pick(rng, 20, 50),
    burstMax: 1,
    keys: pick(rng, 1, 2),
    largeValue: 0,
  };
}

const PROFILES = {
  /** All options as drawn. */
  swarm: () => ({}),
  /** No faults: what fails here is an ordinary bug. */
  calm: () => ({ faults: [] }),
  /** Leaders in a minority, lost updates. */
  partition: (_, rng) => ({
    nodes: pick(rng, 3, 5),
    faults: ['partition', 'isolateLeader', 'oneWay', 'heal'],
    faultEveryMs: pick(rng, 300, 1000, 3000),
  }),
  /** Slow commands, and large values on slow links and disks. The leader makes progress. */
  busy: (options, rng) => ({
    nodes: pick(rng, 3, 3, 5),
    leaderStays: true,
    faults: ['busy'],
    faultEveryMs: pick(rng, 1, 4) * options.electionMs,
    pauseMaxMs: 6 * options.electionMs,
    snapshotWrites: 0,
    limits: { ...options.limits, uncommittedBytesMax: 2 ** 30, logPieceBytes: 50_000 },
    net: { ...options.net, bytesPerMs: pick(rng, 1000, 5000, Number.POSITIVE_INFINITY) },
    disk: { ...options.disk, bytesPerMs: pick(rng, 5000, 20_000, Number.POSITIVE_INFINITY) },
    workload: { ...options.workload, largeValue: pick(rng, 0, 2_000_000), keys: 3 },
  }),
  /** Stale reads from a leader that was paused. */
  pause: (options, rng) => ({
    nodes: pick(rng, 3, 3, 5),
    faults: ['pauseLeader', 'pauseIsolated', 'pauseIsolated', 'pause', 'clockStep'],
    faultEveryMs: 4 * options.electionMs,
    workload: eager(options, rng),
    pauseMaxMs: 4 * options.electionMs,
  }),
  /** Members whose clocks are wrong, step and drift become leaders. Keys must expire in time. */
  clocks: (options, rng) => ({
    nodes: pick(rng, 3, 3, 4, 5),
    rightMajority: true,
    drift: pick(rng, 0, 0.01),
    readingCost: 1,
    faults: ['clockStep', 'transfer', 'isolateLeader', 'powerCutAll', 'kill', 'pauseLeader'],
    faultEveryMs: pick(rng, 1, 3) * options.electionMs,
    pauseMaxMs: 4 * options.electionMs,
  }),
  /** Stale reads from a leader whose lease expired unnoticed, or was transferred. */
  lease: (options, rng) => ({
    nodes: pick(rng, 3, 3, 5),
    leases: true,
    drift: pick(rng, 0, 0.01),
    faults: ['pauseIsolated', 'isolateLeader', 'transferCut', 'transferCut', 'restart', 'oneWay'],
    faultEveryMs: 3 * options.electionMs,
    workload: eager(options, rng),
    pauseMaxMs: 4 * options.electionMs,
  }),
  /** Power cuts in the middle of operations, on one host or on all. */
  crash: (_, rng) => ({
    faults: ['powerCut', 'powerCutAll', 'crashInOperation', 'crashInOperation', 'kill'],
    faultEveryMs: pick(rng, 300, 1000, 2000),
  }),
  /** Members lose power before their vote is durable. */
  election: (options, rng) => ({
    nodes: pick(rng, 2, 3, 3, 5),
    faults: ['crashAtElection', 'crashAtElection', 'powerCutLeader', 'isolateLeader', 'heal'],
    faultEveryMs: options.electionMs,
    disk: { ...options.disk, syncMax: 20_000 },
  }),
  /** Frequent snapshots, and crashes while they are installed. */
  snapshot: (options, rng) => ({
    nodes: pick(rng, 3, 3, 5),
    snapshotWrites: pick(rng, 5, 20, 50),
    snapshotMinMs: 1,
    entriesKept: pick(rng, 0, 1, 5),
    historyBytes: pick(rng, 0, 0, 3000),
    segmentBytes: pick(rng, 500, 3000, 20_000),
    faults: [
      'crashInOperation',
      'crashInOperation',
      'isolateLeader',
      'powerCut',
      'kill',
      'pause',
      'save',
      'heal',
      'reset',
    ],
    faultEveryMs: options.electionMs,
  }),
  /** A single voter: it must not acknowledge a write before its own disk has it. */
  single: (options, rng) => ({
    disk: { ...options.disk, syncMin: 5000, syncMax: pick(rng, 20_000, 100_000) },
    workload: eager(options, rng),
    nodes: pick(rng, 1, 1, 2),
    faults: ['powerCut', 'crashInOperation', 'kill', 'save'],
    faultEveryMs: pick(rng, 300, 1000),
  }),
  /**
   * Leaders change between minorities of five nodes, which leaves long conflicting tails (Raft
   * paper, figure 8).
   */
  rotate: (options) => ({
    nodes: 5,
    faults: ['isolateLeader', 'isolateLeader', 'kill', 'powerCut', 'heal'],
    faultEveryMs: options.electionMs,
  }),
  /** Members far behind catch up from old segments whose tails were replaced. */
  history: (options, rng) => ({
    nodes: pick(rng, 3, 5, 5),
    snapshotWrites: pick(rng, 3, 10),
    snapshotMinMs: 1,
    entriesKept: pick(rng, 0, 1),
    historyBytes: pick(rng, 3000, 10_000_000),
    segmentBytes: pick(rng, 500, 3000, 50_000),
    faults: ['isolateLeader', 'isolateLeader', 'kill', 'powerCut', 'heal'],
    faultEveryMs: options.electionMs,
  }),
  /** Deposed leaders whose conflicting tails are longer than the snapshots of the others. */
  divergent: (options, rng) => ({
    nodes: 3,
    snapshotWrites: 1,
    snapshotMinMs: 1,
    entriesKept: 0,
    historyBytes: 0,
    limits: { ...options.limits, uncommittedBytesMax: 2 ** 30 },
    workload: {
      ...options.workload,
      clientsPerNode: 6,
      thinkMs: 200,
      burstMax: 2,
      largeValue: 300_000,
      keys: 3,
    },
    faults: ['isolateLeader', 'isolateLeader', 'isolateLeader', 'heal', 'kill'],
    faultEveryMs: pick(rng, 1, 2) * options.electionMs,
  }),
  /** Long cuts in one direction only. */
  asymmetric: (options, rng) => ({
    nodes: pick(rng, 3, 3, 5),
    lastCut: true,
    faults: ['oneWay', 'oneWay', 'heal', 'clog', 'reset'],
    faultEveryMs: 3 * options.electionMs,
  }),
  /** Leadership transfers whose messages are late. */
  transfer: (options, rng) => ({
    nodes: pick(rng, 3, 3, 5),
    faults: ['clogTransfer', 'clogTransfer', 'transfer', 'isolateLeader', 'heal', 'kill'],
    faultEveryMs: 3 * options.electionMs,
    workload: { ...options.workload, thinkMs: pick(rng, 200, 800) },
  }),
  /** Disks that fail, fill up and stall. */
  disk: (_, rng) => ({
    faults: ['failSync', 'failRead', 'diskFull', 'stall', 'crashInOperation'],
    faultEveryMs: pick(rng, 500, 2000),
  }),
  /** Voters become learners and voters again, and leadership is transferred, during partitions. */
  membership: (options, rng) => ({
    nodes: pick(rng, 3, 3, 4, 5),
    faults: [
      'transfer',
      'demote',
      'promote',
      'promote',
      'isolateLeader',
      'heal',
      'kill',
      'powerCut',
    ],
    faultEveryMs: 2 * options.electionMs,
  }),
  /** Members are added, removed and replaced during partitions and crashes. */
  spares: (options, rng) => ({
    nodes: pick(rng, 1, 2, 3, 3),
    spares: pick(rng, 1, 2, 2),
    faults: [
      'addPeer',
      'addPeer',
      'removePeer',
      'replacePeer',
      'resetPeer',
      'resetPeer',
      'demote',
      'promote',
      'transfer',
      'isolateLeader',
      'partition',
      'heal',
      'kill',
      'powerCut',
      'wipe',
    ],
    faultEveryMs: pick(rng, 1, 2, 3) * options.electionMs,
  }),
  /** A member's data in memory differs from the log. Checkpoints detect it, and it is rebuilt. */
  memory: (options, rng) => ({
    nodes: pick(rng, 3, 3, 5),
    snapshotWrites: pick(rng, 5, 10, 20),
    snapshotMinMs: 1,
    entriesKept: pick(rng, 0, 10, 1000),
    limits: { ...options.limits, inflightMessagesMax: pick(rng, 1, 2, 8) },
    faults: ['corruptMemory', 'isolateLeader', 'heal', 'kill', 'reset'],
    faultEveryMs: 2 * options.electionMs,
  }),
  /**
   * A process is killed in the middle of a step, and its host loses power soon after the restart.
   */
  names: (_, rng) => ({
    nodes: pick(rng, 1, 3),
    snapshotWrites: pick(rng, 3, 10),
    snapshotMinMs: 1,
    entriesKept: pick(rng, 0, 10),
    segmentBytes: pick(rng, 500, 3000),
    faults: ['killThenCut', 'killThenCut', 'killThenCut', 'save'],
    faultEveryMs: pick(rng, 300, 1000),
  }),
  /** Snapshots sent over connections that keep breaking. */
  stream: (options, rng) => ({
    nodes: pick(rng, 3, 3, 5),
    snapshotWrites: pick(rng, 5, 20),
    snapshotMinMs: 1,
    entriesKept: 0,
    historyBytes: 0,
    limits: { ...options.limits, snapshotChunkBytes: pick(rng, 100, 500) },
    net: { ...options.net, pieceMax: 0, delayMin: 2000, delayMax: 20_000 },
    workload: { ...options.workload, largeValue: pick(rng, 5000, 60_000), keys: 10 },
    faults: [
      'reset',
      'reset',
      'reset',
      'reset',
      'reset',
      'reset',
      'clogReset',
      'isolateLeader',
      'powerCut',
      'heal',
    ],
    faultEveryMs: pick(rng, 50, 150),
  }),
  /** Partitions and crashes during a joint membership. */
  joint: (options, rng) => ({
    nodes: pick(rng, 2, 3, 3),
    spares: 2,
    disk: { ...options.disk, syncMax: pick(rng, 3000, 50_000) },
    faults: [
      'replaceCut',
      'replaceCut',
      'replaceCut',
      'addPeer',
      'resetPeer',
      'resetPeer',
      'heal',
      'kill',
    ],
    faultEveryMs: 2 * options.electionMs,
  }),
  /** Like `memory`, with slow transfers of data from several members. */
  rebuild: (options, rng) => ({
    nodes: pick(rng, 3, 5),
    snapshotWrites: pick(rng, 10, 20),
    snapshotMinMs: 1,
    limits: { ...options.limits, snapshotChunkBytes: 100 },
    net: { ...options.net, pieceMax: 0, delayMin: 2000, delayMax: 20_000 },
    workload: { ...options.workload, largeValue: 60_000, keys: 10 },
    faults: ['corruptMemory', 'corruptMemory', 'reset', 'heal'],
    faultEveryMs: 2 * options.electionMs,
  }),
  /** Another cluster, or a node without the member's key, answers at addresses of this one. */
  strangers: (options, rng) => ({
    nodes: pick(rng, 2, 3, 3),
    strangers: true,
    faults: ['misroute', 'misroute', 'impostor', 'impostor', 'heal', 'kill', 'isolateLeader'],
    faultEveryMs: 2 * options.electionMs,
  }),
  /** Members lose their data, or find it damaged, and rejoin. */
  amnesia: (options, rng) => ({
    nodes: pick(rng, 3, 3, 4, 5),
    faults: [
      'wipe',
      'wipe',
      'rot',
      'rotLive',
      'misdirect',
      'loseLog',
      'loseStable',
      'powerCut',
      'isolateLeader',
      'heal',
      'kill',
    ],
    faultEveryMs: 2 * options.electionMs,
  }),
  /** A member needs a snapshot that has rotted since it was written. */
  rotten: (options, rng) => ({
    nodes: pick(rng, 3, 3, 5),
    snapshotWrites: 0,
    entriesKept: 0,
    historyBytes: 0,
    segmentBytes: pick(rng, 500, 5000),
    faults: ['rotBase', 'rotBase', 'rotBase', 'transfer', 'heal', 'reset'],
    faultEveryMs: 4 * options.electionMs,
  }),
  /** A member that was away meets one that lost its data, without any other member. */
  witness: (options) => ({
    nodes: 3,
    faults: ['wipeWitness', 'wipeWitness', 'heal'],
    faultEveryMs: 3 * options.electionMs,
  }),
  /** Links are blocked one by one and reopened in another order. */
  swizzle: (options) => ({
    faults: ['swizzle', 'clogReset', 'clogReset', 'clog', 'reset', 'kill', 'powerCut'],
    faultEveryMs: 2 * options.electionMs,
  }),
  /** Memory limits and eviction policies that differ by node at first and change under load. */
  settings: (options, rng) => ({
    nodes: pick(rng, 1, 3, 3, 5),
    faults: ['isolateLeader', 'transfer', 'kill', 'powerCut', 'save', 'heal'],
    faultEveryMs: 2 * options.electionMs,
    workload: { ...options.workload, limitsMemory: true, keys: pick(rng, 10, 40) },
  }),
  blocking: featured('blocking'),
  messages: featured('messages'),
  caches: featured('caches'),
  groups: featured('groups'),
  users: featured('users'),
  formation: (_, rng) => ({ nodes: pick(rng, 2, 3, 3, 4, 5), faults: [] }),
  slots: (_, rng) => ({
    nodes: pick(rng, 1, 3, 3),
    faults: [],
    writeTimeoutMs: pick(rng, 700, 3000),
  }),
  /** Scripts in the workload. Each node loads an interpreter, so starts are slow. */
  scripts: (options, rng) => ({
    nodes: 3,
    faults: ['kill', 'isolateLeader', 'heal'],
    faultEveryMs: pick(rng, 2000, 5000),
    workload: { ...options.workload, scripts: true },
  }),
} satisfies Record<string, Narrowing>;

export type ProfileName = keyof typeof PROFILES;
export const PROFILE_NAMES = Object.keys(PROFILES) as ProfileName[];

export function drawOptions(rng: Rng, profile: ProfileName, durationMs: number): Options {
  const drawn = { ...drawSwarm(rng), durationMs };
  const narrow: Narrowing = PROFILES[profile];
  return { ...drawn, ...narrow(drawn, rng) };
}

function drawSwarm(rng: Rng): Omit<Options, 'durationMs'> {
  const electionMs = pick(rng, 300, 500, 1000);
  return {
    nodes: pick(rng, 1, 2, 3, 3, 3, 4, 5),
    ...{ spares: 0, strangers: false },
    lastCut: rng.below(4) === 0,
    electionMs,
    heartbeatMs: electionMs / pick(rng, 3, 4, 5),
    writeTimeoutMs: pick(rng, 1000, 3000, 10_000),
    leases: rng.below(4) === 0,
    snapshotWrites: pick(rng, 0, 5, 30, 200),
    snapshotMinMs: pick(rng, 1, 200, 2000),
    entriesKept: pick(rng, 0, 1, 10, 1000),
    segmentBytes: pick(rng, 500, 5000, 50_000, 1_000_000),
    historyBytes: pick(rng, 0, 5000, 10_000_000),
    limits: {
      appendBytesMax: pick(rng, 1, 300, 5000, 2 ** 20),
      inflightMessagesMax: pick(rng, 1, 2, 8, 64),
      uncommittedBytesMax: pick(rng, 1, 2000, 2 ** 30),
      snapshotChunkBytes: pick(rng, 100, 1000, 2 ** 18),
      logPieceBytes: 2 ** 18,
    },
    net: drawNet(rng),
    disk: drawDisk(rng),
    drift: pick(rng, 0, 0, 0.01, 0.05),
    readingCost: pick(rng, 1, 1, 50, 2000),
    rightMajority: false,
    faults: drawFaults(rng),
    faultEveryMs: pick(rng, 150, 500, 1500, 4000),
    pauseMaxMs: pick(rng, 100, 2000, 10_000),
    leaderStays: false,
    workload: {
      clientsPerNode: pick(rng, 1, 2, 3),
      thinkMs: pick(rng, 50, 200, 800),
      burstMax: pick(rng, 1, 1, 4, 10),
      watchMs: pick(rng, 0, 100, 1000),
      keys: pick(rng, 1, 3, 10, 40),
      largeValue: pick(rng, 0, 0, 5000, 60_000),
      limitsMemory: false,
      scripts: false,
      feature: null,
    },
    secret: rng.below(4) > 0,
  };
}

function drawNet(rng: Rng): NetOptions {
  const delayMin = pick(rng, 50, 200, 1000);
  return {
    bytesPerMs: Number.POSITIVE_INFINITY,
    delayMin,
    delayMax: delayMin * pick(rng, 1, 2, 10),
    lateOneIn: pick(rng, 0, 0, 5, 100),
    lateMax: pick(rng, 20_000, 200_000),
    pieceMax: pick(rng, 0, 0, 3, 50),
    patience: pick(rng, 1_000_000, 5_000_000, 20_000_000),
  };
}

function drawDisk(rng: Rng): DiskOptions {
  return {
    syncMin: pick(rng, 50, 500),
    syncMax: pick(rng, 500, 3000, 20_000, 100_000),
    bytesPerMs: Number.POSITIVE_INFINITY,
    otherMax: pick(rng, 10, 200, 3000),
    crash: pick(rng, 'prefix', 'prefix', 'zeros', 'drop'),
    namesInOrder: rng.below(2) === 0,
  };
}

/** Half of the faults; in one seed of three only a few, which then happen often. */
function drawFaults(rng: Rng): Fault[] {
  const choice = FAULTS.filter((fault) => !PROFILE_FAULTS.has(fault));
  if (rng.below(3) > 0) return choice.filter(() => rng.below(2) === 0);
  return Array.from({ length: 1 + rng.below(3) }, () => choice[rng.below(choice.length)]!);
}
