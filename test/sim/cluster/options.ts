// What a seed determines. First it draws the configuration (swarm testing: which faults exist, how
// large the group is, how small its limits are), then the run.

import type { Rng } from '../../../src/store/base/rng.js';
import {
  REPLICATION_LIMITS,
  type ReplicationLimits,
} from '../../../src/store/member/boot/start-core.js';
import type { DiskOptions } from './disk.js';
import type { NetOptions } from './net.js';
import type { ZoneLayout } from './zone-layouts.js';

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
  'deposeAndSave',
  'crashAtAdmission',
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

export function isMembershipFault(fault: Fault): boolean {
  return MEMBERSHIP.has(fault);
}

/** Faults that need other options of their profiles, such as more hosts or frequent snapshots. */
const PROFILE_FAULTS: ReadonlySet<Fault> = new Set([
  'crashAtAdmission',
  ...MEMBERSHIP,
  'misroute',
  'impostor',
  'deposeAndSave',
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
  /** Large values go into lists, which a snapshot then reads through undo logs. */
  readonly largeLists: boolean;
  /** Nodes are started with memory limits and eviction policies, and clients change them. */
  readonly limitsMemory: boolean;
  readonly scripts: boolean;
  /** The feature that additional clients exercise; see features.ts. */
  readonly feature: Feature | null;
}

export interface Options {
  readonly nodes: number;
  /** Nodes waiting to be added. */
  readonly spares: number;
  /** Zones, priorities and roles of the nodes. With it, leaders change the voters by themselves. */
  readonly layout?: ZoneLayout;
  /** There is a second cluster whose members have the same ids. */
  readonly hasForeignCluster: boolean;
  /** In the end, members outside of the healed core stay cut off in one direction. */
  readonly permanentCuts: boolean;
  /** Simulated duration of the phase with faults, ms. */
  readonly durationMs: number;
  readonly electionMs: number;
  /** If set, a member draws one of these at each start, instead of using `electionMs`. */
  readonly electionChoicesMs?: readonly number[];
  readonly heartbeatMs: number;
  readonly writeTimeoutMs: number;
  /** Members that lost their keys rejoin with the cluster secret instead of being readmitted. */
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
  /** Largest relative deviation of a host's clock rate from simulated time. */
  readonly drift: number;
  /** Microseconds by which each reading advances a clock. */
  readonly readingCost: number;
  /** The wall clocks of a minority are wrong, and only those clocks jump; see key-times.ts. */
  readonly skewsMinorityClocks: boolean;
  readonly faults: readonly Fault[];
  /** Mean time between faults, ms. */
  readonly faultEveryMs: number;
  readonly pauseMaxMs: number;
  /** If true, a leader change during the fault phase fails the run. */
  readonly leaderStays: boolean;
  readonly workload: WorkloadOptions;
}

export function pick<T>(rng: Rng, ...from: readonly T[]): T {
  return from[rng.below(from.length)]!;
}

export function drawSwarm(rng: Rng): Omit<Options, 'durationMs'> {
  const electionMs = pick(rng, 300, 500, 1000);
  return {
    nodes: pick(rng, 1, 2, 3, 3, 3, 4, 5),
    spares: 0,
    hasForeignCluster: false,
    permanentCuts: rng.below(4) === 0,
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
      ...REPLICATION_LIMITS,
      appendBytesMax: pick(rng, 1, 300, 5000, 2 ** 20),
      inflightMessagesMax: pick(rng, 1, 2, 8, 64),
      uncommittedBytesMax: pick(rng, 1, 2000, 2 ** 30),
      unappliedBytesMax: pick(rng, 1000, 10_000, 2 ** 26),
      snapshotChunkBytes: pick(rng, 100, 1000, 2 ** 18),
      logPieceBytes: 2 ** 18,
      ringBytes: pick(rng, 2 ** 14, 2 ** 15, 2 ** 17),
    },
    net: drawNet(rng),
    disk: drawDisk(rng),
    drift: pick(rng, 0, 0, 0.01, 0.05),
    readingCost: pick(rng, 1, 1, 50, 2000),
    skewsMinorityClocks: false,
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
      largeLists: false,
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
    timeoutMicros: pick(rng, 1_000_000, 5_000_000, 20_000_000),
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
