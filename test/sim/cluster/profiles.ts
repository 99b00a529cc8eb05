// A profile narrows what a seed draws (options.ts) to a schedule that finds one kind of bug.

import type { Rng } from '../../../src/store/base/rng.js';
import { drawSwarm, type Feature, type Options, pick, type WorkloadOptions } from './options.js';
import { REPLICATED_LAYOUTS, ZONE_LAYOUTS } from './zone-layouts.js';

type ProfileOverrides = (options: Options, rng: Rng) => Partial<Options>;

/** Clients of a feature, while leaders change and members receive snapshots. */
function featureProfile(feature: Feature): ProfileOverrides {
  return (options, rng) => ({
    nodes: pick(rng, 2, 3, 3),
    snapshotWrites: pick(rng, 0, 20),
    snapshotMinMs: 1,
    entriesKept: pick(rng, 0, 10),
    historyBytes: 0,
    // These clients keep writing after the faults end. With one segment per entry they would
    // saturate every disk, and a lagging member could not write faster than the leader.
    segmentBytes: Math.max(options.segmentBytes, 5000),
    faults: ['kill', 'isolateLeader', 'partition', 'pause', 'transfer', 'heal', 'heal'],
    faultEveryMs: pick(rng, 2, 4) * options.electionMs,
    workload: { ...options.workload, feature, keys: 6, thinkMs: 50, largeValue: 0 },
  });
}

/** Frequent requests on few keys, so that even a brief window of stale reads is detected. */
function hotKeyWorkload(options: Options, rng: Rng): WorkloadOptions {
  return {
    ...options.workload,
    clientsPerNode: 3,
    thinkMs: pick(rng, 20, 50),
    burstMax: 1,
    keys: pick(rng, 1, 2),
    largeValue: 0,
  };
}

const sharded: ProfileOverrides = ({ net, workload }, rng) => ({
  workload: { ...workload, scripts: true },
  // With messages cut into a few bytes each, a run is over before its first migration.
  net: { ...net, pieceMax: pick(rng, 0, 0, 200) },
  nodes: pick(rng, 1, 3, 3),
  faults: [],
  writeTimeoutMs: pick(rng, 700, 3000),
});

/** For runs that choose their own faults (interrupted-migration.ts). */
const scripted: ProfileOverrides = ({ net, workload }) => ({
  workload: { ...workload, scripts: false, limitsMemory: false },
  net: { ...net, pieceMax: 0, lateOneIn: 0 },
  faults: [],
  electionMs: 1000,
  heartbeatMs: 250,
  readingCost: 1,
  writeTimeoutMs: 3000,
});

/** For pop-cluster.ts, whose checks rely on bounded delays. A lagging member gets a snapshot. */
const reliablePops: ProfileOverrides = (options, rng) => ({
  ...scripted(options, rng),
  snapshotWrites: pick(rng, 30, 200),
  snapshotMinMs: 1,
  entriesKept: 0,
  historyBytes: 0,
  segmentBytes: 50_000,
  drift: 0,
  net: {
    ...options.net,
    delayMax: Math.min(options.net.delayMax, 2000),
    pieceMax: 0,
    lateOneIn: 0,
    timeoutMicros: 60_000_000,
  },
  disk: { ...options.disk, syncMax: Math.min(options.disk.syncMax, 3000), otherMax: 200 },
  limits: { ...options.limits, snapshotChunkBytes: 2 ** 18 },
});

const PROFILES = {
  /** All options as drawn. In half of the runs, the members have different election timeouts. */
  swarm: ({ electionMs }, rng) =>
    pick(rng, {}, { electionChoicesMs: [electionMs, 2 * electionMs, 4 * electionMs] }),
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
    workload: hotKeyWorkload(options, rng),
    pauseMaxMs: 4 * options.electionMs,
  }),
  /** Members whose clocks are wrong, step and drift become leaders. Keys must expire in time. */
  clocks: (options, rng) => ({
    nodes: pick(rng, 3, 3, 4, 5),
    skewsMinorityClocks: true,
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
    workload: hotKeyWorkload(options, rng),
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
    // Only the smaller of the large values go into lists, which would otherwise grow too fast.
    workload: { ...options.workload, largeLists: options.workload.largeValue === 5000 },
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
    workload: hotKeyWorkload(options, rng),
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
  /** A conflicting tail reaches the new leader's only snapshot, before which the log is on disk. */
  tails: (options, rng) => ({
    nodes: 3,
    snapshotWrites: 0,
    entriesKept: 0,
    historyBytes: 10_000_000,
    limits: { ...options.limits, uncommittedBytesMax: 2 ** 30 },
    workload: { ...options.workload, clientsPerNode: 2, thinkMs: 800, burstMax: 1 },
    faults: ['deposeAndSave'],
    faultEveryMs: pick(rng, 2, 4) * options.electionMs,
  }),
  /** Long cuts in one direction only. */
  asymmetric: (options, rng) => ({
    nodes: pick(rng, 3, 3, 5),
    permanentCuts: true,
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
  'unauthorized-peers': (options, rng) => ({
    nodes: pick(rng, 2, 3, 3),
    hasForeignCluster: true,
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
  /** Only a lagging member and a member that lost its data remain available. */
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
  blocking: featureProfile('blocking'),
  messages: featureProfile('messages'),
  caches: featureProfile('caches'),
  groups: featureProfile('groups'),
  users: featureProfile('users'),
  formation: (_, rng) => ({ nodes: pick(rng, 2, 3, 3, 4, 5), faults: [] }),
  slots: sharded,
  /** Scripts in the workload. Each node loads an interpreter, so starts are slow. */
  scripts: (options, rng) => ({
    nodes: 3,
    faults: ['kill', 'isolateLeader', 'heal'],
    faultEveryMs: pick(rng, 2000, 5000),
    workload: { ...options.workload, scripts: true },
  }),
  /** Scripts that usually only read, on few keys. Nodes try them without the log. */
  optimistic: (options, rng) => ({
    nodes: 3,
    readingCost: 1,
    net: { ...options.net, delayMin: 200, delayMax: 2000, pieceMax: 0, lateOneIn: 0 },
    disk: { ...options.disk, syncMax: 3000 },
    faults: ['isolateLeader', 'pauseLeader', 'transfer', 'clog'],
    faultEveryMs: 2 * options.electionMs,
    pauseMaxMs: 3 * options.electionMs,
    workload: { ...hotKeyWorkload(options, rng), thinkMs: 100, burstMax: 2, scripts: true },
  }),
  /** Zones, priorities, read replicas, and spares that replace voters during long faults. */
  zones: ({ net, workload }, rng) => {
    const layout = pick(rng, ...ZONE_LAYOUTS);
    return {
      layout,
      nodes: layout.nodes.length,
      electionMs: 1000,
      heartbeatMs: 250,
      readingCost: 1,
      net: { ...net, pieceMax: 0, delayMax: pick(rng, net.delayMax, 30_000) },
      faults: [
        'pause',
        'pause',
        'pauseLeader',
        'partition',
        'oneWay',
        'powerCut',
        'restart',
        'stall',
        'transfer',
        'heal',
      ],
      faultEveryMs: pick(rng, 1000, 3000),
      pauseMaxMs: 15_000,
      workload: { ...workload, clientsPerNode: 1, largeValue: 0 },
    };
  },
  rebalance: sharded,
  stops: (options, rng) => ({
    ...sharded(options, rng),
    nodes: 3,
    snapshotWrites: pick(rng, 20, 100),
    snapshotMinMs: 1,
    historyBytes: 0,
  }),
  scan: (options, rng) => ({
    ...sharded(options, rng),
    nodes: 3,
    snapshotWrites: pick(rng, 20, 100),
    snapshotMinMs: 1,
    historyBytes: 0,
  }),
  /** Shards lose their voters during a migration, and their read replicas are promoted. */
  recovery: (options, rng) => {
    const layout = REPLICATED_LAYOUTS[rng.below(4) === 0 ? 1 : 0];
    return { ...scripted(options, rng), layout, nodes: layout.nodes.length };
  },
  /** A running or stopped shard is removed during a migration. */
  removal: (options, rng) => ({ ...scripted(options, rng), nodes: pick(rng, 1, 1, 3) }),
  /** Members crash at every disk operation of a restart that streams the log. */
  restart: (options, rng) => ({
    ...scripted(options, rng),
    nodes: pick(rng, 1, 3, 3),
    snapshotWrites: 0,
    segmentBytes: pick(rng, 5000, 50_000),
    disk: { ...options.disk, syncMax: 3000 },
    limits: {
      ...options.limits,
      uncommittedBytesMax: 2 ** 30,
      unappliedBytesMax: pick(rng, 1500, 4000),
    },
  }),
  /** Clients give up on a frozen or partitioned member, which then returns. */
  abandoned: (options, rng) => ({
    ...scripted(options, rng),
    nodes: pick(rng, 3, 3, 5),
    writeTimeoutMs: 2000,
    snapshotWrites: 0,
    drift: 0,
    net: { ...options.net, pieceMax: 0, lateOneIn: 0, timeoutMicros: 60_000_000 },
    disk: { ...options.disk, syncMax: 3000 },
  }),
  /** A member's log is truncated, or its whole disk is rolled back. */
  rollback: (options, rng) => ({
    ...scripted(options, rng),
    nodes: 3,
    snapshotWrites: 0,
    segmentBytes: 200_000,
    disk: { ...options.disk, syncMax: 3000 },
  }),
  /** A sync of a segment may take as long as many frames, so that the ring fills up. */
  ring: (options, rng) => ({
    ...scripted(options, rng),
    disk: { ...options.disk, syncMin: 100, syncMax: 1000, bytesPerMs: pick(rng, 300, Infinity) },
    limits: { ...options.limits, ringBytes: pick(rng, 2 ** 14, 2 ** 15) },
  }),
  /** A member's value file fails, rots or runs out of space. */
  bodies: (options, rng) => ({
    ...scripted(options, rng),
    snapshotWrites: 0,
    entriesKept: 1,
    historyBytes: 0,
    segmentBytes: 200_000,
    disk: { ...options.disk, syncMax: 3000 },
    limits: {
      ...options.limits,
      uncommittedBytesMax: 2 ** 30,
      snapshotChunkBytes: 2 ** 16,
      logPieceBytes: 2 ** 18,
      valueMemory: { bufferBytes: pick(rng, 0, 5000), memoryBytes: 140_000 },
    },
  }),
  feeds: (options, rng) => ({
    ...sharded(options, rng),
    snapshotWrites: pick(rng, 30, 200),
    snapshotMinMs: 1,
    entriesKept: 0,
    historyBytes: 0,
  }),
  /** New members join through a snapshot, and crash meanwhile. */
  joining: (options, rng) => ({
    nodes: 3,
    spares: 2,
    snapshotWrites: pick(rng, 5, 20),
    snapshotMinMs: 1,
    entriesKept: 0,
    historyBytes: 0,
    faults: ['addPeer', 'addPeer', 'removePeer', 'resetPeer', 'crashAtAdmission'],
    faultEveryMs: options.electionMs,
  }),
  /** Followers commit before their leader, while chosen messages are lost. */
  announcements: (options, rng) => ({
    ...scripted(options, rng),
    writeTimeoutMs: 10_000,
    snapshotWrites: 0,
    net: { ...options.net, delayMin: 200, delayMax: 2000, pieceMax: 0, lateOneIn: 0 },
    disk: { ...options.disk, syncMax: 3000 },
    limits: {
      ...options.limits,
      appendBytesMax: 2 ** 20,
      inflightMessagesMax: 16,
      uncommittedBytesMax: 2 ** 30,
    },
  }),
  /** Workers pop with `reliable_pops` while members fail and slots migrate. */
  pops: reliablePops,
  /** An episode for each rule of `reliable_pops`. */
  'pop-rules': (options, rng) => ({ ...reliablePops(options, rng), snapshotWrites: 0 }),
  /** The timeouts of a list's only consumer fall into stalls. */
  order: (options, rng) => ({
    ...scripted(options, rng),
    nodes: pick(rng, 1, 3, 3, 3, 5),
    electionChoicesMs: [500, 1000, 2000],
    heartbeatMs: 100,
    writeTimeoutMs: 10_000,
    pauseMaxMs: pick(rng, 900, 900, 2500),
    disk: { ...options.disk, syncMax: Math.min(options.disk.syncMax, 20_000) },
  }),
  /** Stale reads from a leader whose election timeout is longer than those of its followers. */
  timeouts: (options, rng) => ({
    ...scripted(options, rng),
    nodes: pick(rng, 3, 3, 5),
    leases: true,
    drift: pick(rng, 0, 0.04),
    heartbeatMs: 50,
    writeTimeoutMs: 10_000,
    electionChoicesMs: [120, 120, 500, 3000],
    disk: { ...options.disk, syncMax: 3000, otherMax: 200 },
  }),
  /** Pipelines of scripts, and pops, are split into several batches and entries amid failovers. */
  bursts: (options, rng) => ({
    nodes: 3,
    limits: { ...options.limits, batchCostMax: pick(rng, 1, 3), fullEntryCost: pick(rng, 1, 1, 4) },
    // No power cuts: a blocked client would not notice that its node is gone.
    faults: ['isolateLeader', 'pauseLeader', 'kill', 'transfer', 'heal'],
    faultEveryMs: 2 * options.electionMs,
    workload: { ...options.workload, scripts: true, burstMax: 30, feature: 'blocking' },
  }),
} satisfies Record<string, ProfileOverrides>;

export type ProfileName = keyof typeof PROFILES;
export const PROFILE_NAMES = Object.keys(PROFILES) as ProfileName[];

export function drawOptions(rng: Rng, profile: ProfileName, durationMs: number): Options {
  const drawn = { ...drawSwarm(rng), durationMs };
  const narrow: ProfileOverrides = PROFILES[profile];
  return { ...drawn, ...narrow(drawn, rng) };
}
