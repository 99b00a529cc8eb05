// One run of three shards. Slots migrate between them while clients write, nodes are killed, the
// network is partitioned, single steps are delayed or dropped, and clocks differ and jump. No slot
// ever has two owners, and every migration finishes. slot-clients.ts and slot-handover.ts check the
// data.

import { EVICT } from '../../../src/store/commands/eviction.js';
import { NODE } from '../../../src/store/machine/acl/users.js';
import { ServerPort } from '../../../src/store/member/server-port.js';
import { InternalWrite } from '../../../src/store/server/internal-write.js';
import type { Shards } from '../../../src/store/server/sharding/shards.js';
import { fixtureFor, randomCall } from '../../harness/every-write.js';
import { BaseRun } from './base-run.js';
import type { Operation, SimClient } from './client.js';
import { SETTLE_MS } from './episode.js';
import { SimProcess } from './host.js';
import { configOf, nodeAddresses, PASSWORDS } from './node-config.js';
import { type Command, read } from './operations.js';
import type { ProfileName } from './profiles.js';
import { KEYED_WRITES, SlotClients, SPARE_DATABASE, spareKey } from './slot-clients.js';
import { playEpisodes } from './slot-episodes.js';
import { SLOTS, SlotGroup, TAGS } from './slot-groups.js';
import { type StepFault, setMigrationListener } from './slot-handover.js';

const CLIENTS = 9;
/** Maximum delay of a stale message, like those that a paused node logs when it resumes. */
const LATE_MS = 5000;
/** One step in this many gets a late duplicate. */
const LATE_ONE_IN = 12;
const DUPLICATED_STEPS: ReadonlySet<string> = new Set([
  'begin',
  'piece',
  'complete',
  'take',
  'drop',
]);
const ALL_STEPS = [
  ...DUPLICATED_STEPS,
  'news',
  'fate',
  'renew',
  'freeze',
  'give',
  'told',
  'delete',
  'deleted',
];
/** Random writes to each migrating slot between its copy and its freeze. */
const LAST_WRITES = 15;
/** The longest time for which a step stays broken. */
const STEP_FAULT_MS = 1500;
/** How long an operator waits for a reply. */
const OPERATOR_MS = 3000;
const HOUR_MS = 3_600_000;

export class MovingSlotsRun extends BaseRun {
  protected readonly groups: readonly SlotGroup[];
  /** By source: the first piece of its last attempt. */
  readonly #firstPieces = new Map<string, readonly string[]>();
  readonly #stepFaults = new Map<string, StepFault>();
  protected hasFaults = false;

  constructor(seed: number, durationMs: number, profile: ProfileName = 'slots') {
    super(seed, profile, durationMs);
    this.groups = ['10.0.0', '10.2.0', '10.3.0'].map((network) => {
      const places = nodeAddresses(network, this.options.nodes);
      const hosts = places.map((place) => {
        const host = this.makeHost(place, `${place.id} of ${network}`);
        host.reconfigure(configOf(place, places, this.options));
        return host;
      });
      return new SlotGroup(hosts);
    });
    const ahead = this.pick(0, HOUR_MS, -HOUR_MS);
    for (const { clockFaults } of this.groups[1]!.hosts) clockFaults.offset = ahead;
    this.events.afterEvent = (actor) => {
      if (actor instanceof SimProcess) this.#observe(actor);
    };
    setMigrationListener({
      onMessage: (target, change) => this.#injectLateDuplicates(target, change),
      faultOf: (step) => this.#faultOf(step),
      beforeFreeze: (source) => this.#writeBeforeFreeze(source),
      afterDecision: (source) => this.#startNextMigration(source),
      beforeDecision: (source) => this.#overtakeDecision(source),
      fail: (what) => this.fail(what),
    });
  }

  protected async play(): Promise<void> {
    await this.#join();
    await this.prepare();
    const work = new SlotClients(this.groups, this.rng, (what) => this.fail(what));
    const clients = Array.from({ length: CLIENTS }, (_, at) => this.#startClient(at + 1, work));
    const clocksJump = this.rng.below(3) === 0;
    this.hasFaults = true;
    this.#createKeysOfEveryType();
    this.startOperators();
    this.repeat(1000, () => this.breakStep());
    this.repeat(3 * this.options.electionMs, () => this.#crash());
    this.repeat(6 * this.options.electionMs, () => this.#partition());
    if (clocksJump) this.repeat(1000, () => this.#stepClock());
    await this.runFor(this.options.durationMs, () => false);
    this.hasFaults = false;
    // A source lifts its freeze if a reply takes a second, as it can with late deliveries.
    this.net.calm = true;
    this.net.heal();
    for (const { hosts } of this.groups) for (const host of hosts) host.resume();
    await this.runFor(SETTLE_MS, () => this.#isSettled());
    for (const client of clients) client.stop();
    // While clients write to slow disks, some member may always be an entry behind.
    if (!this.#haveMigrationsEnded()) this.fail(`a migration does not finish: ${this.#describe()}`);
    await this.runFor(this.options.writeTimeoutMs + 5000, () => clients.every(({ idle }) => idle));
    for (const client of clients) client.close();
    await this.runFor(SETTLE_MS, () => this.#isSettled());
    if (!this.#isSettled()) this.fail(`the shards do not converge: ${this.#describe()}`);
    if (this.failure === '') work.verify(clocksJump ? null : this.events.now);
    const answered = work.history.filter(({ reply }) => reply !== null && reply[0] !== '-');
    this.counts.set('acknowledged', answered.length);
    if (this.failure === '') await this.conclude(clocksJump);
  }

  /** Runs after the shards have joined, before the faults begin. */
  protected async prepare(): Promise<void> {}

  protected startOperators(): void {
    this.repeat(300, () => this.#move());
  }

  /** Runs after the data has been checked. */
  protected async conclude(clocksJump: boolean): Promise<void> {
    if (clocksJump || this.rng.below(2) === 0) return;
    // The last move that an operator has asked for may not have begun yet.
    await this.runFor(OPERATOR_MS, () => false);
    await this.runFor(SETTLE_MS, () => this.#isSettled());
    const { events, net, options, rng } = this;
    const [source, target] = this.groups as [SlotGroup, SlotGroup];
    const runFor = (ms: number, done: () => boolean) => this.runFor(ms, done);
    const failure = await playEpisodes({ events, net, options, rng, source, target, runFor });
    if (failure !== '') this.fail(failure);
  }

  async #join(): Promise<void> {
    const [first, ...others] = this.groups as [SlotGroup, ...SlotGroup[]];
    for (const { hosts } of this.groups) for (const host of hosts) host.start();
    await this.runFor(SETTLE_MS, () => this.groups.every(({ isServing }) => isServing));
    for (const other of others) {
      const isAdded = (): boolean =>
        first.mostCurrent?.machine.slots.map?.shards.has(other.id) === true;
      while (!isAdded() && this.failure === '' && this.events.now < 2000 * SETTLE_MS) {
        this.ask(first, ['GROUPS', 'ADD', other.address, 'AUTH', PASSWORDS[0]!]);
        await this.runFor(3000, isAdded);
      }
      if (!isAdded()) this.fail(`a shard is not added: ${this.#describe()}`);
    }
  }

  #observe({ host, components }: SimProcess): void {
    if (components === null) return;
    this.groups.find(({ hosts }) => hosts.includes(host))!.observe(components, this.events.now);
    const twice = SLOTS.find((_, i) => this.groups.filter(({ owned }) => owned[i]).length > 1);
    if (twice !== undefined) this.fail(`slot ${twice} has two owners`);
  }

  /** True if every slot has an owner and no migration is running. */
  #isSettled(): boolean {
    return this.#haveMigrationsEnded() && this.groups.every(({ isSettled }) => isSettled);
  }

  #haveMigrationsEnded(): boolean {
    const isOwned = SLOTS.every((_, i) => this.groups.some(({ owned }) => owned[i]));
    return isOwned && this.groups.every(({ hasNoMigration }) => hasNoMigration);
  }

  #describe(): string {
    return this.groups.map((group) => group.describe()).join('\n');
  }

  // Clients and operators.

  #startClient(number: number, work: SlotClients): SimClient {
    const client = this.makeClient({
      number,
      history: work.history,
      thinkMs: this.pick(5, 50),
      watchMs: this.pick(0, 400),
      targets: this.groups[number % this.groups.length]!.hosts.map(({ address }) => address),
      replyTimeoutMs: 20_000,
      nextPlan: () => work.next(number),
    });
    client.start();
    return client;
  }

  #createKeysOfEveryType(): void {
    const oneOfEachType = new Map(KEYED_WRITES.map((command) => [command.group, command]));
    for (const command of oneOfEachType.values()) {
      const calls = TAGS.flatMap((tag) => fixtureFor(command, tag));
      for (const call of calls) this.write(this.groups[0]!, call, 0);
    }
  }

  /** Clients rarely hit the short time between the copy of a key and the freeze. */
  #writeBeforeFreeze({ slots, server }: Shards): void {
    if (!this.hasFaults) return;
    for (const tag of TAGS.filter((_, at) => slots.leaving?.slots.has(SLOTS[at]!))) {
      for (let count = 0; count < LAST_WRITES; count++) {
        const call = randomCall(this.pick(...KEYED_WRITES), tag, this.rng);
        server.group.write(new InternalWrite(call, 0, NODE, () => {}));
      }
    }
  }

  /** Sends an operator's command to a random member of the shard. */
  protected ask({ hosts }: SlotGroup, command: Command): void {
    const history: Operation[] = [];
    const client = this.makeClient({
      number: 100 + this.rng.below(100),
      history,
      thinkMs: 1,
      replyTimeoutMs: 20_000,
      targets: [this.pick(...hosts).address],
      nextPlan: () => {
        if (history.length > 0) client.stop();
        return read(command);
      },
    });
    client.start();
    this.later(OPERATOR_MS, () => {
      this.log(`${command.join(' ')}: ${history[0]?.reply}`);
      client.stop();
      client.close();
    });
  }

  /** Runs `fault` repeatedly, at random intervals of up to `ms`. */
  protected repeat(ms: number, fault: () => void): void {
    this.later(this.rng.below(ms), () => {
      if (!this.hasFaults) return;
      fault();
      this.repeat(ms, fault);
    });
  }

  #move(): void {
    const source = this.pick(...this.groups);
    const target = this.pick(...this.groups.filter((group) => group !== source));
    const slots = SLOTS.filter((_, i) => source.owned[i] && this.rng.below(2) === 0);
    if (this.rng.below(8) === 0) this.ask(source, ['GROUPS', 'CANCEL']);
    else if (slots.length > 0) this.ask(source, ['GROUPS', 'MOVE', slots.join(), target.address]);
  }

  // Faults.

  #crash(): void {
    const group = this.pick(...this.groups);
    const host = this.pick(...group.hosts);
    const victim = this.pick(group.leader ?? host, host);
    const fault = this.pick('kill', 'cut', 'pause', 'transfer');
    this.count(`fault ${fault} while slots move`);
    if (fault === 'pause') {
      victim.pause();
      this.later(this.rng.below(3 * this.options.electionMs), () => victim.resume());
    } else if (fault === 'transfer') {
      this.ask(group, ['RAFT.TRANSFER']);
    } else {
      victim.crash(fault === 'cut');
      this.startWithin(victim, 2 * this.options.electionMs);
    }
  }

  /** Temporarily partitions the network, either between nodes or between shards. */
  #partition(): void {
    this.net.heal();
    if (this.rng.below(2) === 0) return;
    const partsGroups = this.rng.below(2) === 0;
    const sides = this.groups.flatMap(({ hosts }, at) =>
      hosts.map(({ address }) => ({ address, side: partsGroups ? at : this.rng.below(2) })),
    );
    for (const a of sides) {
      for (const b of sides) if (a.side !== b.side) this.net.cut(a.address, b.address);
    }
  }

  /** Steps the clock of one member or of a whole shard. */
  #stepClock(): void {
    const { hosts } = this.pick(...this.groups);
    const ms = this.pick(1, -1) * this.pick(500, 5000, HOUR_MS);
    this.count('fault clock while slots move');
    for (const { clockFaults } of this.pick(hosts, [this.pick(...hosts)])) clockFaults.offset += ms;
  }

  /** For a while, one step of the protocol is slow or fails, at every shard. */
  protected breakStep(step = this.pick(...ALL_STEPS)): void {
    const drops = this.rng.below(2) === 0;
    const hits = this.pick<StepFault['hits']>('request', 'reply');
    this.#stepFaults.set(step, { hits, drops, delayMs: drops ? 20 : this.pick(100, 600, 2500) });
    this.later(this.rng.below(STEP_FAULT_MS), () => this.#stepFaults.delete(step));
  }

  #faultOf(step: string): StepFault | null {
    const fault = this.#stepFaults.get(step);
    if (!this.hasFaults || fault === undefined) return null;
    this.count(`fault ${step} is ${fault.drops ? 'dropped' : 'delayed'}`);
    return fault;
  }

  /** The next migration to the same target follows at once, as during a rebalance. */
  #startNextMigration(source: Shards): void {
    const { slots } = source;
    const slot = SLOTS.find((each) => slots.owns(each));
    const target = this.groups.find(({ id }) => id === slots.given.at(-1)?.group);
    if (!this.hasFaults || slot === undefined || !target || this.rng.below(2) === 0) return;
    this.count('back-to-back migration');
    if (this.rng.below(2) === 0) this.breakStep('take');
    // The target must refuse a step that overtakes the previous decision.
    const beginsEarly = this.rng.below(2) === 0;
    const begin = (number: unknown): void => {
      const command = ['SLOTS', 'begin', String(number), slots.self, String(slot)];
      if (beginsEarly) this.later(0, () => this.write(target, command, 0));
    };
    source.write('move', target.id, String(slot)).then(begin, () => {});
  }

  /** Called with each message between shards: its target also writes late duplicates. */
  #injectLateDuplicates(targetId: string, change: readonly string[]): void {
    const [step, number, source, piece] = change as [string, string, string, string];
    const target = this.groups.find(({ id }) => id === targetId);
    if (!this.hasFaults || !DUPLICATED_STEPS.has(step) || target === undefined) return;
    const writeLate = (ms: number, command: Command, db = 0): void => {
      this.later(ms, () => this.write(target, command, db));
    };
    if (this.rng.below(LATE_ONE_IN) === 0) writeLate(this.rng.below(LATE_MS), ['SLOTS', ...change]);
    if (step === 'piece' && piece === '0') this.#firstPieces.set(source, change);
    if (step !== 'complete' || this.rng.below(2) === 0) return;
    // A stale piece or an eviction can only harm the current attempt, so write both immediately.
    const first = this.#firstPieces.get(source);
    if (first?.[1] === number) writeLate(0, ['SLOTS', ...first]);
    writeLate(0, [EVICT, ...TAGS.map(spareKey)], SPARE_DATABASE);
  }

  /**
   * An operator cancels a move and begins another, and both come before the decision in the log.
   */
  #overtakeDecision(source: Shards): void {
    const { slots } = source;
    if (!this.hasFaults || slots.leaving === null || this.rng.below(8) > 0) return;
    const { number, group } = slots.leaving;
    const all = SLOTS.filter((slot) => slots.owns(slot));
    this.count('decision overtaken');
    source.write('cancel', String(number)).catch(() => {});
    source.write('move', group, all.join()).catch(() => {});
  }

  protected write({ leader }: SlotGroup, command: Command, db: number): void {
    const components = leader?.active?.components;
    if (!this.hasFaults || !components) return;
    this.count('late write during a move');
    new ServerPort(components).write(new InternalWrite(command, db, NODE, () => {}));
  }
}
