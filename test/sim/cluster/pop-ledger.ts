// The clients of the profile `pops`, and the account of their elements:
// - An acknowledged push is delivered, still stored, or deleted by a client.
// - An element is delivered again only if a fault hit the member that delivered it.
// - A deleted element does not come back.

import type { Rng } from '../../../src/store/base/rng.js';
import type { Operation } from './client.js';
import type { SimHost } from './host.js';
import type { Command, OperationPlan } from './operations.js';

/** Only the slot of MOVING migrates, and only PURGED is deleted. */
export const STAYING = '{a}jobs';
export const MOVING = '{b}jobs';
export const PURGED = '{a}purged';
export const LISTS = [STAYING, MOVING, PURGED];

/** A reply is confirmed in the log within this time. In microseconds, like all times here. */
const CONFIRMATION_MICROS = 400_000;

interface MemberFault {
  readonly host: SimHost;
  readonly from: number;
  readonly until: number;
}

interface Delivery {
  readonly host: SimHost;
  readonly pop: Operation;
}

export class PopLedger {
  /** The pushes and deletions of all producers. */
  readonly writes: Operation[] = [];
  readonly faults: MemberFault[] = [];
  readonly #pops = new Map<SimHost, Operation[]>();
  readonly #rng: Rng;
  #elements = 0;

  constructor(rng: Rng) {
    this.#rng = rng;
  }

  /** The history for the workers of a member. */
  popsAt(host: SimHost): Operation[] {
    if (!this.#pops.has(host)) this.#pops.set(host, []);
    return this.#pops.get(host)!;
  }

  nextWrite(lists: readonly string[]): OperationPlan {
    const list = this.#pick(lists);
    if (list === PURGED && this.#rng.below(5) === 0) return planOf(['DEL', list]);
    return planOf([this.#pick(['LPUSH', 'RPUSH']), list, `job-${++this.#elements}`]);
  }

  nextPop(lists: readonly string[]): OperationPlan {
    const list = this.#pick(lists);
    return planOf(
      this.#pick([
        ['BRPOP', list, '0.2'],
        ['BLPOP', list, '0.2'],
        ['BLMPOP', '0.2', '1', list, 'LEFT', 'COUNT', '2'],
        ['LPOP', list],
        ['RPOP', list, '3'],
        ['LMPOP', '1', list, 'RIGHT'],
      ]),
    );
  }

  get acknowledged(): readonly Operation[] {
    return this.writes.filter(({ plan, reply }) => plan.commands[0]![0] !== 'DEL' && isDone(reply));
  }

  /** The first violation for the list, given its stored elements; empty if there is none. */
  violation(list: string, stored: readonly string[]): string {
    const deliveries = this.#deliveries();
    const deletions = this.writes.filter(({ identity }) => identity === `DEL ${list}`);
    for (const push of this.acknowledged) {
      const [, key, element] = push.plan.commands[0]!;
      if (key !== list) continue;
      const delivered = deliveries.get(element!) ?? [];
      const copies = delivered.length + stored.filter((each) => each === element).length;
      const mayBeDeleted = deletions.some(
        ({ returnedAt, reply }) => returnedAt > push.invokedAt || !isDone(reply),
      );
      if (copies === 0 && !mayBeDeleted) return `${element} of ${list} is lost`;
      const excused = delivered.filter((delivery) => this.#isNearFault(delivery)).length;
      if (copies > 1 + excused) {
        const replies = delivered.map(({ host, pop }) => `${host.id} at ${pop.returnedAt / 1000}`);
        return `${element} of ${list} is duplicated without a fault (${replies.join(', ')})`;
      }
      const deleted = deletions.find(
        ({ invokedAt, reply }) => invokedAt > push.returnedAt && isDone(reply),
      );
      if (deleted === undefined) continue;
      const isBack = delivered.some(({ pop }) => pop.invokedAt > deleted.returnedAt);
      if (isBack || stored.includes(element!)) return `${element} outlives DEL ${list}`;
    }
    return '';
  }

  #deliveries(): Map<string, Delivery[]> {
    const deliveries = new Map<string, Delivery[]>();
    for (const [host, pops] of this.#pops) {
      for (const pop of pops) {
        for (const element of pop.reply?.match(/job-\d+/g) ?? []) {
          deliveries.set(element, [...(deliveries.get(element) ?? []), { host, pop }]);
        }
      }
    }
    return deliveries;
  }

  #isNearFault({ host, pop: { invokedAt, returnedAt } }: Delivery): boolean {
    return this.faults.some(
      (fault) =>
        fault.host === host &&
        returnedAt > fault.from - CONFIRMATION_MICROS &&
        invokedAt < fault.until,
    );
  }

  #pick<T>(from: readonly T[]): T {
    return from[this.#rng.below(from.length)]!;
  }
}

function planOf(command: Command): OperationPlan {
  return { commands: [command], kind: 'write', key: '', next: () => [] };
}

function isDone(reply: string | null): boolean {
  return reply?.startsWith(':') === true;
}
