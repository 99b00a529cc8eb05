// Simulates cluster formation under partitions and write load. Nodes start in any order, with equal
// or different peer lists. Some ran standalone first, and some have data. Invariants: two clusters
// never serve clients at once, no cluster serves without a member's earlier data, and no
// acknowledged write is lost.

import { allMembers } from '../../../src/store/raft/membership.js';
import type { GroupParts } from '../../../src/store/replica/assemble.js';
import type { Operation, SimClient } from './client.js';
import type { SimHost } from './host.js';
import { configOf, type NodePlace, placesOf } from './node-config.js';
import type { Plan } from './operations.js';
import { Stage } from './stage.js';

/** The peer lists are identical, omit the first node, or differ per node. */
type Lists = 'same' | 'unnamed' | 'partial';

interface Candidate {
  readonly place: NodePlace;
  readonly host: SimHost;
  /** True if the node ran standalone first. */
  readonly wasAlone: boolean;
  readonly hadData: boolean;
}

const LOOK_MS = 10;
const START_MS_MAX = 5000;
const CRASH_MS_MAX = 3000;
const CUT_MS_MAX = 4000;
const WRITERS = 2;
const SETTLE_MS = 90_000;

export class FormationRun extends Stage {
  readonly #lists: Lists;
  readonly #candidates: readonly Candidate[];
  readonly #writers: SimClient[] = [];
  readonly #written: Operation[] = [];
  #faults = true;

  constructor(seed: number, durationMs: number) {
    super(seed, 'formation', durationMs);
    this.#lists = this.pick('same', 'same', 'unnamed', 'partial');
    const places = placesOf('10.0.0', this.options.nodes);
    const withData = this.pick(0, 1, 1, 2);
    const first = this.rng.below(places.length);
    this.#candidates = places.map((place, i) => {
      const hadData = (i - first + places.length) % places.length < withData;
      const wasAlone = hadData || this.rng.below(2) === 0;
      return { place, host: this.makeHost(place), wasAlone, hadData };
    });
  }

  protected async play(): Promise<void> {
    this.count(`formation ${this.#lists}`);
    await this.#serveAlone();
    for (const { place, host } of this.#candidates) {
      host.reconfigure(configOf(place, this.#peersOf(place), this.options));
      this.startWithin(host, START_MS_MAX);
    }
    this.#look();
    this.#crashLater();
    this.#cutLater();
    for (let i = 1; i <= WRITERS; i++) this.#writeAnywhere(i);
    await this.runFor(this.options.durationMs, () => false);
    this.#faults = false;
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
    const alone = this.#candidates.filter(({ wasAlone }) => wasAlone);
    for (const { place, host, hadData } of alone) {
      host.reconfigure({ ...configOf(place, [], this.options), raftBootstrapGrace: 50 });
      host.start();
      if (hadData) this.#write(place);
    }
    const isReady = ({ host, place, hadData }: Candidate): boolean => {
      const parts = host.active?.parts;
      if (!parts?.core.membershipSettled) return false;
      return !hadData || hasKey(parts, place.id);
    };
    await this.runFor(30_000, () => alone.every(isReady));
    if (!alone.every(isReady)) this.fail(`a node does not serve alone: ${this.#describe()}`);
    for (const { host } of alone) host.crash(this.rng.below(2) === 0);
    await this.runFor(10, () => false);
  }

  /** True if the cluster must form without an operator's intervention. */
  get #mustForm(): boolean {
    const holders = this.#candidates.filter(({ hadData }) => hadData).length;
    // With two nodes, the second lists only itself and may accept writes before the first connects.
    const isUnnamed = this.#lists === 'unnamed';
    if (isUnnamed) return holders === 0 && this.options.secret && this.options.nodes > 2;
    return this.#lists === 'same' && holders < 2;
  }

  /** Writes to any node, including nodes that have not joined a cluster yet. */
  #writeAnywhere(number: number): void {
    let count = 0;
    const places = this.#candidates.map(({ place }) => place.address);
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
    const running = this.#candidates.flatMap(({ host }) => host.active?.parts ?? []);
    return this.#acknowledged.find(({ plan }) => !running.some((one) => hasKey(one, plan.key)));
  }

  #write({ id, address }: NodePlace): void {
    let written = false;
    const plan: Plan = { commands: [['SET', id, '1']], kind: 'write', key: id, next: () => [] };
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

  #peersOf({ id }: NodePlace): readonly NodePlace[] {
    const places = this.#candidates.map(({ place }) => place);
    if (this.#lists === 'same') return places;
    if (this.#lists === 'unnamed') return places.slice(1);
    const others = places.filter((place) => place.id !== id && this.rng.below(2) === 0);
    return others.length > 0 ? others : places;
  }

  /** Periodically checks which nodes serve clients, and with what data. */
  #look(): void {
    const serving = this.#candidates.flatMap(({ host }) => {
      const parts = host.active?.parts;
      return parts?.core.membershipSettled && parts.ownCluster.refusal === null ? [parts] : [];
    });
    for (const parts of serving) this.#checkData(parts);
    for (const [i, one] of serving.entries()) {
      for (const other of serving.slice(i + 1)) this.#checkPair(one, other);
    }
    this.later(LOOK_MS, () => this.#look());
  }

  #checkData(parts: GroupParts): void {
    const { core, nodeId } = parts;
    if (parts.machine.appliedIndex < core.commitIndex) return;
    const members = allMembers(core.membership);
    const holders = this.#candidates.filter(({ hadData, place }) => {
      return hadData && (this.#lists === 'same' || members.includes(place.id));
    });
    if (holders.length > 1) this.fail(`${nodeId} serves although several nodes have data`);
    const lost = holders.find(({ place }) => !hasKey(parts, place.id));
    if (lost !== undefined) this.fail(`${nodeId} serves without the data of ${lost.place.id}`);
  }

  #checkPair(one: GroupParts, other: GroupParts): void {
    const a = one.core.membership;
    const b = other.core.membership;
    if (a.roster.clusterId === b.roster.clusterId) return;
    const common = allMembers(a).filter((id) => allMembers(b).includes(id));
    if (this.#lists !== 'same' && common.length === 0) return;
    this.fail(`two clusters serve: ${allMembers(a).join()} and ${allMembers(b).join()}`);
  }

  /** True if all nodes are voters in one cluster. */
  #isFormed(): boolean {
    return this.#candidates.every(({ host }) => {
      const core = host.active?.parts?.core;
      return core?.leader !== '' && core?.membership.voters.length === this.#candidates.length;
    });
  }

  #crashLater(): void {
    this.later(this.rng.below(CRASH_MS_MAX), () => {
      if (!this.#faults) return;
      const { host } = this.#candidates[this.rng.below(this.#candidates.length)]!;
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
      if (!this.#faults) return;
      this.net.heal();
      const isHere = this.#candidates.map(() => this.rng.below(2) === 0);
      for (const [i, { place: a }] of this.#candidates.entries()) {
        for (const [j, { place: b }] of this.#candidates.entries()) {
          if (isHere[i] !== isHere[j]) this.net.cut(a.address, b.address);
        }
      }
      this.count('fault partition while the cluster forms');
      this.#cutLater();
    });
  }

  #hostOf(id: string): SimHost {
    return this.#candidates.find(({ place }) => place.id === id)!.host;
  }

  #describe(): string {
    return this.#candidates
      .map(
        ({ host }) => `${host.id} ${JSON.stringify(host.active?.parts?.core.status() ?? 'down')}`,
      )
      .join('\n');
  }
}

function hasKey({ machine }: GroupParts, key: string): boolean {
  return machine.keyspace.database(0).peek(key, machine.time) !== undefined;
}

function hasKeyAt({ active }: SimHost, key: string): boolean {
  const parts = active?.parts ?? null;
  return parts !== null && hasKey(parts, key);
}
