// The profile `rebalance`: the clients, faults and data checks of moving-slots.ts, with the
// rebalancer in charge. Operators interfere at the worst moments, and the rebalancer's messages are
// delayed and duplicated. Afterwards the cluster must become even, and then shrink to one shard.

import { SLOTS as SLOT_COUNT } from '../../../src/base/protocol/key-slot.js';
import { pause } from '../../../src/platform/time/deadline.js';
import {
  hasWork,
  type RebalancePolicy,
} from '../../../src/store/machine/sharding/rebalance-state.js';
import type { Slots } from '../../../src/store/machine/sharding/slots.js';
import type { Shards } from '../../../src/store/server/sharding/shards.js';
import { SETTLE_MS } from './episode.js';
import { MovingSlotsRun } from './moving-slots.js';
import { RebalanceChecks } from './rebalance-checks.js';
import { SLOTS, type SlotGroup } from './slot-groups.js';
import { extendListener } from './slot-handover.js';

/** Pinning slot 0 moves the coordinator. */
const PINNABLE = [0, 0, ...SLOTS];
/** Longer than any request of an operator stays in flight after the faults. */
const QUIET_MS = 10_000;

export class RebalancingRun extends MovingSlotsRun {
  /** Without STOP, pins and manual migrations, the cluster must become even unprompted. */
  readonly #isHandsOff = this.rng.below(4) === 0;

  constructor(seed: number, durationMs: number) {
    super(seed, durationMs, 'rebalance');
    const checks = new RebalanceChecks((what) => this.fail(what));
    extendListener({
      applied: (slots, args, before) => checks.applied(slots, args, before),
      beforeWrite: (shards, step) => this.#interfere(shards, step),
      beforeDecision: () => {},
      afterDecision: () => {},
    });
  }

  protected override async prepare(): Promise<void> {
    await this.#retryUntilDone(['AUTO', 'ON'], ({ auto }) => auto);
  }

  protected override startOperators(): void {
    this.repeat(4000, () => this.breakStep(this.pick('balancer', 'rebalance')));
    if (this.#isHandsOff) return;
    this.repeat(1000, () => this.#request(this.#randomAction()));
    this.repeat(1000, () => {
      if (this.#policy?.paused) this.#request(['RESUME']);
    });
    this.repeat(1500, () => {
      const slot = this.pick(...PINNABLE);
      const source = this.groups.find(({ mostCurrent: best }) => best?.machine.slots.owns(slot));
      const target = this.pick(...this.groups.filter((group) => group !== source));
      if (source) this.ask(source, ['GROUPS', 'MOVE', String(slot), target.address]);
    });
  }

  protected override async conclude(): Promise<void> {
    if (!this.#isHandsOff) {
      await this.runFor(QUIET_MS, () => false);
      await this.#retryUntilDone(
        ['START'],
        ({ paused }) => !paused && (this.#hasWork || this.#isBalanced),
      );
    }
    await this.#expectBalanced();
    const staying = this.groups.filter(({ id }) => !this.#policy?.draining.includes(id));
    const last = this.pick(...staying);
    for (const { id } of staying.filter((group) => group !== last)) {
      await this.#retryUntilDone(['DRAIN', id], ({ draining }) => draining.includes(id));
    }
    await this.#expectBalanced();
  }

  #randomAction(): readonly string[] {
    const { address } = this.pick(...this.groups);
    const slot = String(this.pick(...PINNABLE));
    return this.pick(
      ['START'],
      [this.pick('PAUSE', 'STOP')],
      ['DRAIN', address],
      ['UNDRAIN', address],
      ['PIN', slot, address],
      ['PIN', slot, address],
      ['UNPIN', slot],
    );
  }

  #request(action: readonly string[]): void {
    this.ask(this.pick(...this.groups), ['GROUPS', 'REBALANCE', ...action]);
  }

  /** Runs before a node writes `step` to its log. */
  async #interfere(shards: Shards, step: readonly string[]): Promise<void> {
    if (!this.hasFaults || this.#isHandsOff) return;
    const [name, kind = ''] = step;
    const { slots, server } = shards;
    if (name === 'rebalance' && ['migrate', 'adopt', 'progress'].includes(kind)) {
      const group = this.groups.find(({ id }) => id === slots.self)!;
      const repeat = (): void => this.write(group, ['SLOTS', ...step], 0);
      if (this.rng.below(2) === 0) this.later(this.rng.below(1000), repeat);
      // After a cancellation, the source still owns the slots of a duplicate request.
      if (kind === 'migrate' && this.rng.below(4) === 0) this.ask(group, ['GROUPS', 'CANCEL']);
    }
    const isHandover = (name === 'freeze' || name === 'give') && slots.leaving?.slots.has(0);
    if (isHandover && this.rng.below(2) === 0) {
      this.count('policy changed while slot 0 migrates');
      this.breakStep('balancer');
      const value = slots.rebalance.policy.auto ? 'off' : 'on';
      await shards.write('rebalance', 'auto', value).catch(() => {});
    } else if ((kind === 'migrate' || name === 'freeze') && this.rng.below(5) === 0) {
      this.count('pause overtakes a migration');
      this.#request(['PAUSE']);
      await pause(server.clock, 200);
    }
  }

  /** The state of the shard that owns slot 0. */
  get #coordinator(): Slots | undefined {
    return this.groups
      .map(({ mostCurrent: best }) => best?.machine.slots)
      .find((slots) => slots?.owns(0));
  }

  get #policy(): RebalancePolicy | undefined {
    return this.#coordinator?.rebalance.policy;
  }

  get #hasWork(): boolean {
    const slots = this.#coordinator;
    return slots === undefined || hasWork(slots.rebalance.policy, slots.shardIds);
  }

  get #isBalanced(): boolean {
    const draining = this.#policy?.draining ?? [];
    const share = SLOT_COUNT / (this.groups.length - draining.length);
    return this.groups.every((group) => {
      return Math.abs(slotCount(group) - (draining.includes(group.id) ? 0 : share)) < 1;
    });
  }

  /** Repeats a request until it has taken effect. */
  async #retryUntilDone(
    action: readonly string[],
    holds: (policy: RebalancePolicy) => boolean,
  ): Promise<void> {
    for (let attempt = 0; attempt < 60 && this.failure === ''; attempt++) {
      if (this.#policy !== undefined && holds(this.#policy)) return;
      const before = this.#policy?.version;
      this.#request(action);
      await this.runFor(1000, () => this.#policy?.version !== before);
    }
    this.fail(`GROUPS REBALANCE ${action.join(' ')} has no effect`);
  }

  async #expectBalanced(): Promise<void> {
    await this.runFor(SETTLE_MS, () => !this.#hasWork);
    const state = `${this.groups.map(slotCount).join()} ${JSON.stringify(this.#policy)}`;
    if (this.#hasWork) this.fail(`a rebalance does not finish: ${state}`);
    else if (!this.#isBalanced) this.fail(`the shards are not balanced: ${state}`);
  }
}

function slotCount({ mostCurrent: best, id }: SlotGroup): number {
  return best?.machine.slots.map?.slotsOf(id).length ?? 0;
}
