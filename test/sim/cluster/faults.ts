// Fault injection, with one function per fault. Only faults that were actually injected are
// counted.

import { rosterMember } from '../../../src/store/raft/roster.js';
import { CORRUPT_KEY, type SimHost } from './host.js';
import { RAFT_PORT } from './node-config.js';
import type { Fault } from './options.js';
import type { Simulation } from './simulation.js';

const SECTOR = 512;
const IMPOSTOR_ADDRESS = '10.8.0.1';
/** Interval between the operator's attempts to readmit a host that lost its key. */
const READMIT_MS = 3000;
/** Directory of the files with term and vote. */
const STABLE_STORE_DIRECTORY = '/data/raft/';

/** Returns false when the fault was not possible. */
type Injector = (simulation: Simulation, host: SimHost) => boolean;

const INJECTORS: { readonly [F in Fault]: Injector } = {
  powerCut: (simulation, host) => crash(simulation, host, true),
  kill: (simulation, host) => crash(simulation, host, false),
  powerCutAll: (simulation) => {
    if (simulation.rng.below(3) > 0) return false;
    for (const host of simulation.hosts) crash(simulation, host, true);
    return true;
  },
  crashInOperation: (simulation, host) => {
    if (!host.running) return false;
    host.disk.faultState.operationsUntilCrash = 1 + simulation.rng.below(30);
    return true;
  },
  crashAtAdmission: (simulation) => {
    const hosts = simulation.hosts.filter(
      ({ active }) => active?.components?.core.admission === 'joining',
    );
    for (const { disk } of hosts) {
      disk.faultState.operationsUntilCrash = 1 + simulation.rng.below(60);
    }
    return hosts.length > 0;
  },
  killThenCut: (simulation, host) => {
    if (!host.running) return false;
    host.killThenCut = true;
    host.disk.faultState.operationsUntilCrash = 1 + simulation.rng.below(20);
    return true;
  },
  wipeWitness: (simulation) => wipeWitness(simulation),
  crashAtElection: (simulation) => {
    simulation.crashesAtElection++;
    return true;
  },
  powerCutLeader: (simulation) => {
    const leader = simulation.leaderHost();
    return leader !== null && crash(simulation, leader, true);
  },
  restart: (simulation, host) => {
    if (host.process?.ready !== true || host.process.paused) return false;
    host.stop();
    // A supervisor's grace period before it kills the process.
    simulation.later(20_000, () => {
      if (host.process?.stopping === true) crash(simulation, host, false);
    });
    return true;
  },
  pause: (simulation, host) => pause(simulation, host),
  pauseIsolated: (simulation) => pauseIsolated(simulation),
  pauseLeader: (simulation) => {
    const leader = simulation.leaderHost();
    return leader !== null && pause(simulation, leader);
  },
  busy: (simulation, host) => {
    const { process } = host;
    if (process?.ready !== true || process.paused) return false;
    const ms = simulation.rng.below(simulation.options.pauseMaxMs);
    simulation.log(`${host.id} busy for ${ms} ms`);
    host.blockMainThread(ms);
    return true;
  },
  partition: (simulation) => {
    const { rng, hosts } = simulation;
    const side = new Set(hosts.filter(() => rng.below(2) === 0));
    for (const from of hosts) {
      for (const to of hosts) {
        if (side.has(from) !== side.has(to)) simulation.net.cut(from.address, to.address);
      }
    }
    healLater(simulation);
    return side.size > 0 && side.size < hosts.length;
  },
  isolateLeader: (simulation) => {
    const leader = simulation.leaderHost();
    if (leader === null) return false;
    const companion = simulation.rng.below(3) === 0 ? simulation.anyHost() : leader;
    isolate(simulation, leader, companion);
    healLater(simulation);
    return simulation.hosts.length > 1;
  },
  deposeAndSave: (simulation) => deposeAndSave(simulation),
  oneWay: (simulation, host) => {
    const outwards = simulation.rng.below(2) === 0;
    for (const other of simulation.hosts) {
      if (other === host || simulation.rng.below(3) === 0) continue;
      if (outwards) simulation.net.cut(host.address, other.address);
      else simulation.net.cut(other.address, host.address);
    }
    healLater(simulation);
    return true;
  },
  clog: (simulation, host) => {
    const other = simulation.anyHost();
    if (other === host) return false;
    const wait = simulation.rng.below(4000 * simulation.options.electionMs);
    simulation.net.clog(host.address, other.address, wait);
    return true;
  },
  swizzle: (simulation, host) => swizzle(simulation, host),
  heal: (simulation) => {
    const cut = simulation.net.cuts > 0;
    simulation.net.heal();
    return cut;
  },
  reset: (simulation, host) => {
    const other = simulation.anyHost();
    const chance = (): boolean => simulation.rng.below(2) === 0;
    return simulation.net.reset(host.address, other.address, chance) > 0;
  },
  failSync: (_, host) => {
    if (!host.running) return false;
    host.disk.faultState.failSyncs = 1;
    return true;
  },
  failRead: (_, host) => {
    host.disk.faultState.failReads = 1;
    return true;
  },
  diskFull: (simulation, host) => {
    const { faultState } = host.disk;
    if (faultState.bytesLeft !== Number.POSITIVE_INFINITY) return false;
    faultState.bytesLeft = simulation.rng.below(5000);
    simulation.later(simulation.rng.below(10_000), () => {
      faultState.bytesLeft = Number.POSITIVE_INFINITY;
    });
    return true;
  },
  stall: (simulation, host) => {
    const ms = simulation.rng.below(simulation.options.pauseMaxMs);
    host.disk.faultState.stalledUntil = simulation.events.now + 1000 * ms;
    return true;
  },
  clockStep: (simulation, host) => {
    if (simulation.options.skewsMinorityClocks && !host.wrongClock) return false;
    const reach = simulation.rng.below(3) === 0 ? 100_000 : 2000;
    host.clockFaults.offset += simulation.rng.below(2 * reach) - reach;
    return true;
  },
  wipe: (simulation, host) => {
    if (!simulation.mayDamage(host)) return false;
    host.crash(true);
    simulation.wipeSoon(host);
    simulation.startLater(host);
    return true;
  },
  rot: (simulation, host) => {
    if (!simulation.mayDamage(host)) return false;
    host.crash(true);
    simulation.later(0, () => rot(simulation, host));
    simulation.startLater(host);
    return true;
  },
  rotLive: (simulation, host) => {
    if (!host.running || !simulation.mayDamage(host)) return false;
    rot(simulation, host);
    host.damageUnread = host.damaged;
    return host.damaged;
  },
  rotBase: (simulation) => rotBase(simulation),
  misdirect: (simulation, host) => {
    if (!simulation.mayDamage(host)) return false;
    host.crash(true);
    simulation.later(0, () => misdirect(simulation, host));
    simulation.startLater(host);
    return true;
  },
  loseLog: (simulation, host) => {
    return loseFiles(simulation, host, () => host.disk.lose((path) => path.includes('appendonly')));
  },
  loseStable: (simulation, host) => {
    return loseFiles(simulation, host, () => {
      host.keyValue.damage();
      for (const path of host.disk.files()) {
        const inode = host.disk.inode(path)!;
        if (path.startsWith(STABLE_STORE_DIRECTORY))
          inode.overwrite(0, Buffer.alloc(inode.size, 'garbled'));
      }
    });
  },
  misroute: (simulation) => misroute(simulation),
  impostor: (simulation, host) => impersonate(simulation, host),
  rotateKey: (simulation, host) => sendAdminCommand(simulation, host, ['RAFT.ROTATEKEY', host.id]),
  transfer: (simulation, host) => sendAdminCommand(simulation, host, ['RAFT.TRANSFER']),
  clogTransfer: (simulation) => clogTransfer(simulation),
  clogReset: (simulation, host) => clogReset(simulation, host),
  corruptMemory: (simulation, host) => corruptMemory(simulation, host),
  transferCut: (simulation) => {
    const leader = simulation.leaderHost();
    if (leader === null || !sendAdminCommand(simulation, leader, ['RAFT.TRANSFER'])) return false;
    simulation.cutAtElection = leader;
    return true;
  },
  addPeer: (simulation, host) => {
    const spare = simulation.anySpare();
    return (
      spare !== null &&
      sendAdminCommand(simulation, host, ['RAFT.ADDPEER', spare.id, raftAddressOf(spare)])
    );
  },
  removePeer: (simulation, host) => {
    return sendAdminCommand(simulation, host, ['RAFT.REMOVEPEER', simulation.anyHost().id]);
  },
  replacePeer: (simulation, host) => {
    const spare = simulation.anySpare();
    const { id } = simulation.anyHost();
    return (
      spare !== null &&
      sendAdminCommand(simulation, host, ['RAFT.REPLACE', id, spare.id, raftAddressOf(spare)])
    );
  },
  replaceCut: (simulation) => replaceCut(simulation),
  resetPeer: (simulation) => {
    const spare = simulation.anySpare();
    if (spare === null || simulation.wouldFormSecondCluster(spare)) return false;
    return sendAdminCommand(simulation, spare, ['RAFT.RESET', spare.id]);
  },
  demote: (simulation, host) =>
    sendAdminCommand(simulation, host, ['RAFT.DEMOTE', simulation.anyHost().id]),
  promote: (simulation, host) =>
    sendAdminCommand(simulation, host, ['RAFT.PROMOTE', simulation.anyHost().id]),
  save: (simulation, host) => {
    return sendAdminCommand(simulation, host, ['BGSAVE']);
  },
};

/** Returns false if the fault that it drew is not possible now. */
export function injectFault(simulation: Simulation): boolean {
  const { rng, options } = simulation;
  const fault = options.faults[rng.below(options.faults.length)]!;
  const isInjected = INJECTORS[fault](simulation, simulation.anyHost());
  if (isInjected) simulation.count(`fault ${fault}`);
  return isInjected;
}

function raftAddressOf({ address }: SimHost): string {
  return `${address}:${RAFT_PORT}`;
}

function anyFile({ rng }: Simulation, { disk }: SimHost): string | undefined {
  const files = disk.files().filter((path) => disk.inode(path)!.size > 0);
  return files[rng.below(files.length)];
}

function rot(simulation: Simulation, host: SimHost): void {
  const path = anyFile(simulation, host);
  if (path !== undefined) rotFile(simulation, host, path);
}

/** Flips one bit of a stored file. */
function rotFile(simulation: Simulation, host: SimHost, path: string): void {
  const inode = host.disk.inode(path)!;
  inode.rot(simulation.rng.below(inode.size), simulation.rng.below(8));
  host.damaged = true;
  simulation.log(`${host.id} rot in ${path}`);
}

/**
 * The leader takes a snapshot while a member is isolated. The file is corrupted before transfer.
 */
function rotBase(simulation: Simulation): boolean {
  const { rng, options, net } = simulation;
  const leader = simulation.leaderHost();
  const isolated = simulation.anyHost();
  if (leader === null || leader === isolated) return false;
  isolate(simulation, isolated);
  simulation.later(rng.below(2 * options.electionMs), () => {
    if (!sendAdminCommand(simulation, leader, ['BGSAVE'])) return;
    simulation.later(rng.below(options.electionMs), () => {
      const base = leader.disk.files().find((path) => path.endsWith('.base.rdb'));
      const may = simulation.faultsAllowed && leader.running && simulation.mayDamage(leader);
      if (may && base !== undefined) {
        rotFile(simulation, leader, base);
        leader.damageUnread = true;
      }
      net.heal();
    });
  });
  return true;
}

/**
 * The leader commits entries with one follower while the other is unavailable. The first follower
 * then loses its data and the leader becomes unavailable, so no remaining member has the entries.
 */
function wipeWitness(simulation: Simulation): boolean {
  const { rng, options, net, hosts } = simulation;
  const leader = simulation.leaderHost();
  const others = hosts.filter((host) => host !== leader);
  if (leader === null || others.length !== 2) return false;
  const [isolated, witness] = rng.below(2) === 0 ? others : [...others].reverse();
  isolate(simulation, isolated!);
  simulation.later(rng.below(2 * options.electionMs), () => {
    if (!simulation.faultsAllowed || !simulation.mayDamage(witness!)) return;
    witness!.crash(true);
    simulation.wipeSoon(witness!);
    simulation.startLater(witness!);
    net.heal();
    isolateTemporarily(simulation, leader);
  });
  return true;
}

/** Some stored files are lost. The node must not mistake the rest for complete data. */
function loseFiles(simulation: Simulation, host: SimHost, lose: () => void): boolean {
  if (!simulation.mayDamage(host)) return false;
  host.crash(true);
  simulation.later(0, () => {
    lose();
    host.damaged = true;
    host.admitted = false;
    simulation.log(`${host.id} lost files`);
  });
  simulation.startLater(host);
  return true;
}

/** A sector written to one file ends up in another. */
function misdirect(simulation: Simulation, host: SimHost): void {
  const { rng } = simulation;
  const from = anyFile(simulation, host);
  const to = anyFile(simulation, host);
  if (from === undefined || to === undefined || from === to) return;
  const source = host.disk.inode(from)!;
  const target = host.disk.inode(to)!;
  const sectors = Math.ceil(target.size / SECTOR);
  const bytes = source.read(SECTOR * rng.below(Math.ceil(source.size / SECTOR)), SECTOR);
  target.overwrite(SECTOR * rng.below(sectors), bytes);
  host.damaged = true;
  simulation.log(`${host.id} a sector of ${from} was written to ${to}`);
}

function crash(simulation: Simulation, host: SimHost, powerCut: boolean): boolean {
  if (!host.running) return false;
  host.crash(powerCut);
  simulation.startLater(host);
  return true;
}

/** Sends an operator's command to the host. False if its node is not ready. */
function sendAdminCommand(
  simulation: Simulation,
  host: SimHost,
  command: readonly string[],
): boolean {
  if (host.active?.ready !== true) return false;
  simulation.ask(host, command);
  return true;
}

/** SIGSTOP and SIGCONT. */
function pause(simulation: Simulation, host: SimHost): boolean {
  const { process } = host;
  if (process === null || process.paused) return false;
  host.pause();
  simulation.later(10 + simulation.rng.below(simulation.options.pauseMaxMs), () => {
    if (host.process === process) host.resume(simulation.rng.below(2) === 0);
  });
  return true;
}

/**
 * Pauses the leader and isolates it, together with one follower in a large cluster. It resumes
 * unaware that a new leader has been elected.
 */
function pauseIsolated(simulation: Simulation): boolean {
  const { rng, options } = simulation;
  const leader = simulation.leaderHost();
  if (leader === null || !pause(simulation, leader)) return false;
  isolate(simulation, leader, simulation.hosts.length > 3 ? simulation.anyHost() : leader);
  simulation.later(options.pauseMaxMs + rng.below(4 * options.electionMs), () => {
    simulation.healNet();
  });
  return true;
}

/** Blocks all traffic between these hosts and the other nodes. */
function isolate({ hosts, net }: Simulation, ...inside: readonly SimHost[]): void {
  for (const other of hosts) {
    if (inside.includes(other)) continue;
    for (const host of inside) {
      net.cut(host.address, other.address);
      net.cut(other.address, host.address);
    }
  }
}

/** The leader is isolated, and the next one takes a snapshot as soon as it leads. */
function deposeAndSave(simulation: Simulation): boolean {
  const leader = simulation.leaderHost();
  if (leader === null) return false;
  isolate(simulation, leader);
  const poll = (): void => {
    if (!simulation.faultsAllowed) return;
    const next = simulation.leaderHost() ?? leader;
    if (next === leader) simulation.later(1, poll);
    else if (sendAdminCommand(simulation, next, ['BGSAVE'])) healLater(simulation);
  };
  poll();
  return true;
}

/** A voter is replaced, and the network is partitioned meanwhile. */
function replaceCut(simulation: Simulation): boolean {
  const { rng, options } = simulation;
  const leader = simulation.leaderHost();
  const spare = simulation.anySpare();
  if (leader === null || spare === null) return false;
  const command = ['RAFT.REPLACE', simulation.anyHost().id, spare.id, raftAddressOf(spare)];
  if (!sendAdminCommand(simulation, leader, command)) return false;
  if (rng.below(2) === 0) {
    simulation.splitAtReplacement = true;
    return true;
  }
  simulation.later(rng.below(rng.below(2) === 0 ? 40 : options.electionMs), () => {
    if (!simulation.faultsAllowed) return;
    INJECTORS[rng.below(4) === 0 ? 'isolateLeader' : 'partition'](simulation, leader);
  });
  return true;
}

/** Isolates the host and schedules the end of the partition. */
export function isolateTemporarily(simulation: Simulation, host: SimHost): void {
  isolate(simulation, host);
  healLater(simulation);
}

/** The leader and the new member are partitioned from the rest during the membership change. */
export function isolateWithNewMember(
  simulation: Simulation,
  leader: SimHost,
  newcomer: string,
): void {
  const { hosts, net } = simulation;
  const inside = hosts.filter((host) => host === leader || host.id === newcomer);
  for (const host of inside) {
    for (const other of hosts) {
      if (inside.includes(other)) continue;
      net.cut(host.address, other.address);
      net.cut(other.address, host.address);
    }
  }
  healLater(simulation);
}

/** Leadership is transferred to a node that learns of it late. */
function clogTransfer(simulation: Simulation): boolean {
  const { rng, net, options } = simulation;
  const leader = simulation.leaderHost();
  const to = simulation.anyHost();
  if (
    leader === null ||
    leader === to ||
    !sendAdminCommand(simulation, leader, ['RAFT.TRANSFER', to.id])
  ) {
    return false;
  }
  simulation.later(rng.below(20), () => {
    net.clog(leader.address, to.address, rng.below(6000 * options.electionMs));
  });
  return true;
}

/**
 * Messages in one direction are delayed while those in the other are lost, so that old responses
 * meet new requests.
 */
function clogReset(simulation: Simulation, host: SimHost): boolean {
  const { rng, net, hosts, options } = simulation;
  const other = hosts[rng.below(hosts.length)]!;
  if (other === host) return false;
  net.clog(host.address, other.address, rng.below(2000 * options.electionMs));
  const dialedBy = other.address;
  for (let i = 1 + rng.below(3); i > 0; i--) {
    simulation.later(rng.below(options.electionMs), () => {
      net.reset(host.address, other.address, () => true, dialedBy);
    });
  }
  return true;
}

/** One member has an extra key in memory that no client reads, so its replies stay correct. */
function corruptMemory(simulation: Simulation, host: SimHost): boolean {
  const machine = host.active?.components?.machine;
  if (machine === undefined || machine.appliedIndex === 0 || !host.admitted) return false;
  const whole = simulation.hosts.every((each) => !each.corrupt && each.running);
  if (!whole || !simulation.mayDamage(host)) return false;
  machine.keyspace.database(0).set(CORRUPT_KEY, 'x');
  host.corrupt = true;
  simulation.log(`${host.id} has ${CORRUPT_KEY} in memory`);
  return true;
}

/** For a while a host of another cluster answers at an address of this one, or the reverse. */
function misroute(simulation: Simulation): boolean {
  const { rng, net, foreignHosts, hosts, options } = simulation;
  const at = rng.below(foreignHosts.length);
  const foreign = foreignHosts[at];
  const host = hosts[at];
  if (foreign === undefined || host === undefined) return false;
  // A node that was never a member cannot know which cluster it belongs to.
  const isMember = ({ process }: SimHost): boolean => {
    return process === null || process.components?.core.admission === 'admitted';
  };
  if (!hosts.every((each) => each.admitted && isMember(each))) return false;
  if (!foreignHosts.every(isMember)) return false;
  const [meant, instead] = rng.below(2) === 0 ? [host, foreign] : [foreign, host];
  net.misroute(meant.address, RAFT_PORT, instead.address);
  for (const other of [...hosts, ...foreignHosts]) {
    net.reset(other.address, meant.address, () => rng.below(2) === 0);
  }
  simulation.later(rng.below(8 * options.electionMs), () => {
    net.misroute(meant.address, RAFT_PORT, null);
    for (const other of [...hosts, ...foreignHosts]) {
      net.reset(other.address, instead.address, () => rng.below(2) === 0);
    }
  });
  return true;
}

/** Repeats the operator's readmit command until the members accept the host's new key. */
export function readmitLater(simulation: Simulation, host: SimHost): void {
  const { rng, hosts } = simulation;
  // The operator does not fall for an impostor.
  if (!hosts.includes(host)) return;
  simulation.later(READMIT_MS, () => {
    const row = rosterMember(simulation.membership.roster, host.id);
    const key = host.active?.components?.net.key;
    if (row === null || row.key === key) return;
    // While the host is down, an impostor may answer at its address.
    if (key === undefined) {
      readmitLater(simulation, host);
      return;
    }
    const others = hosts.filter((each) => each !== host && each.active?.ready === true);
    const at = others[rng.below(others.length)];
    if (at !== undefined) simulation.ask(at, ['RAFT.READMIT', host.id]);
    readmitLater(simulation, host);
  });
}

/**
 * While a member is down, a node with no data and no secret impersonates it at its address. The
 * cluster must reject the impostor.
 */
function impersonate(simulation: Simulation, host: SimHost): boolean {
  const { rng, net, hosts, options } = simulation;
  const allIntact = hosts.every((each) => each.admitted && !each.damaged && !each.stayDown);
  if (!allIntact || !host.running) return false;
  host.crash(false);
  host.stayDown = true;
  const place = { id: host.id, address: IMPOSTOR_ADDRESS };
  const withoutSecret = { ...options, secret: false };
  const impostor = simulation.makeHost(place, hosts, rng.uint32(), withoutSecret);
  net.misroute(host.address, RAFT_PORT, IMPOSTOR_ADDRESS);
  impostor.start();
  simulation.later(rng.below(8 * options.electionMs), () => {
    const index = impostor.active?.components?.core.lastIndex ?? 0;
    if (index > 0) simulation.fail(`an impostor of ${host.id} has the log up to ${index}`);
    impostor.crash(false);
    net.misroute(host.address, RAFT_PORT, null);
    host.stayDown = false;
    simulation.startLater(host);
  });
  return true;
}

/**
 * Paths of one host are blocked one by one and reopened in another order, as FoundationDB's
 * "swizzling" does.
 */
function swizzle(simulation: Simulation, host: SimHost): boolean {
  const { rng, net, options } = simulation;
  const others = simulation.hosts.filter((other) => other !== host && rng.below(3) > 0);
  for (const other of others) {
    simulation.later(rng.below(2 * options.electionMs), () => {
      const wait = rng.below(4000 * options.electionMs);
      net.clog(host.address, other.address, wait);
      net.clog(other.address, host.address, wait);
    });
  }
  return others.length > 0;
}

function healLater(simulation: Simulation): void {
  const wait = simulation.rng.below(8 * simulation.options.electionMs);
  simulation.later(wait, () => simulation.healNet());
}
