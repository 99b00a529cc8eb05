// One run of whole nodes: hosts, clients, faults and checks. It has three phases. First faults
// happen. Then a majority, the core, is healed and must serve, while everything else stays broken.
// Then all is healed, and all members must become equal. Everything is drawn from the seed.

import { OperationalError } from '../../../src/base/errors.js';
import type { LogFields } from '../../../src/observe/logger.js';
import { readLuaBinary } from '../../../src/platform/lua-binary.js';
import { Rng } from '../../../src/store/base/rng.js';
import { allMembers, membershipOf } from '../../../src/store/raft/membership.js';
import type { Membership } from '../../../src/store/raft/types.js';
import { type FaultAtlas, mayDamage } from './atlas.js';
import { DEFAULT_USER, type Operation, resetConnectionNumbers, SimClient } from './client.js';
import { DurableLog } from './durable-log.js';
import { type Actor, Events } from './events.js';
import { WRITES_AMID_FAULTS } from './fault-coverage.js';
import { injectFault, isolateTemporarily, isolateWithNewMember, readmitLater } from './faults.js';
import { type FeatureClients, makeFeatureClients } from './features.js';
import { chooseCore, isolateFromCore } from './healing.js';
import { type HostEvents, resetProcessNumbers, SimHost, SimProcess } from './host.js';
import { InvariantError, Invariants } from './invariants.js';
import { skewClocks } from './key-times.js';
import { isCorruptionError, isSetAside, logFailureOf } from './log-failures.js';
import { SimNet } from './net.js';
import { configOf, type NodeAddress, nodeAddresses, RAFT_PORT, RESP_PORT } from './node-config.js';
import { type Command, type OperationPlan, Operations } from './operations.js';
import { isMembershipFault, type Options } from './options.js';
import type { Outcome } from './outcome.js';
import { drawOptions, type ProfileName } from './profiles.js';
import { type Verdict, Witness } from './witness.js';

/** How long the healed cluster may take to serve again, in election timeouts. */
const RECOVERY_ELECTION_TIMEOUTS = 60;
/** A run with more events, plus an allowance for its simulated time, is an endless loop. */
const EVENTS_MAX = 2_000_000;
const EVENTS_PER_MS_MAX = 200;

export class Simulation {
  readonly seed: number;
  readonly options: Options;
  readonly events = new Events();
  readonly net: SimNet;
  /** Hosts of the tested group: the first members, and the spares. */
  readonly hosts: SimHost[] = [];
  /** Members of another cluster, with the ids of our first members. */
  readonly foreignHosts: SimHost[] = [];
  /** Draws the faults. */
  readonly rng: Rng;
  readonly counts = new Map<string, number>();
  readonly history: Operation[] = [];
  /** Number of elections in which a member will crash during one of its next disk operations. */
  crashesAtElection = 0;
  /** The host to isolate as soon as another node starts an election. */
  cutAtElection: SimHost | null = null;
  /** The next replacement of a member is followed by a partition. */
  splitAtReplacement = false;
  onLine: (line: string) => void = () => {};
  readonly #invariants: Invariants;
  readonly #durable = new Map<string, { host: SimHost; durable: DurableLog }>();
  readonly #clients: SimClient[] = [];
  readonly #operations: Operations;
  readonly #clientRng: Rng;
  readonly #luaBinary: Uint8Array | null;
  readonly #probeHistories: Operation[][] = [];
  readonly #featureClients: FeatureClients | null;
  #clientNumber = 1000;
  #failure = '';
  /** In microseconds; null until a fault has been injected. */
  #firstFaultAt: number | null = null;
  /** Some disk's data was changed or lost in this run. */
  #diskHarmed = false;
  #phase: 'safety' | 'core' | 'whole' = 'safety';
  #core: readonly SimHost[] = [];

  constructor(seed: number, profile: ProfileName, durationMs: number) {
    resetProcessNumbers();
    resetConnectionNumbers();
    this.seed = seed;
    const rng = new Rng(seed);
    this.options = drawOptions(new Rng(rng.uint32()), profile, durationMs);
    this.rng = new Rng(rng.uint32());
    this.net = new SimNet(this.events, this.options.net, new Rng(rng.uint32()));
    this.#clientRng = new Rng(rng.uint32());
    this.#operations = new Operations(this.options.workload, new Rng(rng.uint32()));
    this.#luaBinary = this.options.workload.scripts ? readLuaBinary() : null;
    const places = nodeAddresses('10.0.0', this.options.nodes + this.options.spares);
    const members = places.slice(0, this.options.nodes);
    for (const place of places) {
      this.#addHost(place, members.includes(place) ? members : [], rng.uint32());
    }
    if (this.options.skewsMinorityClocks) skewClocks(this);
    this.#featureClients = makeFeatureClients(this);
    const others = nodeAddresses('10.9.0', this.options.hasForeignCluster ? 2 : 0);
    for (const place of others) this.#addForeignHost(place, others, rng.uint32());
    const voters = members.map(({ id }) => id);
    this.#invariants = new Invariants(this.#durable, membershipOf(voters, []));
    this.#invariants.now = () => this.events.now;
    this.#invariants.leaderStays = () => this.options.leaderStays && this.faultsAllowed;
    this.net.tap = (from, to, port, bytes) => {
      if (port === RAFT_PORT) this.#catchViolation(() => this.#invariants.sent(from, to, bytes));
    };
    this.events.onError = (actor, error) => this.#onUncaught(actor, error);
    this.events.afterEvent = (actor) => {
      const { count, now } = this.events;
      if (count > EVENTS_MAX + (EVENTS_PER_MS_MAX * now) / 1000) {
        this.fail(`not finished after ${count} events`);
      }
      if (actor instanceof SimProcess && !actor.host.foreign) {
        this.#catchViolation(() => this.#invariants.check(actor));
      }
    };
  }

  async run(): Promise<Outcome> {
    // Receives the calls that probes.mjs inserts into the sources.
    Object.assign(globalThis, { simProbe: (name: string) => this.count(`probe ${name}`) });
    for (const host of [...this.hosts, ...this.foreignHosts]) {
      this.later(this.rng.below(300), () => host.start());
    }
    this.#startClients();
    this.#featureClients?.start();
    await this.#injectFaults();
    await this.#checkLiveness();
    let verdict: Verdict | null = null;
    if (this.#failure === '') verdict = this.#verify();
    return {
      seed: this.seed,
      failure: this.#failure,
      trace: this.events.trace >>> 0,
      events: this.events.count,
      simulatedMs: Math.round(this.events.now / 1000),
      committed: this.#invariants.commitIndex,
      verdict,
      counts: this.counts,
    };
  }

  // For faults.ts.

  count(what: string): void {
    this.counts.set(what, (this.counts.get(what) ?? 0) + 1);
  }

  later(ms: number, run: () => void): void {
    this.events.schedule(1000 * ms, this.events.world, run);
  }

  anyHost(): SimHost {
    return this.hosts[this.rng.below(this.hosts.length)]!;
  }

  /** A random host that is not a member; null if there is none. */
  anySpare(): SimHost | null {
    const spares = this.hosts.filter((host) => !this.#isMember(host));
    return spares[this.rng.below(spares.length)] ?? null;
  }

  /** If all hosts of the initial peer list are removed and reset, they form a second cluster. */
  wouldFormSecondCluster(host: SimHost): boolean {
    const founders = this.hosts.slice(0, this.options.nodes);
    const haveAllLeft = !founders.some((founder) => this.#isMember(founder));
    return founders.length > 1 && founders.includes(host) && haveAllLeft;
  }

  leaderHost(): SimHost | null {
    let best: SimHost | null = null;
    for (const host of this.hosts) {
      const core = host.active?.components?.core;
      if (core?.role !== 'leader') continue;
      if (best === null || core.term > best.process!.components!.core.term) best = host;
    }
    return best;
  }

  /** Ends a fault of the network. Permanent cuts stay. */
  healNet(): void {
    if (this.faultsAllowed) this.net.heal();
  }

  /** Restarts the process after a while, unless the host is to stay down. */
  startLater(host: SimHost): void {
    const wait = this.rng.below(3 * this.options.electionMs);
    // With few values, hosts often repeat each other's edits.
    if (this.options.workload.limitsMemory) host.edit({ maxmemorySamples: 3 + (wait % 4) });
    this.later(wait, () => {
      if (!host.stayDown) host.start();
    });
  }

  /** Faults may still happen. */
  get faultsAllowed(): boolean {
    return this.#phase === 'safety';
  }

  mayDamage(host: SimHost): boolean {
    const may = this.faultsAllowed && mayDamage(host, this.#atlas());
    this.#diskHarmed ||= may;
    return may;
  }

  get membership(): Membership {
    return this.#invariants.membership;
  }

  #atlas(): FaultAtlas {
    const known = this.hosts.map(({ inForce }) => inForce).filter((each) => each !== null);
    const inForce = [this.#invariants.membership, ...known];
    const { layout, faults } = this.options;
    const votersChange = layout !== undefined || faults.some(isMembershipFault);
    return { hosts: this.hosts, inForce, votersChange };
  }

  #isMember({ id }: SimHost): boolean {
    return allMembers(this.#invariants.membership).includes(id);
  }

  /** Wipes the host's disk after the current power cut. */
  wipeSoon(host: SimHost): void {
    this.events.schedule(1, this.events.world, () => {
      host.wipe();
      // An empty node that lists only itself starts a new cluster, so its list is cleared.
      if (this.options.nodes === 1) host.reconfigure(configOf(host, [], this.options));
      this.#invariants.wiped(host.id);
      this.#durable.get(host.id)!.durable.reread();
      this.log(`${host.id} wiped`);
    });
  }

  /** Sends one command of an operator. The reply is not checked. */
  ask(host: SimHost, command: Command): void {
    const plan: OperationPlan = { commands: [command], kind: 'read', key: '', next: () => [] };
    let asked = false;
    const client = this.makeClient([host], () => {
      if (asked) client.stop();
      asked = true;
      return plan;
    }, []);
    client.start();
    this.later(5000, () => client.close());
  }

  // The phases of a run.

  /** Faults begin after the first commit. The profile `formation` covers the time before it. */
  async #injectFaults(): Promise<void> {
    const { faults, durationMs, electionMs } = this.options;
    const hasCommitted = (): boolean => this.#invariants.commitIndex > 0;
    await this.runFor(RECOVERY_ELECTION_TIMEOUTS * electionMs, hasCommitted);
    if (!hasCommitted()) this.fail(`no first commit: ${this.#describe(this.hosts)}`);
    if (faults.length > 0) this.#faultLater();
    await this.runFor(durationMs, () => false);
    const since = faults.length === 0 ? 0 : (this.#firstFaultAt ?? this.events.now);
    const writes = this.history.filter(({ plan, reply, invokedAt }) => {
      return plan.kind === 'write' && invokedAt > since && reply !== null && reply[0] !== '-';
    });
    this.counts.set(WRITES_AMID_FAULTS, writes.length);
  }

  async #checkLiveness(): Promise<void> {
    if (this.#failure !== '') return;
    this.#phase = 'core';
    for (const client of this.#clients) client.stop();
    this.#healCore();
    await this.#untilServing(this.#core, 'the core');
    if (this.#failure !== '') return;
    this.#phase = 'whole';
    this.net.heal();
    for (const host of [...this.hosts, ...this.foreignHosts]) this.#heal(host);
    await this.#untilServing(this.hosts, 'the whole group');
    await this.#untilRebuilt();
    if (this.#failure !== '') return;
    await this.#untilAnswered();
    await this.#featureClients?.drain();
    this.#featureClients?.close();
    for (const client of this.#clients) client.close();
    await this.runFor(100, () => false);
    await this.#untilEqual();
  }

  #healCore(): void {
    this.net.calm = true;
    this.#core = chooseCore(this, this.#atlas());
    const rest = this.hosts.filter((host) => !this.#core.includes(host));
    const outside = new Set(rest.map(({ address }) => address));
    this.net.heal((path) => path.split('>').some((address) => outside.has(address)));
    for (const host of this.#core) this.#heal(host);
    for (const host of rest) if (!host.running) host.stayDown = true;
    isolateFromCore(this, this.#core, rest, this.#atlas());
  }

  #heal(host: SimHost): void {
    host.stayDown = false;
    host.disk.calm = true;
    host.repair();
    host.resume();
    if (!host.running) host.start();
  }

  /** Waits until all follow one leader and each node serves a write and a read. */
  async #untilServing(all: readonly SimHost[], who: string): Promise<void> {
    const timeoutMs = RECOVERY_ELECTION_TIMEOUTS * this.options.electionMs + 20_000;
    const isSettled = this.#convergenceCheck(all);
    await this.runFor(timeoutMs, isSettled);
    if (this.#failure !== '') return;
    if (!isSettled()) {
      this.fail(`no convergence of ${who}: ${this.#describe(all)}`);
      return;
    }
    const hosts = all.filter((host) => this.#isMember(host));
    const probes = hosts.map((host) => {
      const done = this.#probe(host);
      // The host may have been removed meanwhile.
      return (): boolean => done() || !this.#isMember(host);
    });
    await this.runFor(timeoutMs, () => probes.every((done) => done()));
    if (this.#failure === '' && !probes.every((done) => done())) {
      this.fail(`${who} does not serve: ${this.#describe(hosts)}`);
    }
  }

  /** A checkpoint must detect data in memory that differs from the majority's. */
  async #untilRebuilt(): Promise<void> {
    const corrupt = (): number => {
      for (const host of this.hosts) if (host.corrupt) host.checkCorruption();
      return this.hosts.filter((host) => host.corrupt).length;
    };
    if (this.#failure !== '' || corrupt() === 0) return;
    const history: Operation[] = [];
    // A snapshot is due when the log is half as large as the previous one: send large values.
    const next = (): OperationPlan =>
      this.#operations.probe('rebuild', history.at(-1), 20_000).write;
    const writer = this.makeClient(this.hosts, next, history);
    writer.start();
    this.#probeHistories.push(history);
    await this.runFor(60_000, () => corrupt() === 0);
    writer.stop();
    await this.runFor(this.options.writeTimeoutMs, () => writer.idle);
    const left = corrupt();
    if (2 * left > this.hosts.length) this.count('the majority is corrupt');
    else if (this.#failure === '' && left > 0) this.fail('corrupt data was never detected');
  }

  /**
   * I18: each request is answered, or its connection ends. Nodes outside of the group are left out,
   * as reads there may wait for the full time limit one after another.
   */
  async #untilAnswered(): Promise<void> {
    const waiting = (): SimClient[] => {
      return this.#clients.filter(({ awaitedProcess }) => {
        return awaitedProcess instanceof SimProcess && this.#isMember(awaitedProcess.host);
      });
    };
    await this.runFor(this.options.writeTimeoutMs + 5000, () => waiting().length === 0);
    const left = waiting();
    if (this.#failure !== '' || left.length === 0) return;
    this.fail(`I18 no reply for ${left.map((client) => client.describe()).join('\n')}`);
  }

  async #untilEqual(): Promise<void> {
    const indexOf = ({ active }: SimHost): number => active?.components?.machine.appliedIndex ?? 0;
    // A checkpoint or a membership change may be committed meanwhile.
    const applied = (): boolean =>
      this.hosts
        .filter((host) => this.#isMember(host))
        .every((host) => indexOf(host) >= this.#invariants.commitIndex);
    // In chunks of 100 bytes a snapshot takes ten seconds, and there may be two.
    await this.runFor(30_000, applied);
    if (this.#failure === '' && !applied()) {
      this.fail(`not all members applied the whole log: ${this.#describe(this.hosts)}`);
    }
  }

  /**
   * Returns a check that all these hosts follow one leader, which need not be among them, and have
   * applied the log that it had when first observed.
   */
  #convergenceCheck(all: readonly SimHost[]): () => boolean {
    let term = 0;
    let index = 0;
    return () => {
      const hosts = all.filter((host) => this.#isMember(host));
      const cores = hosts.map((host) => host.active?.components?.core);
      const [leader, another] = this.hosts
        .map((host) => host.active?.components?.core)
        .filter((core) => core?.role === 'leader' && core.term === cores[0]?.term);
      if (leader === undefined || another !== undefined) return false;
      if (!this.#invariants.membership.voters.includes(leader.id)) return false;
      if (leader.term !== term) [term, index] = [leader.term, leader.lastIndex];
      return cores.every((core) => core?.term === term && core.appliedIndex >= index);
    };
  }

  /** Starts a client that retries a write and a read. Returns a check that both have succeeded. */
  #probe(host: SimHost): () => boolean {
    const name = `${host.id}-${this.#phase}`;
    const history: Operation[] = [];
    const served = (kind: OperationPlan['kind']): boolean =>
      history.some(({ plan, reply }) => plan.kind === kind && reply !== null && reply[0] !== '-');
    const next = (): OperationPlan => {
      const { write, read } = this.#operations.probe(name, history.at(-1));
      return served('write') ? read : write;
    };
    const client = this.makeClient([host], next, history);
    client.start();
    this.#probeHistories.push(history);
    return () => {
      const done = served('write') && served('read');
      if (done) client.stop();
      return done && client.idle;
    };
  }

  async runFor(ms: number, done: () => boolean): Promise<void> {
    const until = this.events.now + 1000 * ms;
    let stop = false;
    const limit = this.events.schedule(1000 * ms, this.events.world, () => {
      stop = true;
    });
    await this.events.run(() => {
      return stop || this.events.now >= until || this.#failure !== '' || done();
    });
    limit.run = null;
  }

  // Hosts and clients, and what nodes log.

  makeHost(
    place: NodeAddress,
    peers: readonly NodeAddress[],
    seed: number,
    options = this.options,
  ): SimHost {
    const { events, net } = this;
    const config = configOf(place, peers, options);
    const foreign = !place.address.startsWith('10.0.');
    const hooks: HostEvents = {
      onFatal: (process, error) => this.#fatal(process, error),
      onStopped: (process) => this.startLater(process.host),
      onLog: (process, level, event, fields) => this.#onLog(process, level, event, fields),
    };
    return new SimHost({ ...place, events, net, options, config, hooks, seed, foreign });
  }

  #onLog(process: SimProcess, level: string, event: string, fields?: LogFields): void {
    const { host } = process;
    const { damaged } = host;
    this.count(`log ${event}`);
    this.#featureClients?.onLog?.(process, event, fields);
    if (event === 'Starting election') this.#crashMembersAtElection(host);
    if (isSetAside(event)) host.admitted = false;
    // The node answers no votes or appends until it is admitted again under a new UUID.
    if (event.startsWith('Term and vote are damaged')) this.#invariants.wiped(host.id);
    if (event === 'Ready to accept connections' && host.killThenCut && this.faultsAllowed) {
      host.killThenCut = false;
      this.later(this.rng.below(this.options.electionMs), () => {
        if (!this.faultsAllowed) return;
        host.crash(true);
        this.startLater(host);
      });
    }
    const members = event === 'Member removed' ? process.components!.core.membership : null;
    if (members !== null && allMembers(members).join() === host.id) {
      // The operator removes the other nodes from the last member's peer list.
      this.count('left without its peers');
      host.reconfigure(configOf(host, [], this.options));
    }
    if (event === 'Member replaced' && this.splitAtReplacement && this.faultsAllowed) {
      this.splitAtReplacement = false;
      isolateWithNewMember(this, host, String(fields?.member).split(' by ')[1]!);
    }
    // RAFT.RESET discards the term and vote on purpose.
    if (event === 'Starting again' && fields?.reason === 'RAFT.RESET') {
      host.admitted = false;
      this.#invariants.wiped(host.id);
    }
    const corrupt = this.hosts.some((each) => each.corrupt);
    // The snapshot may come from a member with corrupt memory.
    if (event === 'Snapshot installed' && corrupt) host.corrupt = true;
    if (event.startsWith('Quarantine over')) host.checkCorruption();
    if (event.startsWith('QUARANTINE') && corrupt) host.corrupt = true;
    const anyDisk = this.#diskHarmed || this.hosts.some(({ disk }) => disk.faults > 0);
    if (event === 'Generated a new member key' && !this.options.secret) readmitLater(this, host);
    const suspicion = logFailureOf(level, event, fields, { damaged, anyDisk, corrupt });
    if (suspicion !== null) this.fail(`${host.id} ${suspicion}`);
    this.log(`${host.id} ${level} ${event} ${JSON.stringify(fields ?? {})}`);
  }

  #addForeignHost(place: NodeAddress, peers: readonly NodeAddress[], seed: number): void {
    const host = this.makeHost(place, peers, seed);
    this.foreignHosts.push(host);
    host.disk.onLastOperation = () => host.crash(true);
  }

  #addHost(place: NodeAddress, peers: readonly NodeAddress[], seed: number): void {
    const { id } = place;
    const host = this.makeHost(place, peers, seed);
    const durable = new DurableLog(host.disk);
    this.hosts.push(host);
    this.#durable.set(id, { host, durable });
    const crash = host.crash.bind(host);
    host.crash = (powerCut) => {
      crash(powerCut);
      this.log(`${id} crashed${powerCut ? ' (power)' : ''}`);
      this.events.schedule(0, this.events.world, () => durable.reread());
    };
    host.disk.onLastOperation = () => {
      host.crash(!host.killThenCut && this.rng.below(3) > 0);
      this.count('crashed in an operation');
      this.startLater(host);
    };
  }

  #crashMembersAtElection(candidate: SimHost): void {
    if (this.cutAtElection !== null && this.cutAtElection !== candidate && this.faultsAllowed) {
      isolateTemporarily(this, this.cutAtElection);
      this.cutAtElection = null;
    }
    if (this.crashesAtElection === 0 || this.#phase !== 'safety') return;
    this.crashesAtElection--;
    for (const { running, disk } of this.hosts) {
      if (running && this.rng.below(3) > 0) {
        disk.faultState.operationsUntilCrash = 1 + this.rng.below(6);
      }
    }
  }

  log(text: string): void {
    this.onLine(`${(this.events.now / 1000).toFixed(3)} ${text}`);
  }

  #startClients(): void {
    const { clientsPerNode } = this.options.workload;
    for (const host of this.hosts) {
      const others = this.hosts.filter((each) => each !== host);
      for (let i = 0; i < clientsPerNode; i++) {
        const next = (): OperationPlan => this.#operations.next();
        const client = this.makeClient([host, ...others], next, this.history);
        this.#clients.push(client);
        client.start();
      }
    }
  }

  makeClient(
    targets: readonly SimHost[],
    nextPlan: () => OperationPlan,
    history: Operation[],
    pace = this.options.workload,
    user = DEFAULT_USER,
  ): SimClient {
    const { thinkMs, burstMax, watchMs } = pace;
    return new SimClient({
      number: ++this.#clientNumber,
      user,
      events: this.events,
      net: this.net,
      rng: new Rng(this.#clientRng.uint32()),
      options: { thinkMs, burstMax, watchMs, replyTimeoutMs: 20_000, port: RESP_PORT },
      targets: targets.map(({ address }) => address),
      nextPlan,
      history,
    });
  }

  #faultLater(): void {
    this.later(this.rng.below(2 * this.options.faultEveryMs), () => {
      if (this.#phase !== 'safety') return;
      if (injectFault(this)) this.#firstFaultAt ??= this.events.now;
      this.#faultLater();
    });
  }

  // Errors.

  #catchViolation(check: () => void): void {
    try {
      check();
    } catch (error) {
      if (!(error instanceof InvariantError)) throw error;
      this.fail(error.message);
    }
  }

  #onUncaught(actor: Actor, error: unknown): void {
    if (actor instanceof SimProcess) actor.host.uncaught(actor, error);
    else this.fail(`error in the simulator: ${(error as Error).stack ?? String(error)}`);
  }

  /** Handles a fatal exit. The only accepted cause is an injected disk fault. */
  #fatal(process: SimProcess, error: unknown): void {
    const { host } = process;
    const isDiskError = error instanceof OperationalError && error.code === 'E_DISK';
    const expected = isDiskError && host.disk.faults > process.diskFaultsBefore;
    this.log(`${host.id} fatal ${String(error)}`);
    if (host.damaged && isCorruptionError(error)) {
      // The message tells the operator to let it rejoin with an empty directory.
      this.count(`damage refused: ${(error as OperationalError).code}`);
      this.wipeSoon(host);
      this.startLater(host);
      return;
    }
    if (!expected) {
      const text = error instanceof Error ? (error.stack ?? error.message) : String(error);
      this.fail(`${host.id} ended: ${text}`);
      return;
    }
    this.count('ended by a disk error');
    this.startLater(host);
  }

  fail(what: string): void {
    this.log(`failed: ${what.slice(0, 60)}`);
    if (this.#failure === '') this.#failure = what;
  }

  #describe(hosts: readonly SimHost[]): string {
    return hosts
      .map((host) => {
        const status = host.process?.components?.core.status();
        return `${host.id} ${status === undefined ? 'down' : JSON.stringify(status)}`;
      })
      .join('\n');
  }

  /** Checks the replies to clients, and that each member's state equals a replay of the log. */
  #verify(): Verdict {
    const history = [...this.history, ...this.#probeHistories.flat()];
    history.sort((a, b) => a.invokedAt - b.invokedAt);
    const { committed, committedAt } = this.#invariants;
    if (this.options.skewsMinorityClocks)
      this.#catchViolation(() => this.#invariants.checkLifetimes());
    const witness = new Witness(history, committed, committedAt, this.#luaBinary);
    const verdict = witness.verify(this.options.writeTimeoutMs);
    this.#featureClients?.verify(witness);
    if (verdict.findings.length > 0) this.fail(verdict.findings.join('\n'));
    for (const host of this.hosts) {
      const { id, process } = host;
      if (!this.#isMember(host) || host.corrupt) continue;
      const isSame = witness.replay.isStateOf(process!.components!.machine);
      if (!isSame) this.fail(`${id} differs from its log`);
    }
    return verdict;
  }
}
