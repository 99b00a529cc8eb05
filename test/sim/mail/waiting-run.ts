// A mailing meets an obstacle, and the run goes on past queue.max_age. A seed draws the obstacle,
// the pools, and what the operator does meanwhile. README.md lists the checks.

import type { Chance } from './chance.js';
import { LISTS, type SettingSections, USERS } from './settings.js';
import { checkDeadlines, ORDER_MS, OVERDUE_MS } from './waiting-checks.js';
import { checkWayOut, type Routes } from './way-out-checks.js';
import type { MailWorld, WorldOptions } from './world.js';

export const OBSTACLES = ['budget', 'rate', 'block', 'missing address'] as const;
export const ORDERS = ['opt-out', 'hold', 'stop', 'rule', 'restart'] as const;

export interface WaitingPlan {
  readonly obstacle: (typeof OBSTACLES)[number];
  readonly nodes: number;
  /** The number of addresses in the pool of both logins. */
  readonly addresses: number;
  /** The recipients of the mailing's first message. Its other messages have one each. */
  readonly firstRecipients: number;
  readonly messages: number;
  readonly orders: readonly (typeof ORDERS)[number][];
  /** How the operator ends the wait: by removing its cause, or with other addresses. */
  readonly remedy: 'none' | 'removal' | 'other pool' | 'overflow';
}

const [NEWS, RESETS] = USERS;
const PROVIDER = 'p1.test';
const ADDRESSES = ['203.0.113.1', '203.0.113.2'];
const SPARE = '203.0.113.9';
const MAX_AGE_MS = 60_000;
const RATE_INTERVAL_MS = 10_000;
/** Longer than the first pause, and than the interval of the rate. */
const QUIET_MS = 12_000;
/** What the probes of one address may cost in that time. */
const QUIET_CALLS_MAX = 16;
/** Released mail leaves in growing batches. */
const RELEASE_MS = 6_000;

/** What `doctor` must say of each obstacle, in one finding. */
const DIAGNOSES: Readonly<Record<WaitingPlan['obstacle'], RegExp>> = {
  budget: /warm-up budget.* 203\.0\.113\.1.*helios-cli queue budget 203\.0\.113\.1 others \d/,
  rate: /6 messages per minute.*helios-cli smtp settings apply/,
  block: /blocks.* 203\.0\.113\.1.*helios-cli queue flush/,
  'missing address': /no running node has 203\.0\.113\.1.*helios-cli smtp settings apply/,
};

export function randomWaitingPlan(chance: Chance): WaitingPlan {
  const obstacle = chance.pick([...OBSTACLES, 'budget'] as const);
  const remedies = ['none', 'none', 'removal', 'other pool'] as const;
  const isBudget = obstacle === 'budget';
  return {
    obstacle,
    nodes: chance.between(1, 3),
    addresses: chance.between(1, 2),
    firstRecipients: chance.pick([1, 3, 40]),
    messages: chance.pick([45, 70]),
    orders: ORDERS.filter((order) => (isBudget || order !== 'stop') && chance.of(0.3)),
    remedy: isBudget && chance.of(0.25) ? 'overflow' : chance.pick(remedies),
  };
}

export function waitingSite(plan: WaitingPlan): WorldOptions {
  const queue = { max_age: `${MAX_AGE_MS}ms`, delay_warning: '40s' };
  return { nodes: plan.nodes, settings: { ...LISTS, queue, next_hop: nextHopOf(plan, []) } };
}

function nextHopOf(
  { obstacle, addresses }: WaitingPlan,
  changes: readonly string[],
): SettingSections[string] {
  const isRemoved = changes.includes('removal');
  const isLimited = obstacle === 'rate' && !isRemoved && !changes.includes('other pool');
  const pools = ADDRESSES.slice(0, addresses).map((address) => ({
    name: 'bulk',
    address,
    helo: 'bulk.app.test',
    warm_up: obstacle === 'budget' && !isRemoved,
    ...(changes.includes('overflow') && { overflow: 'spare' }),
  }));
  return {
    pools: [...pools, { name: 'spare', address: SPARE, helo: 'spare.app.test' }],
    login_pools: USERS.map((login) => ({
      login,
      pool: changes.includes('other pool') ? 'spare' : 'bulk',
    })),
    limits: [
      ...(isLimited ? [{ domain: PROVIDER, rate: 60_000 / RATE_INTERVAL_MS }] : []),
      ...(changes.includes('rule') ? [{ mx: `.${PROVIDER}`, rate: 6_000 }] : []),
    ],
  };
}

/** Needs a world with the options of waitingSite(). The usual checks can follow. */
export class WaitingStory {
  readonly #world: MailWorld;
  readonly #plan: WaitingPlan;
  readonly #addresses: readonly string[];
  readonly #changes: string[] = [];
  #isBlocked: boolean;
  #storeCalls = 0;

  constructor(world: MailWorld, plan: WaitingPlan) {
    this.#world = world;
    this.#plan = plan;
    this.#addresses = ADDRESSES.slice(0, plan.addresses);
    this.#isBlocked = plan.obstacle === 'block';
  }

  async tell(): Promise<void> {
    const world = this.#world;
    const { orders, remedy } = this.#plan;
    await this.#prepare();
    await this.#sendMailing();
    const endsAt = world.loop.now + MAX_AGE_MS + OVERDUE_MS;
    await this.#checkOtherLogin();
    await this.#checkQuiet();
    await this.#checkDoctor();
    for (const order of orders) await this.#give(order);
    await world.advance(ORDER_MS + 1_000);
    this.#checkLimits();
    if (remedy !== 'none') await this.#checkRemedy();
    while (world.loop.now < endsAt && this.#waiting().length > 0) await world.advance('1s');
    if (remedy === 'none') this.#checkLimits();
    const isHeld = orders.includes('hold');
    const [late] = checkDeadlines(world, ({ user }) => isHeld && user === NEWS);
    if (late !== undefined) {
      world.ledger.violations.push(late);
      await this.#checkQuiet();
    }
    this.#checkNotices();
    world.ledger.violations.push(...checkWayOut(world, this.#routes(), PROVIDER));
    await this.#end();
  }

  async #prepare(): Promise<void> {
    const world = this.#world;
    const { chance, loop } = world;
    loop.note('site', JSON.stringify(this.#plan));
    world.ledger.count(`waiting for a ${this.#plan.obstacle}`);
    this.#assign([SPARE]);
    if (this.#plan.obstacle !== 'missing address') this.#assign(this.#addresses);
    const provider = world.provider(PROVIDER);
    provider.wording = chance.pick(['postfix', 'gmail', 'microsoft']);
    provider.offersPipelining = chance.of(0.7);
    provider.scriptedRefusal = (_, { address }) =>
      this.#isBlocked && address !== SPARE ? 'listed' : null;
    world.faultOf = (call) => {
      if (/^(?:delivery_(?:acquire|requeue)|jobs_nack)/.test(call)) this.#storeCalls += 1;
      return null;
    };
    await world.advance('4s');
  }

  #assign(addresses: readonly string[]): void {
    for (const address of addresses) {
      const machine = this.#world.chance.pick(this.#world.machines);
      machine.poolAddresses = [...machine.poolAddresses, address];
    }
  }

  async #sendMailing(): Promise<void> {
    const world = this.#world;
    const { firstRecipients, messages } = this.#plan;
    const to = Array.from({ length: firstRecipients }, (_, at) => `first${at}@${PROVIDER}`);
    world.submit({ user: NEWS, to });
    await world.advance('1s');
    for (let at = 1; at < messages; at += 1) {
      world.submit({ user: NEWS, to: [`reader${at}@${PROVIDER}`] });
      await world.advance(40);
    }
    await world.advance('2s');
  }

  /** Under a budget, the first message of a login leaves at once. Under a rate, it gets a turn. */
  async #checkOtherLogin(): Promise<void> {
    const world = this.#world;
    const { obstacle } = this.#plan;
    const to = `reset@${PROVIDER}`;
    const hasArrived = (): boolean => world.ledger.copies.some((copy) => copy.to === to);
    world.submit({ user: RESETS, from: 'shop@app.test', to: [to] });
    await world.loop.runUntil(hasArrived, 2_000 + (obstacle === 'rate' ? 2 * RATE_INTERVAL_MS : 0));
    if (!hasArrived() && (obstacle === 'budget' || obstacle === 'rate'))
      this.#fail(`fairness: the mail of ${NEWS} delays the first message of ${RESETS}`);
  }

  /** The bound is the same for every size of the mailing, and below the smallest. */
  async #checkQuiet(): Promise<void> {
    const before = this.#storeCalls;
    await this.#world.advance(QUIET_MS);
    const calls = this.#storeCalls - before;
    // Each message that a blocked address has tried follows the retry schedule.
    const refused = new Set(
      this.#world.ledger.refusals.map(({ to }) => to.replace(/^first.*/, '')),
    );
    const allowed = (QUIET_CALLS_MAX + 6 * Math.min(refused.size, 12)) * this.#plan.addresses;
    if (calls > allowed) this.#fail(`cost: ${calls} store calls while the mail only waits`);
  }

  async #checkDoctor(): Promise<void> {
    const findings = await this.#world.finish(this.#world.operator.findings());
    const diagnosis = DIAGNOSES[this.#plan.obstacle];
    const isNamed = findings.some(
      ({ level, what, advice }) => level === 'problem' && diagnosis.test(`${what} ${advice}`),
    );
    if (!isNamed) this.#fail(`doctor: silent about the ${this.#plan.obstacle}`);
  }

  async #give(order: (typeof ORDERS)[number]): Promise<unknown> {
    const world = this.#world;
    const { operator, chance } = world;
    switch (order) {
      case 'opt-out': {
        const last = [`first${this.#plan.firstRecipients - 1}`, 'reader30', 'reader44'];
        return world.finish(
          Promise.all(last.map((name) => operator.suppress(`${name}@${PROVIDER}`))),
        );
      }
      case 'hold':
        return world.finish(operator.disableAndHold(NEWS));
      case 'stop':
        return world.finish(operator.setBudget(this.#addresses[0]!, 'others', 0));
      case 'rule':
        return this.#change(order);
      case 'restart': {
        const machine = chance.pick(world.machines);
        await world.finish(machine.stop());
        return machine.start();
      }
    }
  }

  #change(what: string): Promise<unknown> {
    this.#changes.push(what);
    const sections = { next_hop: nextHopOf(this.#plan, this.#changes) };
    return this.#world.finish(this.#world.operator.applySettings(sections));
  }

  /** No rule, reload or restart lets an address exceed its budget or its rate. */
  #checkLimits(): void {
    const { ledger, loop } = this.#world;
    const { obstacle, orders } = this.#plan;
    for (const address of this.#addresses) {
      const sent = ledger.transmissions.filter((one) => one.address === address);
      const messages = new Set(sent.map(({ tag }) => tag)).size;
      const stop = ledger.actions.find(({ target }) => target === address);
      // An hour's share of 100 a day, and the other login's message.
      if (obstacle === 'budget' && sent.length > 6)
        this.#fail(`budget: ${address} has sent to ${sent.length} recipients`);
      if (obstacle === 'rate' && messages > 1 + loop.now / RATE_INTERVAL_MS)
        this.#fail(`rate: ${address} has sent ${messages} messages`);
      if (orders.includes('stop') && sent.some((one) => one.startedAt > (stop?.from ?? Infinity)))
        this.#fail(`order: ${address} has sent after it was stopped`);
    }
  }

  async #checkRemedy(): Promise<void> {
    const world = this.#world;
    const { obstacle, remedy } = this.#plan;
    // The retry schedule would decide, and the heartbeats take a moment to tell of new addresses.
    const isPrompt =
      obstacle !== 'block' && (obstacle !== 'missing address' || remedy !== 'removal');
    if (remedy === 'removal' && obstacle === 'missing address') this.#assign(this.#addresses);
    else if (remedy === 'removal' && obstacle === 'block') {
      this.#isBlocked = false;
      await world.finish(world.operator.queue.changeAll('retry', {}));
    } else await this.#change(remedy);
    const changedAt = world.loop.now;
    const waiting = this.#waiting().length;
    await world.advance(ORDER_MS);
    if (isPrompt && waiting > 0 && this.#waiting().length === waiting)
      this.#fail(`release: no mail has left ${ORDER_MS} ms after the ${remedy}`);
    await world.advance(RELEASE_MS + (isPrompt ? 0 : 10_000));
    const { length: left } = this.#waiting();
    if (left > 0) this.#fail(`release: ${left} recipients still wait after the ${remedy}`);
    const stray = world.ledger.transmissions.find(
      ({ address, from, startedAt }) =>
        from !== '' && address !== SPARE && startedAt > changedAt + ORDER_MS,
    );
    if (stray !== undefined && remedy !== 'removal')
      this.#fail(`order: ${stray.tag} has left from ${stray.address} after the ${remedy}`);
  }

  /** What the settings and the provider allow once the operator has acted. */
  #routes(): Routes {
    const { obstacle, remedy, orders } = this.#plan;
    const spare = { address: SPARE, warmsUp: false, isUsable: true };
    if (remedy === 'other pool') return { own: [spare] };
    const isRemoved = remedy === 'removal';
    const own = this.#addresses.map((address, at) => ({
      address,
      warmsUp: obstacle === 'budget' && !isRemoved,
      isUsable: isRemoved || (obstacle === 'budget' && !(at === 0 && orders.includes('stop'))),
    }));
    return { own, overflow: remedy === 'overflow' ? spare : undefined };
  }

  /** The recipients that have no outcome and are not to be held. */
  #waiting(): string[] {
    const open = new Set<string>();
    const isHeld = this.#plan.orders.includes('hold');
    for (const { type, to, from, user } of this.#world.view.history()) {
      if (from === '' || (isHeld && user === NEWS)) continue;
      if (type === 'accepted') open.add(to);
      else if (type !== 'deferred') open.delete(to);
    }
    return [...open];
  }

  #checkNotices(): void {
    const world = this.#world;
    const warnings = world.ledger.copies.filter(({ text }) => text.includes('Action: delayed'));
    if (this.#plan.obstacle === 'budget' && warnings.length > 0)
      this.#fail(`notices: ${warnings.length} delay warnings about a budget`);
    const isEarly = ({ type }: { type: string }): boolean => /bounced|expired/.test(type);
    const failure = world.view.history().find(isEarly);
    if (failure !== undefined && world.timeOf(failure) < MAX_AGE_MS)
      this.#fail(`loss: the mail for ${failure.to} has failed before queue.max_age`);
  }

  /** Removes the obstacle and releases held mail, so that the usual checks apply. */
  async #end(): Promise<void> {
    const world = this.#world;
    const { obstacle, orders, remedy } = this.#plan;
    this.#isBlocked = false;
    if (obstacle === 'missing address' && remedy !== 'removal') this.#assign(this.#addresses);
    await this.#change('removal');
    await world.advance('4s');
    if (orders.includes('hold')) {
      await world.finish(world.operator.enableLogin(NEWS));
      await world.finish(world.operator.queue.changeAll('release', {}));
    }
    world.heal();
    await world.settle('1m');
  }

  #fail(violation: string): void {
    this.#world.ledger.violations.push(violation);
  }
}
