// Simulates cluster formation under partitions and write load. Nodes start in any order, with equal
// or different peer lists. Some ran standalone first, and some have data. Invariants: two clusters
// never serve clients at once, no cluster serves without a member's earlier data, and no
// acknowledged write is lost.

import type { MemberComponents } from '../../../src/store/member/assemble.js';
import { allMembers } from '../../../src/store/raft/membership.js';
import { BaseRun } from './base-run.js';
import type { Operation, SimClient } from './client.js';
import type { SimHost } from './host.js';
import { configOf, type NodeAddress, nodeAddresses } from './node-config.js';
import type { OperationPlan } from './operations.js';

/** The peer lists are identical, omit the first node, or differ per node. */
type PeerListKind = 'same' | 'unnamed' | 'partial';

interface FormingNode {
  readonly place: NodeAddress;
  readonly host: SimHost;
  /** True if the node ran standalone first. */
  readonly wasAlone: boolean;
  readonly hadData: boolean;
}

const POLL_MS = 10;
const START_MS_MAX = 5000;
const CRASH_MS_MAX = 3000;
const CUT_MS_MAX = 4000;
const WRITERS = 2;
const SETTLE_MS = 90_000;

export class FormationRun extends BaseRun {
  readonly #peerListKind: PeerListKind;
  readonly #nodes: readonly FormingNode[];
  readonly #writers: SimClient[] = [];
  readonly #written: Operation[] = [];
  #hasFaults = true;

  constructor(seed: number, durationMs: number) {
    super(seed, 'formation', durationMs);
    this.#peerListKind = this.pick('same', 'same', 'unnamed', 'partial');
    const places = nodeAddresses('10.0.0', this.options.nodes);
    const withData = this.pick(0, 1, 1, 2);
    const first = this.rng.below(places.length);
    this.#nodes = places.map((place, i) => {
      const hadData = (i - first + places.length) % places.length < withData;
      const wasAlone = hadData || this.rng.below(2) === 0;
      return { place, host: this.makeHost(place), wasAlone, hadData };
    });
  }

  protected async play(): Promise<void> {
    this.count(`formation ${this.#peerListKind}`);
    await this.#serveAlone();
    for (const { place, host } of this.#nodes) {
      host.reconfigure(configOf(place, this.#peersOf(place), this.options));
      this.startWithin(host, START_MS_MAX);
    }
    this.#observe();
    this.#crashLater();
    this.#cutLater();
    for (let i = 1; i <= WRITERS; i++) this.#writeAnywhere(i);
    await this.runFor(this.options.durationMs, () => false);
    this.#hasFaults = false;
    this.net.heal();
    for (const writer of this.#writers) writer.stop();
    await this.runFor(SETTLE_MS, () => this.#isFormed());
    if (this.#isFormed()) this.count('formation complete');
    else if (this.#mustForm) this.fail(`no cluster: ${this.#describe()}`);
    // A new leader has not applied everything yet.
    await this.runFor(SETTLE_MS, () => this.#lostWrite() === undefined);
    const lost = this.#lostWrite();
    if (lost !== undefined) this.fail(`the write of ${lost.plan.key} is lost`);
    this.counts.set('acknowledged', this.#acknowledged.length);
  }

  /** Runs the standalone phase, before peers are configured. */
  async #serveAlone(): Promise<void> {
    const alone = this.#nodes.filter(({ wasAlone }) => wasAlone);
    for (const { place, host, hadData } of alone) {
      host.reconfigure({ ...configOf(place, [], this.options), raftBootstrapGrace: 50 });
      host.start();
      if (hadData) this.#write(place);
    }
    const isReady = ({ host, place, hadData }: FormingNode): boolean => {
      const components = host.active?.components;
      if (!components?.core.membershipSettled) return false;
      return !hadData || hasKey(components, place.id);
    };
    await this.runFor(30_000, () => alone.every(isReady));
    if (!alone.every(isReady)) this.fail(`a node does not serve alone: ${this.#describe()}`);
    for (const { host } of alone) host.crash(this.rng.below(2) === 0);
    await this.runFor(10, () => false);
  }

  /** True if the cluster must form without an operator's intervention. */
  get #mustForm(): boolean {
    const holders = this.#nodes.filter(({ hadData }) => hadData).length;
    // With two nodes, the second lists only itself and may accept writes before the first connects.
    const isUnnamed = this.#peerListKind === 'unnamed';
    if (isUnnamed) return holders === 0 && this.options.secret && this.options.nodes > 2;
    return this.#peerListKind === 'same' && holders < 2;
  }

  /** Writes to any node, including nodes that have not joined a cluster yet. */
  #writeAnywhere(number: number): void {
    let count = 0;
    const places = this.#nodes.map(({ place }) => place.address);
    const first = this.rng.below(places.length);
    const writer = this.makeClient({
      number,
      history: this.#written,
      thinkMs: 300,
      replyTimeoutMs: 3000,
      targets: [...places.slice(first), ...places.slice(0, first)],
      nextPlan: () => {
        const key = `w${number}:${++count}`;
        return { commands: [['SET', key, '1']], kind: 'write', key, next: () => [] };
      },
    });
    this.#writers.push(writer);
    writer.start();
  }

  get #acknowledged(): readonly Operation[] {
    return this.#written.filter(({ reply }) => reply === '+OK\r\n');
  }

  /** Finds an acknowledged write that no node has. */
  #lostWrite(): Operation | undefined {
    const running = this.#nodes.flatMap(({ host }) => host.active?.components ?? []);
    return this.#acknowledged.find(({ plan }) => !running.some((one) => hasKey(one, plan.key)));
  }

  #write({ id, address }: NodeAddress): void {
    let written = false;
    const plan: OperationPlan = {
      commands: [['SET', id, '1']],
      kind: 'write',
      key: id,
      next: () => [],
    };
    const client = this.makeClient({
      number: 1000 + Number(id.slice(1)),
      thinkMs: 50,
      replyTimeoutMs: 5000,
      targets: [address],
      nextPlan: () => {
        if (written) client.stop();
        written = hasKeyAt(this.#hostOf(id), id);
        return plan;
      },
      history: [],
    });
    client.start();
  }

  #peersOf({ id }: NodeAddress): readonly NodeAddress[] {
    const places = this.#nodes.map(({ place }) => place);
    if (this.#peerListKind === 'same') return places;
    if (this.#peerListKind === 'unnamed') return places.slice(1);
    const others = places.filter((place) => place.id !== id && this.rng.below(2) === 0);
    return others.length > 0 ? others : places;
  }

  /** Periodically checks which nodes serve clients, and with what data. */
  #observe(): void {
    const serving = this.#nodes.flatMap(({ host }) => {
      const components = host.active?.components;
      return components?.core.membershipSettled && !components.supervisor.expansion.awaitsPeers
        ? [components]
        : [];
    });
    for (const components of serving) this.#checkData(components);
    for (const [i, one] of serving.entries()) {
      for (const other of serving.slice(i + 1)) this.#checkPair(one, other);
    }
    this.later(POLL_MS, () => this.#observe());
  }

  #checkData(components: MemberComponents): void {
    const { core, nodeId } = components;
    if (components.machine.appliedIndex < core.commitIndex) return;
    const members = allMembers(core.membership);
    const holders = this.#nodes.filter(({ hadData, place }) => {
      return hadData && (this.#peerListKind === 'same' || members.includes(place.id));
    });
    if (holders.length > 1) this.fail(`${nodeId} serves although several nodes have data`);
    const lost = holders.find(({ place }) => !hasKey(components, place.id));
    if (lost !== undefined) this.fail(`${nodeId} serves without the data of ${lost.place.id}`);
  }

  #checkPair(one: MemberComponents, other: MemberComponents): void {
    const a = one.core.membership;
    const b = other.core.membership;
    if (a.roster.clusterId === b.roster.clusterId) return;
    const common = allMembers(a).filter((id) => allMembers(b).includes(id));
    if (this.#peerListKind !== 'same' && common.length === 0) return;
    this.fail(`two clusters serve: ${allMembers(a).join()} and ${allMembers(b).join()}`);
  }

  /** True if all nodes are voters in one cluster. */
  #isFormed(): boolean {
    return this.#nodes.every(({ host }) => {
      const core = host.active?.components?.core;
      return core?.leader !== '' && core?.membership.voters.length === this.#nodes.length;
    });
  }

  #crashLater(): void {
    this.later(this.rng.below(CRASH_MS_MAX), () => {
      if (!this.#hasFaults) return;
      const { host } = this.#nodes[this.rng.below(this.#nodes.length)]!;
      if (host.running) {
        this.count('fault crash while the cluster forms');
        host.crash(this.rng.below(2) === 0);
        this.startWithin(host, CRASH_MS_MAX);
      }
      this.#crashLater();
    });
  }

  /** Schedules a temporary two-way network partition. */
  #cutLater(): void {
    this.later(this.rng.below(CUT_MS_MAX), () => {
      if (!this.#hasFaults) return;
      this.net.heal();
      const isHere = this.#nodes.map(() => this.rng.below(2) === 0);
      for (const [i, { place: a }] of this.#nodes.entries()) {
        for (const [j, { place: b }] of this.#nodes.entries()) {
          if (isHere[i] !== isHere[j]) this.net.cut(a.address, b.address);
        }
      }
      this.count('fault partition while the cluster forms');
      this.#cutLater();
    });
  }

  #hostOf(id: string): SimHost {
    return this.#nodes.find(({ place }) => place.id === id)!.host;
  }

  #describe(): string {
    return this.#nodes
      .map(
        ({ host }) =>
          `${host.id} ${JSON.stringify(host.active?.components?.core.status() ?? 'down')}`,
      )
      .join('\n');
  }
}

function hasKey({ machine }: MemberComponents, key: string): boolean {
  return machine.keyspace.database(0).peek(key, machine.time) !== undefined;
}

function hasKeyAt({ active }: SimHost, key: string): boolean {
  const components = active?.components ?? null;
  return components !== null && hasKey(components, key);
}
