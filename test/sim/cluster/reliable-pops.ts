// The run of the profile `pops`. Workers pop at every member while one member at a time fails or is
// restarted, a slot migrates, and the store fills up. pop-ledger.ts accounts for each element, in
// the final state and in a restore.

import { Rng } from '../../../src/store/base/rng.js';
import { NODE } from '../../../src/store/machine/acl/users.js';
import { ServerPort } from '../../../src/store/member/server-port.js';
import { InternalWrite } from '../../../src/store/server/internal-write.js';
import type { Operation, SimClient } from './client.js';
import { expect, SETTLE_MS } from './episode.js';
import type { SimHost } from './host.js';
import type { Command, OperationPlan } from './operations.js';
import { elementsOf, PopClusterRun } from './pop-cluster.js';
import { LISTS, MOVING, PopLedger, STAYING } from './pop-ledger.js';
import { type SlotGroup, slotOf } from './slot-groups.js';

/** Replies that the kernel has accepted arrive within this time. Losing them is not covered. */
const IN_FLIGHT_MS = 50;
/** Longer than the shortest freeze that a member notices. */
const CLIENT_TIMEOUT_MS = 1000;

export class ReliablePopsRun extends PopClusterRun {
  readonly #ledger = new PopLedger(new Rng(this.rng.uint32()));
  readonly #clients: { readonly host: SimHost; readonly client: SimClient }[] = [];
  #hasFaults = true;

  protected async playPops(): Promise<void> {
    for (const host of this.main.hosts) this.#startClients(host, LISTS);
    this.#startClients(this.second.hosts[0]!, [MOVING]);
    this.#repeat(3000, () => this.#migrate());
    this.#repeat(1500, () => this.#limitMemory());
    const end = this.events.now + 1000 * this.options.durationMs;
    while (this.events.now < end && this.failure === '') {
      await this.sleep(500 + this.rng.below(500));
      // The previous fault may have caused a late election.
      await this.recover();
      await this.#disturb(this.pick(this.leader, this.follower));
    }
    this.#hasFaults = false;
    await this.#restoreAmidPops();
    const shards = [this.main, this.second];
    const isSettled = ({ hasNoMigration, mostCurrent }: SlotGroup): boolean =>
      hasNoMigration && mostCurrent!.machine.keptPops.size === 0;
    await this.until('a pop is never settled', () => shards.every(isSettled));
    for (const list of LISTS) {
      const stored = shards.flatMap(({ mostCurrent }) => elementsOf(mostCurrent!.machine, list));
      this.#account(list, stored, 'at the end');
    }
    this.counts.set('acknowledged', this.#ledger.acknowledged.length);
    if (this.machine.keptPops.stats.returned > 0) this.count('run with returned pops');
  }

  #startClients(host: SimHost, lists: readonly string[]): void {
    const ledger = this.#ledger;
    const start = (history: Operation[], nextPlan: () => OperationPlan): void => {
      const client = this.makeClient({
        number: this.#clients.length + 1,
        targets: [host.address],
        thinkMs: this.pick(40, 150),
        replyTimeoutMs: SETTLE_MS,
        history,
        nextPlan,
      });
      client.start();
      this.#clients.push({ host, client });
    };
    start(ledger.writes, () => ledger.nextWrite(lists));
    for (let i = 0; i < 2; i++) start(ledger.popsAt(host), () => ledger.nextPop(lists));
  }

  async #disturb(victim: SimHost): Promise<void> {
    const planned = { restart: () => this.#restart(victim), transfer: () => this.#transfer() };
    const unplanned = {
      kill: () => this.#kill(victim),
      'power cut': () => this.#cutPower(victim),
      freeze: () => this.#freeze(victim),
      partition: () => this.#partition(victim),
    };
    const [name, inject] = this.pick(...Object.entries({ ...planned, ...unplanned }));
    await this.#awaitPopOf(victim);
    const from = this.events.now;
    this.log(`${name} of ${victim.id}`);
    this.count(`fault ${name} with reliable pops`);
    await inject();
    await this.recover();
    if (name in unplanned) this.#ledger.faults.push({ host: victim, from, until: this.events.now });
  }

  /** Faults matter most while a write of their member is in flight, or a pop is unsettled. */
  #awaitPopOf({ active }: SimHost): Promise<void> {
    const { machine, writes } = active!.components!;
    const isInFlight = (): boolean => Number.isFinite(writes.proposals.oldestSent);
    const isUnsettled = (): boolean => this.machine.keptPops.of(machine.localOrigin) !== undefined;
    return this.runFor(500, this.pick(isInFlight, isInFlight, isUnsettled));
  }

  async #restart(victim: SimHost): Promise<void> {
    victim.stop(this.pick(false, true));
    await this.until('a member does not stop', () => !victim.running);
    victim.start();
  }

  async #transfer(): Promise<void> {
    await (await this.connect(this.leader)).ask('RAFT.TRANSFER');
  }

  async #kill(victim: SimHost): Promise<void> {
    victim.crash(false);
    await this.#outage();
    victim.start();
  }

  async #cutPower(victim: SimHost): Promise<void> {
    victim.pause();
    await this.sleep(IN_FLIGHT_MS);
    victim.crash(true);
    await this.#outage();
    this.#giveUpOn(victim);
    victim.start();
  }

  async #freeze(victim: SimHost): Promise<void> {
    victim.pause();
    await this.sleep(CLIENT_TIMEOUT_MS);
    if (this.rng.below(2) === 0) this.#giveUpOn(victim);
    await this.#outage();
    victim.resume(this.pick(false, true));
  }

  async #partition(victim: SimHost): Promise<void> {
    this.isolate(victim);
    await this.#outage();
  }

  /** Ends before or after the leader has given the member up. */
  #outage(): Promise<void> {
    return this.sleep(this.pick(100, 1000, 2 * this.options.writeTimeoutMs));
  }

  #giveUpOn(victim: SimHost): void {
    for (const { host, client } of this.#clients) if (host === victim) client.close();
  }

  #migrate(): void {
    const slot = slotOf('b');
    const isAtMain = this.machine.slots.owns(slot);
    const [source, target] = isAtMain ? [this.main, this.second] : [this.second, this.main];
    this.#write(source, ['SLOTS', 'move', target.id, String(slot)]);
  }

  #limitMemory(): void {
    const maxmemory = this.pick('0', '0', '0', '1');
    if (maxmemory !== '0') this.count('fault full store with reliable pops');
    this.#write(this.main, ['CONFIG', 'SET', 'maxmemory', maxmemory]);
  }

  #write({ leader }: SlotGroup, command: Command): void {
    const components = leader?.active?.components;
    if (components) new ServerPort(components).write(new InternalWrite(command, 0, NODE, () => {}));
  }

  #repeat(ms: number, action: () => void): void {
    this.later(this.rng.below(ms), () => {
      if (!this.#hasFaults) return;
      action();
      this.#repeat(ms, action);
    });
  }

  /** Stops the clients while a follower is frozen, so that the files contain unsettled pops. */
  async #restoreAmidPops(): Promise<void> {
    this.#write(this.main, ['CONFIG', 'SET', 'maxmemory', '0']);
    await this.until('a migration does not finish', () => this.main.hasNoMigration);
    await this.sleep(500);
    await this.recover();
    const victim = this.follower;
    await this.#awaitPopOf(victim);
    const from = this.events.now;
    victim.pause();
    for (const { client } of this.#clients) client.stop();
    this.#ledger.faults.push({ host: victim, from, until: Number.POSITIVE_INFINITY });
    await this.sleep(CLIENT_TIMEOUT_MS);
    this.#account(STAYING, await this.restore(STAYING), 'in a restore');
    victim.resume();
    await this.recover();
    await this.until('a client hangs', () => this.#clients.every(({ client }) => client.idle));
    await this.sleep(500);
  }

  #account(list: string, stored: readonly string[], when: string): void {
    const violation = this.#ledger.violation(list, stored);
    expect(violation === '', `${violation}, ${when}`);
  }
}
