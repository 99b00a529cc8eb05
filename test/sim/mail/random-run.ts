// Derives a whole run from a seed: a site, its mail, and a random selection of faults. Each seed
// enables only some kinds of fault, so that the checks have few exceptions to grant.

import { Rng } from '../../../src/store/base/rng.js';
import { CALL_FAULTS } from '../runtime/store-link.js';
import { Chance } from './chance.js';
import { tellLongOutage } from './long-outage.js';
import type { MailMachine } from './machine.js';
import { LOGINS, MISDEEDS, SHARED_SITE, tellNeighbours } from './neighbours.js';
import type { Provider } from './provider.js';
import { outlastWaitingBounces, planReports } from './random-reports.js';
import { buildSite, DOMAINS, randomSite, type Site, TEAM_ALIAS } from './random-site.js';
import type { Letter } from './sender.js';
import { USERS } from './settings.js';
import { randomWaitingPlan, WaitingStory, waitingSite } from './waiting-run.js';
import { randomWayOutPlan, WayOutStory, wayOutSite } from './way-out-run.js';
import { WORDINGS } from './wording.js';
import { failureOf, MailWorld, ViolationError } from './world.js';

export interface RunResult {
  /** Empty if the run has passed. */
  readonly failure: string;
  readonly world: MailWorld;
}

const FAULTS_MS = 20_000;
/** One seed in so many has a login that misbehaves, instead of faults. */
const NEIGHBOURS_EVERY = 8;
/** One seed in so many has a mailing that waits. */
const WAITING_EVERY = 4;
/** One seed in so many has a mailing that takes hours. */
const WAY_OUT_EVERY = 8;
const OPTED_OUT = 'user1@p1.test';

export async function runSeed(seed: number): Promise<RunResult> {
  const chance = new Chance(new Rng(seed));
  if (seed % NEIGHBOURS_EVERY === 0) return runNeighbours(seed, chance);
  if (seed % WAITING_EVERY === WAITING_EVERY - 1) return runWaiting(seed, chance);
  if (seed % WAY_OUT_EVERY === 6) return runWayOut(seed, chance);
  if (chance.of(0.15)) return runLongOutage(seed, chance);
  const sickness = chance.of(0.3) ? chance.pick(SICKNESSES) : null;
  const hasBusyMailbox = chance.of(0.08);
  const site = randomSite(chance, hasBusyMailbox ? { max_age: '60s', delay_warning: '30s' } : {});
  const world = new MailWorld(seed, {
    ...site.options,
    nodes: chance.pick(sickness === null ? [1, 2, 3, 3] : [2, 3]),
    userQuota: 4,
  });
  const story = new RandomStory(world, { site, sickness, hasBusyMailbox });
  return { world, failure: await failureOf(world.run(() => story.tell())) };
}

async function runLongOutage(seed: number, chance: Chance): Promise<RunResult> {
  const site = randomSite(chance, { max_age: chance.pick(['120h', '120h', '15m']) });
  const world = new MailWorld(seed, { ...site.options, nodes: chance.between(1, 3) });
  const run = world.run(async () => {
    buildSite(world, site);
    await tellLongOutage(world, site.domain);
    await world.check();
  });
  return { world, failure: await failureOf(run) };
}

async function runNeighbours(seed: number, chance: Chance): Promise<RunResult> {
  const world = new MailWorld(seed, { ...SHARED_SITE, nodes: chance.between(1, 3) });
  const names = Object.keys(MISDEEDS);
  const misdeeds = new Set([chance.pick(names), ...names.filter(() => chance.of(0.4))]);
  const run = world.run(async () => {
    await tellNeighbours(world, chance.pick(LOGINS), [...misdeeds]);
    await world.check();
  });
  return { world, failure: await failureOf(run) };
}

async function runWaiting(seed: number, chance: Chance): Promise<RunResult> {
  const plan = randomWaitingPlan(chance);
  const world = new MailWorld(seed, waitingSite(plan));
  const run = world.run(async () => {
    await new WaitingStory(world, plan).tell();
    await world.check();
    await world.checkCleanUp();
  });
  return { world, failure: await failureOf(run) };
}

async function runWayOut(seed: number, chance: Chance): Promise<RunResult> {
  const plan = randomWayOutPlan(chance);
  const world = new MailWorld(seed, wayOutSite(plan));
  const run = world.run(async () => {
    await new WayOutStory(world, plan).tell();
    await world.check();
    await world.checkCleanUp();
  });
  return { world, failure: await failureOf(run) };
}

type Sickness = (machine: MailMachine, chance: Chance) => void;

const SICKNESSES: readonly Sickness[] = [
  (machine) => machine.blocklist(),
  (machine) => machine.removeReverseDns(),
  (machine) => machine.blockPort25(),
  (machine, chance) => machine.breakDns(chance.pick(['silent', 'refusing', 'empty'])),
];

interface StoryTraits {
  readonly site: Site;
  readonly sickness: Sickness | null;
  readonly hasBusyMailbox: boolean;
}

class RandomStory {
  readonly #world: MailWorld;
  readonly #chance: Chance;
  readonly #traits: StoryTraits;
  #runningFaults = 0;

  constructor(world: MailWorld, traits: StoryTraits) {
    this.#world = world;
    this.#chance = world.chance;
    this.#traits = traits;
  }

  async tell(): Promise<void> {
    const world = this.#world;
    const chance = this.#chance;
    const { site } = this.#traits;
    const reports = buildSite(world, site);
    for (const login of world.node(1).files.config.listSecrets.length > 0 ? USERS : []) {
      world.internet.loginWebhooks.set(login, new Set());
      await world.finish(world.operator.setWebhook(login));
    }
    for (const provider of new Set(DOMAINS.map((domain) => world.nextHop(domain)))) {
      this.#shape(provider);
    }
    for (let bursts = chance.between(8, 10); bursts > 0; bursts -= 1) {
      this.#sometime(async () => {
        for (let count = chance.between(2, 4); count > 0; count -= 1) world.submit(this.#letter());
      });
    }
    if (reports !== null) planReports(world, reports, `news@${site.domain}`);
    this.#planNodeFaults();
    this.#planStoreFaults();
    if (chance.of(0.4)) this.#planOperator();
    if (chance.of(0.5)) world.internet.webhook.failureRate = chance.pick([0.2, 1]);
    await world.advance(FAULTS_MS);
    await world.until('the faults end', () => this.#runningFaults === 0);
    world.heal();
    await this.#checkLastingFault();
    await this.#releaseHeldMail();
    await outlastWaitingBounces(world);
    await world.check();
    await world.checkCleanUp();
  }

  /** Runs `act` at a random moment of the phase with faults. */
  #sometime(act: () => Promise<unknown>): void {
    this.#runningFaults += 1;
    const { loop } = this.#world;
    void loop
      .sleep(this.#chance.between(0, FAULTS_MS - 5_000))
      .then(act)
      .finally(() => {
        this.#runningFaults -= 1;
      });
  }

  /** Like #sometime(), but usually at a moment when a delivery is under way. */
  #duringDelivery(act: (machine: MailMachine) => Promise<unknown>): void {
    const world = this.#world;
    this.#sometime(async () => {
      const step = this.#chance.pick(['RCPT', 'DATA', 'dot', 'final reply'] as const);
      const process = await Promise.race([world.nextStep(step), world.loop.sleep(4_000)]);
      const caller = world.machines.find(({ run }) => run !== null && run.process.name === process);
      await act(caller ?? this.#chance.pick(world.machines));
    });
  }

  #pause(...choices: readonly number[]): Promise<void> {
    const ms = this.#chance.pick(choices);
    return this.#world.loop.sleep(this.#chance.between(ms / 2, ms));
  }

  #shape(provider: Provider): void {
    const chance = this.#chance;
    provider.wording = chance.pick(WORDINGS);
    provider.offersPipelining = chance.of(0.7);
    provider.refusesListedAt = chance.pick(['greeting', 'RCPT']);
    if (chance.of(0.12)) provider.greylistMs = 2_000;
    if (chance.of(0.15)) provider.throttle = 2;
    if (chance.of(0.15)) provider.quota = 6;
    if (chance.of(0.15)) provider.connectionsMax = 1;
    if (chance.of(0.15)) provider.messagesPerConnection = 2;
    if (chance.of(0.15)) provider.hangUpRate = 0.05;
    if (chance.of(0.4)) provider.delayMs = () => chance.pick([0, 0, 50, 400]);
    if (provider.hosts[1]?.priority === 20) provider.hosts[1].isStale = chance.of(0.5);
    if (!chance.of(0.2)) return;
    this.#sometime(async () => {
      const state = chance.pick(['down', 'silent'] as const);
      if (chance.of(0.5)) provider.state = state;
      else provider.hosts[0]!.state = state;
      await this.#pause(4_000, 20_000);
      provider.state = 'up';
    });
  }

  #letter(): Partial<Letter> {
    const chance = this.#chance;
    const isNewsletter = chance.of(0.03);
    const domain = chance.of(0.02) ? 'typo.test' : chance.pick(DOMAINS);
    const count = isNewsletter ? chance.between(6, 14) : chance.pick([1, 1, 1, 1, 1, 2, 3]);
    return {
      from: `${chance.pick(['news', 'shop', 'dead-noreply'])}@${this.#traits.site.domain}`,
      to: [
        ...new Set(
          Array.from({ length: count }, () =>
            this.#recipient(isNewsletter ? chance.pick(DOMAINS) : domain),
          ),
        ),
      ],
      bytes: chance.of(isNewsletter ? 0.5 : 0.06)
        ? chance.between(70_000, 200_000)
        : chance.pick([200, 3_000]),
      isSpam: chance.of(0.05),
      pipelines: chance.of(0.5),
      ...(chance.of(0.3) && { user: chance.pick(USERS), mistypes: chance.of(0.2), tries: 2 }),
      ...(chance.of(0.1) && {
        hangsUp: chance.pick(['after RCPT', 'within the data', 'after the dot'] as const),
      }),
      ...(chance.of(0.3) && this.#key()),
    };
  }

  /** Many of these lose their first reply, so that they are repeated. */
  #key(): Partial<Letter> {
    const chance = this.#chance;
    const loss: Partial<Letter> = chance.of(0.4) ? { hangsUp: 'after the dot' } : {};
    if (chance.of(0.5)) return { ...loss, keyIn: 'SMTP' };
    return { ...loss, keyIn: 'HTTP', user: chance.pick(USERS), tries: 3 };
  }

  #recipient(domain: string): string {
    const chance = this.#chance;
    if (chance.of(0.05)) return OPTED_OUT;
    if (chance.of(0.05)) return TEAM_ALIAS;
    const troubled = ['dead', 'dead', 'full', ...(this.#traits.hasBusyMailbox ? ['busy'] : [])];
    const kind = chance.of(0.15) ? chance.pick(troubled) : 'user';
    return `${kind}${chance.between(1, 6)}@${domain}`;
  }

  #planNodeFaults(): void {
    const world = this.#world;
    const chance = this.#chance;
    const faults: readonly ((machine: MailMachine) => Promise<unknown>)[] = [
      async (machine) => {
        machine.crash();
        await this.#pause(1_000, 15_000);
        machine.start();
      },
      async (machine) => {
        machine.freeze();
        await this.#pause(2_000, 30_000);
        machine.thaw();
      },
      async (machine) => {
        machine.partition();
        await this.#pause(2_000, 30_000);
        machine.reconnect();
      },
      async (machine) => {
        world.ledger.count('restart');
        await machine.stop();
        machine.start();
      },
      async (machine) => machine.reload(),
    ];
    for (const fault of faults.filter(() => chance.of(0.2))) {
      for (let count = chance.between(1, 2); count > 0; count -= 1) this.#duringDelivery(fault);
    }
    this.#traits.sickness?.(chance.pick(world.machines), chance);
  }

  #planStoreFaults(): void {
    const world = this.#world;
    const chance = this.#chance;
    if (chance.of(0.4)) {
      const rate = chance.pick([0.005, 0.03]);
      world.faultOf = () => (chance.of(rate) ? chance.pick(CALL_FAULTS) : null);
    }
    if (chance.of(0.3)) {
      this.#duringDelivery(async () => {
        world.setStore(chance.pick(['down', 'silent', 'no quorum']));
        await this.#pause(2_000, 8_000, 36_000);
        world.setStore('up');
      });
    }
    if (chance.of(0.1)) {
      this.#duringDelivery(async () => {
        world.limitMemory(Math.round(world.store.usedBytes * chance.pick([0.1, 1.1])));
        await this.#pause(10_000);
        world.limitMemory(null);
      });
    }
    if (chance.of(0.05)) this.#duringDelivery(async () => world.flush());
  }

  #planOperator(): void {
    const { operator } = this.#world;
    const hasLists = this.#world.node(1).files.config.listSecrets.length > 0;
    const chance = this.#chance;
    if (chance.of(0.5)) this.#sometime(() => operator.suppress(OPTED_OUT));
    if (hasLists && chance.of(0.7)) this.#sometime(() => operator.disableLogin(USERS[1]));
    for (let count = chance.between(2, 6); count > 0; count -= 1) {
      this.#duringDelivery(async () => {
        const what = chance.pick(['hold', 'delete', 'retry', 'resend'] as const);
        const all = await operator.list().catch(() => []);
        const entries = all.filter(({ state, kept }) =>
          what === 'resend' ? kept !== undefined : state !== 'failed',
        );
        if (entries.length > 0) await operator.change(what, chance.pick(entries).id);
      });
    }
  }

  async #checkLastingFault(): Promise<void> {
    const world = this.#world;
    if (!this.#chance.of(0.1)) return;
    const machine = this.#chance.pick(world.machines);
    await world.advance('5s');
    machine.crash();
    await world.advance('10s');
    if (!(await world.doctor()).some((one) => one.includes(`${machine.name} has failed`))) {
      throw new ViolationError(`doctor: silent about the crash of ${machine.name}`);
    }
    world.heal();
  }

  async #releaseHeldMail(): Promise<void> {
    const world = this.#world;
    await world.advance(300);
    for (const { id } of await world.finish(world.operator.list(['hold']))) {
      await world.finish(world.operator.change('release', id));
    }
  }
}
