// A mailing from new addresses takes hours, and meets refusals. A seed draws the pools, the
// refusals and the senders. way-out-checks.ts judges what has expired.

import { createPrivateKey } from 'node:crypto';
import type { Chance } from './chance.js';
import type { RefusalCause } from './ledger.js';
import { USERS } from './settings.js';
import { checkDeadlines, ORDER_MS } from './waiting-checks.js';
import { checkWayOut, HOUR_MS, type Routes } from './way-out-checks.js';
import type { MailWorld, WorldOptions } from './world.js';

const STEPS = ['greeting', 'MAIL', 'RCPT', 'DATA', 'dot'] as const;
const ADDRESS_TROUBLES = ['listed', 'throttled', 'missing'] as const;
const SENDER_TROUBLES = ['throttled author', 'throttled return path'] as const;

export interface WayOutPlan {
  readonly nodes: number;
  /** The number of addresses in the login's pool. */
  readonly addresses: number;
  readonly warmsUp: boolean;
  readonly hasOverflow: boolean;
  readonly trouble: 'none' | (typeof ADDRESS_TROUBLES)[number] | (typeof SENDER_TROUBLES)[number];
  /** How many of the pool's addresses have an address trouble, and where they are refused. */
  readonly troubled: number;
  readonly step: (typeof STEPS)[number];
  readonly messages: number;
  /** The mailing begins with these. */
  readonly fullMailboxes: number;
  readonly hasReturnPath: boolean;
  /** The key for the mailing's domain is added after an hour. */
  readonly hasLateKey: boolean;
  /** The provider refuses the address of the overflow pool instead of the pool's own. */
  readonly isOverflowTroubled: boolean;
}

const [LOGIN] = USERS;
const PROVIDER = 'p1.test';
/** The domains of the login. wording.ts names the first, and the return domain. */
const NEWS = 'news.test';
const SHOP = 'shop.test';
const RETURNS = 'returns.test';
const ADDRESSES = ['203.0.113.1', '203.0.113.2'];
const SPARE = '203.0.113.9';
const HOURS = 6;
/** Five failures begin a pause, and a refusal on a reused connection is repeated. */
const REFUSALS_BEFORE_PAUSE = 12;
/** The largest mailing and #checkSenderPause() end before the first probe of a pause. */
const SUBMISSION_GAP_MS = 80;
const ED25519_PKCS8 = '302e020100300506032b657004220420';

export const NEWS_KEY = {
  domain: NEWS,
  selector: 'mail',
  privateKey: createPrivateKey({
    key: Buffer.from(ED25519_PKCS8 + '11'.repeat(32), 'hex'),
    format: 'der',
    type: 'pkcs8',
  }),
};

export function signaturesIn(text: string): number {
  return text.match(/^DKIM-Signature:/gm)?.length ?? 0;
}

export function randomWayOutPlan(chance: Chance): WayOutPlan {
  const trouble = chance.pick(['none', 'none', ...ADDRESS_TROUBLES, ...SENDER_TROUBLES] as const);
  const addresses = chance.between(1, 2);
  const warmsUp = chance.of(0.8);
  return {
    nodes: chance.between(1, 3),
    addresses,
    warmsUp,
    hasOverflow: warmsUp && chance.of(trouble === 'none' ? 0.3 : 0.7),
    trouble,
    troubled: chance.between(1, addresses),
    step: chance.pick(STEPS),
    messages: chance.pick([2, 20, 32]) * addresses,
    fullMailboxes: chance.pick([0, 4]),
    hasReturnPath: trouble === 'throttled return path' || chance.of(0.6),
    hasLateKey: chance.of(0.4),
    isOverflowTroubled: chance.of(0.35),
  };
}

export function wayOutSite(plan: WayOutPlan): WorldOptions {
  const pools = ADDRESSES.slice(0, plan.addresses).map((address) => ({
    name: 'bulk',
    address,
    helo: 'bulk.app.test',
    warm_up: plan.warmsUp,
    ...(plan.hasOverflow && { overflow: 'spare' }),
  }));
  const settings = {
    queue: { max_age: `${HOURS}h`, retry_schedule: '50m,...', delay_warning: '0' },
    next_hop: {
      pools: [...pools, { name: 'spare', address: SPARE, helo: 'spare.app.test' }],
      login_pools: [{ login: LOGIN, pool: 'bulk' }],
    },
    bounces: plan.hasReturnPath ? { return_domains: [RETURNS], return_path_logins: [LOGIN] } : {},
  };
  return { nodes: plan.nodes, settings };
}

/** Needs a world with the options of wayOutSite(). The usual checks can follow. */
export class WayOutStory {
  readonly #world: MailWorld;
  readonly #plan: WayOutPlan;
  readonly #routes: Routes;
  #keyAddedAt = Infinity;

  constructor(world: MailWorld, plan: WayOutPlan) {
    this.#world = world;
    this.#plan = plan;
    const hasTrouble = ADDRESS_TROUBLES.some((one) => one === plan.trouble);
    const isUsable = !(hasTrouble && plan.hasOverflow && plan.isOverflowTroubled);
    const troubled = hasTrouble && isUsable ? plan.troubled : 0;
    this.#routes = {
      own: ADDRESSES.slice(0, plan.addresses).map((address, at) => ({
        address,
        warmsUp: plan.warmsUp,
        isUsable: at >= troubled,
      })),
      overflow: plan.hasOverflow ? { address: SPARE, warmsUp: false, isUsable } : undefined,
    };
  }

  async tell(): Promise<void> {
    const world = this.#world;
    const { trouble, hasLateKey } = this.#plan;
    await this.#prepare();
    await this.#sendMailing();
    const sentAt = world.loop.now;
    if (SENDER_TROUBLES.some((one) => one === trouble)) await this.#checkSenderPause();
    // Mail without an address looks for one every five seconds.
    if (trouble === 'missing') await world.advance('6s');
    for (let hour = 1; hour <= HOURS && world.view.queued > 0; hour += 1) {
      await world.skip(sentAt + hour * HOUR_MS - world.loop.now);
      await world.advance('4s');
      if (hour === 1 && hasLateKey) await this.#addKey();
    }
    await world.settle('1m');
    const isRefused = (to: string): boolean =>
      to.startsWith('crammed') ||
      trouble === 'throttled return path' ||
      (trouble === 'throttled author' && to.startsWith('reader'));
    world.ledger.violations.push(
      ...checkDeadlines(world, () => false),
      ...checkWayOut(world, this.#routes, PROVIDER, isRefused),
      ...this.#checkSignatures(),
    );
    await this.#end();
  }

  /** Removes the troubles and delivers a message, so that the usual checks apply. */
  async #end(): Promise<void> {
    const world = this.#world;
    world.provider(PROVIDER).refusalAt = () => null;
    world.node(1).poolAddresses = [...ADDRESSES, SPARE];
    await world.skip('3h');
    await world.advance('4s');
    world.heal();
    world.submit({ user: LOGIN, from: `shop@${SHOP}`, to: [`last@${PROVIDER}`] });
    // `doctor` learns of a delivery when its node saves the figures.
    await world.advance('11s');
  }

  async #prepare(): Promise<void> {
    const world = this.#world;
    const { trouble, step } = this.#plan;
    world.loop.note('site', JSON.stringify(this.#plan));
    world.ledger.count(`way out: ${trouble}`);
    const { own, overflow = [] } = this.#routes;
    const unusable = own.concat(overflow).flatMap((one) => (one.isUsable ? [] : one.address));
    for (const address of [SPARE, ...own.map((one) => one.address)]) {
      if (trouble === 'missing' && unusable.includes(address)) continue;
      const machine = world.chance.pick(world.machines);
      machine.poolAddresses = [...machine.poolAddresses, address];
    }
    for (const domain of [NEWS, SHOP]) world.provider(domain);
    const provider = world.provider(PROVIDER);
    provider.wording = world.chance.pick(['postfix', 'gmail', 'microsoft']);
    provider.offersPipelining = world.chance.of(0.7);
    provider.scriptedRefusal = (to) => (to.startsWith('crammed') ? 'over quota' : null);
    provider.refusalAt = (at, { address }, text): RefusalCause | null => {
      if (trouble === 'none' || trouble === 'missing') return null;
      if (trouble === 'throttled author') return text.includes(`@${NEWS}>`) ? trouble : null;
      if (trouble === 'throttled return path') return at === 'MAIL' ? trouble : null;
      return at === step && unusable.includes(address) ? trouble : null;
    };
    await world.advance('4s');
  }

  async #sendMailing(): Promise<void> {
    const { messages, fullMailboxes } = this.#plan;
    for (let at = 0; at < fullMailboxes + messages; at += 1) {
      const to = `${at < fullMailboxes ? 'crammed' : 'reader'}${at}@${PROVIDER}`;
      this.#world.submit({ user: LOGIN, from: `news@${NEWS}`, to: [to] });
      await this.#world.advance(SUBMISSION_GAP_MS);
    }
    await this.#world.advance('2s');
  }

  /** A pause of the sender holds its mail in both pools, and no mail of the login's other domain. */
  async #checkSenderPause(): Promise<void> {
    const world = this.#world;
    const { ledger } = world;
    const { trouble, warmsUp, hasOverflow, messages } = this.#plan;
    const refusals = (): number => ledger.refusals.filter(({ cause }) => cause === trouble).length;
    const before = refusals();
    const to = `buyer@${PROVIDER}`;
    world.submit({ user: LOGIN, from: `shop@${SHOP}`, to: [to] });
    await world.advance(ORDER_MS);
    if (before > REFUSALS_BEFORE_PAUSE)
      ledger.violations.push(`pause: a throttled sender was offered ${before} times`);
    if (warmsUp && !hasOverflow) return;
    if (trouble === 'throttled author' && !ledger.copies.some((copy) => copy.to === to))
      ledger.violations.push(`pause: the throttling of ${NEWS} holds the mail of ${SHOP}`);
    if (trouble === 'throttled return path' && messages >= 20 && refusals() > before)
      ledger.violations.push(`pause: the mail of ${SHOP} has escaped the pause of ${RETURNS}`);
  }

  async #addKey(): Promise<void> {
    for (const machine of this.#world.machines) {
      machine.files = { ...machine.files, dkimKeys: [NEWS_KEY] };
      machine.reload();
    }
    this.#keyAddedAt = this.#world.loop.now;
    await this.#world.advance('4s');
  }

  #checkSignatures(): string[] {
    return this.#world.ledger.copies
      .filter(({ from, at }) => from !== '' && at > this.#keyAddedAt + ORDER_MS)
      .flatMap(({ tag, to, text }) => {
        const count = signaturesIn(text);
        return count === Number(!to.startsWith('buyer'))
          ? []
          : `dkim: ${tag} has ${count} signatures`;
      });
  }
}
