// Takes Helios and the plain MTA through an ordinary day, and a second mailing two days later.

import type { Provider } from '../provider.js';
import type { Scenario } from '../scenarios/scenario.js';
import { type MailWorld, ViolationError } from '../world.js';
import {
  type OrdinaryDay,
  type PlannedMessage,
  type Receiver,
  receiverOf,
  SECOND_MAILING_AT,
  secondMailing,
} from './day.js';
import {
  blameDifferences,
  deliveryDifferences,
  firstSuppressionDifferences,
  suppressionDifferences,
} from './differences.js';
import { MAX_AGE_MS, PlainMta, type PlainOutcome } from './plain-mta.js';

/** Restores the defaults that settings.ts shortens. */
const PRODUCTION_SETTINGS = {
  queue: {
    retry_schedule: undefined,
    max_age: undefined,
    lease: undefined,
    concurrency: undefined,
  },
  next_hop: { timeout: undefined },
};
/** After skipped time, the nodes need this long to see each other again. */
const WAKE_MS = 4_000;
/** Idle connections close in this time, and a node draws its conclusions from a refusal. */
const QUIET_MS = 7_000;
const SKIP_MS_MAX = 900_000;
const MAILING_MS_MAX = 3 * 3_600_000;
/** Within an attempt, a node may repeat a recipient on a new connection. */
const ATTEMPT_MS = 45_000;

export function dayScenario(name: string, day: OrdinaryDay): Scenario {
  const { nodes, jitter, smarthost } = day;
  return {
    name,
    options: {
      nodes,
      jitter,
      hasSmarthost: smarthost !== undefined,
      settings: PRODUCTION_SETTINGS,
    },
    story: (world) => new DayRun(world, day).compare(),
  };
}

class DayRun {
  readonly #world: MailWorld;
  readonly #day: OrdinaryDay;
  readonly #model: PlainMta;
  readonly #startedAt: number;
  readonly #findings = new Set<string>();

  constructor(world: MailWorld, day: OrdinaryDay) {
    this.#world = world;
    this.#day = day;
    this.#model = new PlainMta(day);
    this.#startedAt = world.loop.now + WAKE_MS;
    for (const receiver of day.receivers) this.#addReceiver(receiver);
    if (day.smarthost) this.#addReceiver(day.smarthost);
  }

  async compare(): Promise<void> {
    const world = this.#world;
    const { suppressed } = this.#model;
    const listed = (): Promise<string[]> => world.finish(world.operator.suppressed());
    const first = await this.#send(this.#day.messages);
    const differences = firstSuppressionDifferences(world, suppressed, await listed());
    // A quiet night must not make `doctor` take the deferred typos for an outage.
    await world.skip('8h');
    await this.#advanceUntilQuiet();
    await world.skip(SECOND_MAILING_AT - world.loop.now);
    const second = await this.#send(secondMailing(this.#day));
    differences.push(
      ...deliveryDifferences(world, [...first, ...second]),
      ...blameDifferences(world, [...this.#findings]),
      ...suppressionDifferences(suppressed, await listed()),
    );
    if (differences.length > 0) throw new ViolationError(differences.join('\n'));
    // The usual checks follow, and need the undeliverable mail to expire.
    await world.skip(MAX_AGE_MS);
    await world.advance(WAKE_MS);
  }

  #addReceiver({ domain, wording, greylistMs = 0, firstMx, downMs }: Receiver): void {
    const provider = this.#world.provider(domain, firstMx ? [10, 20] : [10]);
    provider.wording = wording;
    provider.greylistMs = greylistMs;
    provider.scriptedRefusal = this.#script();
    provider.hosts[0]!.state = firstMx ?? 'up';
    if (downMs === undefined) return;
    provider.state = 'down';
    this.#world.loop.after(WAKE_MS + downMs, () => provider.heal());
  }

  #script(): Provider['scriptedRefusal'] {
    const attempts = new Map<string, { process: string; at: number; number: number }>();
    return (to, { process }) => {
      if (!receiverOf(this.#day, to) && !to.endsWith('@app.test')) return 'unknown domain';
      const at = this.#world.loop.now;
      let attempt = attempts.get(to);
      if (attempt?.process !== process || at > attempt.at + ATTEMPT_MS) {
        attempt = { process, at, number: (attempt?.number ?? 0) + 1 };
        attempts.set(to, attempt);
      }
      return attempt.number <= (this.#day.sporadic.get(to) ?? 0) ? 'sporadic' : null;
    };
  }

  /** Runs a mailing. Returns the plain MTA's outcomes, with times on the world's clock. */
  async #send(messages: readonly PlannedMessage[]): Promise<PlainOutcome[]> {
    const world = this.#world;
    const { loop, view } = world;
    const outcomes = messages.flatMap((message) => this.#model.send(message));
    const times = messages.map(({ at }) => this.#startedAt + at);
    for (const [index, { from, to }] of messages.entries()) {
      loop.after(times[index]! - loop.now, () => world.submit({ from, to }));
    }
    for (const end = loop.now + MAILING_MS_MAX; loop.now < end;) {
      await this.#advanceUntilQuiet();
      const nextMessageAt = times.find((at) => at > loop.now - 100) ?? Infinity;
      if (nextMessageAt === Infinity && !outcomes.some((one) => this.#isAwaited(one))) break;
      const idleMs = Math.min(nextMessageAt, view.nextDueAt) - loop.now - WAKE_MS;
      if (idleMs > 0 && !view.hasActiveMail) await world.skip(Math.min(idleMs, SKIP_MS_MAX));
    }
    return outcomes.map((one) => ({ ...one, at: this.#startedAt + one.at }));
  }

  async #advanceUntilQuiet(): Promise<void> {
    const world = this.#world;
    const { copies, refusals } = world.ledger;
    const quietAt = (): number =>
      Math.max(copies.at(-1)?.at ?? 0, refusals.at(-1)?.at ?? 0) + QUIET_MS;
    await world.advance(WAKE_MS + 1_000);
    while (world.loop.now < quietAt()) await world.advance(quietAt() - world.loop.now);
    for (const finding of await world.doctor()) this.#findings.add(finding);
  }

  /** True if the plain MTA settles this recipient, and Helios still has it in its queue. */
  #isAwaited({ from, to, fate }: PlainOutcome): boolean {
    const last = this.#world.view.history().findLast((one) => one.from === from && one.to === to);
    return fate !== 'expired' && (last?.type === 'accepted' || last?.type === 'deferred');
  }
}
