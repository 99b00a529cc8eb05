// The invariants of the rebalancer, checked whenever a member applies a SLOTS entry.

import type { RebalancePolicy } from '../../../src/store/machine/sharding/rebalance-state.js';
import type { OutgoingMigration } from '../../../src/store/machine/sharding/slot-state.js';
import type { Slots } from '../../../src/store/machine/sharding/slots.js';

export interface StateBefore {
  readonly policy: RebalancePolicy;
  readonly leaving: OutgoingMigration | null;
  readonly ownsSlotZero: boolean;
}

export class RebalanceChecks {
  readonly #fail: (what: string) => void;
  /** By version: the policy as JSON. */
  readonly #policies = new Map<number, string>();
  /** By source and request: the number of the migration that it started. */
  readonly #orders = new Map<string, number>();
  /** By epoch of slot 0: the policy version of the shard that gave the slot away. */
  readonly #handovers = new Map<number, number>();

  constructor(fail: (what: string) => void) {
    this.#fail = fail;
  }

  applied(slots: Slots, args: readonly string[], before: StateBefore): void {
    const { policy } = slots.rebalance;
    if (policy !== before.policy) this.#checkPolicy(policy, before.policy);
    if (args[2] === 'migrate' && slots.leaving !== before.leaving) {
      const order = `${slots.self} ${args.join(' ')}`;
      const first = this.#orders.get(order) ?? slots.lastAttempt;
      if (first !== slots.lastAttempt) this.#fail('one request started two migrations');
      this.#orders.set(order, first);
    }
    if (args[1] === 'give' && before.leaving?.planned && slots.leaving === null) {
      this.#checkDecision(slots.self, before.leaving, policy);
    }
    if (slots.map === null || before.ownsSlotZero === slots.owns(0)) return;
    const epoch = slots.map.epochOf(0);
    if (before.ownsSlotZero) this.#handovers.set(epoch, policy.version);
    if (policy.version < (this.#handovers.get(epoch) ?? 0)) {
      this.#fail('the new owner of slot 0 has an old policy');
    }
  }

  #checkPolicy(policy: RebalancePolicy, previous: RebalancePolicy): void {
    if (policy.version < previous.version) this.#fail('a shard returned to an older policy');
    const text = JSON.stringify(policy);
    const first = this.#policies.get(policy.version) ?? text;
    if (first !== text) this.#fail(`two policies have version ${policy.version}`);
    this.#policies.set(policy.version, first);
  }

  #checkDecision(
    source: string,
    { group, slots }: OutgoingMigration,
    policy: RebalancePolicy,
  ): void {
    if (policy.paused) this.#fail('slots migrated during a pause');
    if (policy.draining.includes(group)) this.#fail('slots migrated to a draining shard');
    if (policy.placements.some(({ slot, shard }) => slots.has(slot) && shard === group)) return;
    if (!policy.running) this.#fail('slots migrated although no rebalance is running');
    if (!policy.draining.includes(source) && policy.pinned.some((slot) => slots.has(slot))) {
      this.#fail('a pinned slot migrated');
    }
  }
}
