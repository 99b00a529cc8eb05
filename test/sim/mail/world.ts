// The world of the mail simulator: nodes, a store, senders, receivers and an operator. README.md
// explains its use.

import { parseDuration } from '../../../src/config/duration.js';
import { isolated } from '../runtime/isolation.js';
import { EPOCH, SimLoop } from '../runtime/loop.js';
import { SimStore } from '../runtime/store.js';
import type { CallFault, LinkState, StoreLink } from '../runtime/store-link.js';
import { Chance } from './chance.js';
import { checkRun, leftoverKeys, NOTICE_MS } from './checks.js';
import { Internet } from './internet.js';
import { type Disturbance, Ledger } from './ledger.js';
import { unsentLoginEvents } from './login-webhooks.js';
import { MailMachine } from './machine.js';
import { Operator } from './operator.js';
import type { Provider, SessionStep } from './provider.js';
import { type Letter, sendLetter } from './sender.js';
import { filesOf, type SettingSections, SMARTHOST } from './settings.js';
import { type HistoryEvent, StoreView } from './store-view.js';

/** Milliseconds, or a text such as `10m`. */
export type Duration = number | string;

export interface WorldOptions {
  /** Default: 3 */
  readonly nodes?: number;
  readonly settings?: SettingSections;
  /** Sends all mail through one smarthost, with a login. */
  readonly hasSmarthost?: boolean;
  readonly isBehindNat?: boolean;
  /** The targets of each alias. */
  readonly aliases?: ReadonlyMap<string, readonly string[]>;
  /** The jitter of all retries, in [0, 1). Default: random */
  readonly jitter?: number;
  /** The messages that each login may send. Default: 1,000 */
  readonly userQuota?: number;
}

export class ViolationError extends Error {
  override readonly name = 'ViolationError';
}

const SETTLE_MS_MAX = 900_000;
/** Longer than failed mail, events and all markers are kept. */
const RETENTION_MS = 40 * 86_400_000;

export class MailWorld {
  readonly loop: SimLoop;
  readonly chance: Chance;
  readonly ledger = new Ledger();
  readonly store: SimStore;
  readonly view: StoreView;
  readonly internet: Internet;
  readonly operator: Operator;
  readonly userQuota: number;
  readonly machines: readonly MailMachine[];
  /** Chooses the fault of each store call of a mail node. `call` names it as the trace does. */
  faultOf: (call: string, process: string) => CallFault | null = () => null;
  /** Applied to each node's link to the store. */
  tuneLink: (link: StoreLink) => void = () => {};
  /** When heal() was last called. */
  healedAt = Infinity;
  /** When check() began to stop the nodes. */
  checkedAt = Infinity;
  readonly #options: WorldOptions;
  readonly #stepWaiters = new Map<(process: string) => void, string>();
  #storeState: LinkState = 'up';
  #outage: Disturbance | null = null;
  #shortage: Disturbance | null = null;
  #letterCount = 0;
  #busyActors = 0;

  constructor(seed: number, options: WorldOptions = {}) {
    const loop = new SimLoop(seed);
    const { ledger } = this;
    this.#options = options;
    this.userQuota = options.userQuota ?? 1_000;
    this.loop = loop;
    this.chance = new Chance(loop.newRng());
    this.store = new SimStore(loop);
    this.view = new StoreView(this.store);
    this.internet = new Internet(loop, ledger);
    this.operator = new Operator(loop, this.store, ledger);
    const surroundings = {
      loop,
      ledger,
      store: this.store,
      internet: this.internet,
      prepareLink: (link: StoreLink) => this.#prepareLink(link),
      storeState: () => this.#storeState,
    };
    const settings = settingsOf(options);
    this.machines = Array.from({ length: options.nodes ?? 3 }, (_, at) => {
      const machine = new MailMachine(
        at + 1,
        filesOf(`mx${at + 1}`, settings, this.userQuota),
        surroundings,
      );
      machine.isBehindNat = options.isBehindNat ?? false;
      machine.jitter = options.jitter ?? null;
      return machine;
    });
    if (options.hasSmarthost) this.provider(SMARTHOST);
    this.provider('app.test');
  }

  /** Starts the nodes, and runs `story` with the real clock and network locked away. */
  run<T>(story: (world: MailWorld) => Promise<T>): Promise<T> {
    return isolated(this.loop, async () => {
      for (const machine of this.machines) machine.start();
      await this.advance(200);
      return story(this);
    });
  }

  /** Numbered from 1. */
  node(number: number): MailMachine {
    return this.machines[number - 1]!;
  }

  /** The provider of a domain, which is created on first use. Other domains do not exist. */
  provider(domain: string, priorities?: readonly number[]): Provider {
    const known = this.internet.providers.get(domain);
    if (known !== undefined) return known;
    const provider = this.internet.addProvider(domain, priorities);
    provider.onConnection = () => this.#checkConnectionLimit(provider);
    provider.onStep = (step, { process }) => {
      for (const [wake, wanted] of this.#stepWaiters) {
        if (wanted === step && this.#stepWaiters.delete(wake)) wake(process);
      }
    };
    return provider;
  }

  /** Resolves with the name of the next process whose delivery reaches this step. */
  nextStep(step: SessionStep): Promise<string> {
    return new Promise((resolve) => this.#stepWaiters.set(resolve, step));
  }

  /** When an event was recorded, in ms since the start. */
  timeOf({ id }: HistoryEvent): number {
    return Number.parseInt(id, 10) - EPOCH;
  }

  /** The server that gets the mail of a domain. */
  nextHop(domain: string): Provider {
    const [, route] =
      this.node(1).files.config.nextHopRoutes.find(([key]) =>
        key.startsWith('.') ? domain.endsWith(key) : key === domain,
      ) ?? [];
    if (route?.host) return this.provider(route.host.host.replace(/^mx\d\./, ''));
    return this.provider(this.#options.hasSmarthost ? SMARTHOST : domain);
  }

  /** Where mail for these addresses belongs, after aliases. */
  mailboxesOf(addresses: readonly string[]): string[] {
    return [...new Set(addresses.flatMap((one) => this.#options.aliases?.get(one) ?? one))];
  }

  /** Starts to send a message, or that many plain ones to three providers. */
  submit(what: number | Partial<Letter>): void {
    if (typeof what === 'number') {
      for (let count = 0; count < what; count += 1) this.submit({});
      return;
    }
    const number = ++this.#letterCount;
    const to = what.to ?? [`user${number}@${this.provider(`p${(number % 3) + 1}.test`).name}`];
    const node = what.node ?? this.chance.between(1, this.machines.length);
    this.spawn(sendLetter(this, `m${number}`, { from: 'news@app.test', ...what, to }, node));
  }

  /** Lets `work` run beside the story. settle() waits for it. */
  spawn(work: Promise<unknown>): void {
    this.#busyActors += 1;
    void work.finally(() => {
      this.#busyActors -= 1;
    });
  }

  get hasBusyActors(): boolean {
    return this.#busyActors > 0;
  }

  advance(duration: Duration): Promise<void> {
    return this.loop.advance(millisecondsOf(duration));
  }

  /** Lets idle time pass without the cost of its polls. Each overdue timer then fires once. */
  async skip(duration: Duration): Promise<void> {
    const running = this.machines.flatMap(({ run }) =>
      run?.process.state === 'running' ? run.process : [],
    );
    for (const process of running) process.freeze();
    await this.advance(duration);
    for (const process of running) process.thaw();
    await this.advance(100);
  }

  /** Advances until `isDone`, which is asked after every event. */
  async until(what: string, isDone: () => boolean, within: Duration = '5m'): Promise<void> {
    if (await this.loop.runUntil(isDone, millisecondsOf(within))) return;
    throw new ViolationError(`progress: not within ${within}: ${what}`);
  }

  /** Advances until `work` is done. */
  finish<T>(work: Promise<T>): Promise<T> {
    return this.loop.finish(work);
  }

  doctor(): Promise<string[]> {
    return this.finish(this.operator.doctor());
  }

  setStore(state: LinkState): void {
    if (state === this.#storeState) return;
    this.loop.note('store', state === 'up' ? 'is up' : `FAULT ${state}`);
    if (state !== 'up') this.#outage ??= this.ledger.begin('outage', '', this.loop.now);
    else if (this.#outage !== null) this.#outage.to = this.loop.now;
    if (state === 'up') this.#outage = null;
    this.#storeState = state;
    this.operator.link.state = state;
    for (const machine of this.machines) machine.updateLink();
  }

  /** Limits the store's memory to `bytes`, or lifts the limit. */
  limitMemory(bytes: number | null): void {
    if (bytes === null && this.#shortage === null) return;
    this.loop.note('store', bytes === null ? 'has memory again' : `FAULT maxmemory ${bytes}`);
    if (bytes !== null) this.#shortage ??= this.ledger.begin('full store', '', this.loop.now);
    else if (this.#shortage !== null) this.#shortage.to = this.loop.now;
    if (bytes === null) this.#shortage = null;
    this.store.maxmemory = bytes ?? 2 ** 30;
    // A full store trims the history.
    this.view.history();
    this.store.onCommand = bytes === null ? () => {} : () => void this.view.history();
  }

  flush(): void {
    this.view.history();
    this.loop.note('store', 'FAULT FLUSHALL');
    this.ledger.begin('flush', '', this.loop.now);
    this.store.call('flushall');
  }

  /** Ends all faults, and restarts the nodes that are down. */
  heal(): void {
    this.loop.note('world', 'all faults end');
    this.healedAt = this.loop.now;
    this.faultOf = () => null;
    this.setStore('up');
    this.limitMemory(null);
    this.internet.webhook.failureRate = 0;
    for (const provider of this.internet.providers.values()) provider.heal();
    for (const machine of this.machines) {
      machine.thaw();
      machine.reconnect();
      machine.cure();
      machine.start();
    }
  }

  /** Advances until all senders have finished, the queue is empty and the webhook has caught up. */
  async settle(within: Duration = SETTLE_MS_MAX): Promise<void> {
    const deadline = this.loop.now + millisecondsOf(within);
    const isBusy = (): boolean => this.#busyActors > 0 || this.view.queued > 0;
    while ((isBusy() || this.unsentEvents().length > 0) && this.loop.now < deadline) {
      await this.advance(100);
    }
    if (!isBusy()) return;
    const left = await this.finish(this.operator.list(['incoming', 'active', 'deferred', 'hold']));
    const entries = left.map(({ id, state, to, reason }) => `${id} ${state} for ${to}: ${reason}`);
    this.#report([`progress: still queued: ${entries.join('\n') || 'a sender'}`]);
  }

  /** The events that the webhooks should get, and have not. */
  unsentEvents(): string[] {
    return [...this.#unsentToOperator(), ...unsentLoginEvents(this)];
  }

  #unsentToOperator(): string[] {
    const { webhooks } = this.node(1).files.config;
    const mayHaveLostEvents = this.ledger.wasDisturbed(null, ['flush', 'full store']);
    if (webhooks.length === 0 || mayHaveLostEvents) return [];
    const sent = new Set(this.internet.webhook.events.map(({ id }) => id));
    return this.view
      .history()
      .filter(({ id, type }) => webhooks[0]!.events.some((one) => one === type) && !sent.has(id))
      .map(({ id, type, to }) => `${id} ${type} ${to}`);
  }

  /** Lets the mail settle, stops the nodes, and throws if any invariant is violated. */
  async check(): Promise<void> {
    await this.settle();
    // After an outage, a node counts as failed until its next heartbeat.
    const kinds = ['outage', 'partition', 'freeze', 'flush'] as const;
    if (this.ledger.wasDisturbed(null, kinds, this.loop.now - 4_000)) await this.advance(4_000);
    // A node probes a full store with one heartbeat and reports the result with the next. Until the
    // faults end, every probe may be lost.
    const reportedAt = this.healedAt + NOTICE_MS;
    if (this.ledger.wasDisturbed(null, ['full store']) && Number.isFinite(reportedAt)) {
      await this.advance(Math.max(0, reportedAt - this.loop.now));
    }
    const findings = await this.doctor();
    this.checkedAt = this.loop.now;
    await this.stopNodes();
    for (const { runs } of this.machines) for (const { link } of runs) link.deliverLate();
    this.#report(await this.finish(checkRun(this, findings)));
  }

  /** Call after check(). Lets one node clean up after all retention times, and checks the keys. */
  async checkCleanUp(): Promise<void> {
    const machine = this.node(1);
    this.loop.note('world', 'the retention times pass');
    machine.start();
    await this.advance(200);
    // Bodies are deleted in two steps.
    for (let round = 0; round < 2; round += 1) await this.skip(RETENTION_MS);
    await this.stopNodes();
    this.#report(leftoverKeys(this));
  }

  stopNodes(): Promise<unknown> {
    return this.finish(Promise.all(this.machines.map((machine) => machine.stop())));
  }

  #report(found: readonly string[]): void {
    const violations = [...this.ledger.violations, ...found];
    if (violations.length > 0) throw new ViolationError(violations.join('\n'));
  }

  #prepareLink(link: StoreLink): void {
    link.state = this.#storeState;
    link.faultOf = (words) => {
      const fault = this.faultOf(link.describe(words), link.name);
      if (fault !== null) this.ledger.count(fault);
      if (fault === 'late request' && /^(?:jobs|mail)_enqueue/.test(link.describe(words)))
        this.ledger.lateEnqueues.push({ process: link.name, at: this.loop.now });
      return fault;
    };
    this.tuneLink(link);
  }

  #checkConnectionLimit({ name, connections }: Provider): void {
    const { destinationConcurrency: limit, nextHopPools } = this.node(1).files.config;
    // Each address of a pool has the limit to itself.
    const pathOf = (from: string) => nextHopPools.find(({ address }) => address === from)?.address;
    const newest = [...connections.values()].at(-1)!;
    const { now } = this.loop;
    // A node that has just resumed may take a moment to notice that it has lost its slots.
    const kinds = ['freeze', 'partition', 'outage', 'flush'] as const;
    const counted = [...connections].filter(
      ([socket, { process, address }]) =>
        pathOf(address) === pathOf(newest.address) &&
        !socket.isClosedByNode &&
        !this.ledger.wasDisturbed(process, kinds, now - 15_000),
    );
    // A sick node probes without a slot, which a hanging probe would keep from the healthy nodes.
    const probes = this.machines.filter(
      ({ run, logged }) =>
        counted.some(([, { process }]) => process === run?.process.name) &&
        logged.some(({ event }) => event.startsWith('Only this node fails')),
    );
    if (counted.length - probes.length <= limit) return;
    const what = `${name} has ${counted.length} connections at ${now} ms, and the limit is ${limit}`;
    this.ledger.violations.push(`connection limit: ${what}`);
  }
}

function settingsOf({ settings = {}, hasSmarthost, aliases }: WorldOptions): SettingSections {
  const smarthost = { host: `mx1.${SMARTHOST}`, user: 'helios', password: 'relay secret' };
  const rows = [...(aliases ?? [])].map(([recipient, to]) => ({ recipient, targets: to.join() }));
  return {
    ...settings,
    rewrite: { aliases: rows, ...settings.rewrite },
    next_hop: { ...(hasSmarthost && smarthost), ...settings.next_hop },
  };
}

function millisecondsOf(duration: Duration): number {
  const ms = typeof duration === 'number' ? duration : parseDuration(duration);
  if (ms === null) throw new TypeError(`not a duration: ${duration}`);
  return ms;
}

/** Empty if the run passes. */
export function failureOf(run: Promise<unknown>): Promise<string> {
  return run.then(
    () => '',
    (error: Error) =>
      /^(?:Violation|Assertion)Error$/.test(error.name) ? error.message : `${error.stack}`,
  );
}
