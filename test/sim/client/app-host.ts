// A machine that runs an application of the libraries under random faults, and restarts it after a
// crash.

import { RedisJobStore } from '../../../src/client/jobs/store.js';
import type { Rng } from '../../../src/store/base/rng.js';
import { isolated } from '../runtime/isolation.js';
import { SimLoop } from '../runtime/loop.js';
import { SimProcess } from '../runtime/process.js';
import { SimStore } from '../runtime/store.js';
import { CALL_FAULTS, StoreLink } from '../runtime/store-link.js';

export const HOST_FAULTS = ['stall', 'bad calls', 'down', 'silent', 'freeze', 'crash'] as const;
type HostFault = (typeof HOST_FAULTS)[number];

const TRACE_LINES_SHOWN = 40;
const FAULT_MS = [300, 1_500, 3_000, 12_000];
const LATE_MS_MAX = 6_000;

export class AppWorld {
  readonly loop: SimLoop;
  readonly server: SimStore;
  readonly rng: Rng;
  readonly hosts: AppHost[] = [];
  /** The faults and rare outcomes that have occurred. */
  readonly seen = new Set<string>();
  #violation: string | null = null;

  constructor(seed: number) {
    this.loop = new SimLoop(seed);
    this.server = new SimStore(this.loop);
    this.rng = this.loop.newRng();
  }

  pick<T>(choices: readonly T[]): T {
    return choices[this.rng.below(choices.length)]!;
  }

  require(holds: boolean, violation: string): void {
    if (!holds) this.#violation ??= violation;
  }

  /** Runs for `ms`, and calls `check` before each event. Throws the first violation. */
  async advance(ms: number, check: () => void = () => {}): Promise<void> {
    await this.loop.runUntil(() => {
      check();
      return this.#violation !== null;
    }, ms);
    if (this.#violation === null) return;
    throw new Error([this.#violation, ...this.loop.trace.slice(-TRACE_LINES_SHOWN)].join('\n'));
  }

  /** Now and then starts a fault at a moment that matters to the host of `run`. */
  tempt({ process }: AppRun): void {
    if (this.rng.below(8) > 0) return;
    const host = this.hosts.find(({ name }) => name === process.name)!;
    this.loop.after(this.rng.below(3), () =>
      host.inject(this.pick(HOST_FAULTS), this.pick(FAULT_MS)),
    );
  }

  /** Starts faults on random hosts during the next `ms`. Each lasts up to 12 s. */
  planFaults(count: number, ms: number): void {
    const first = this.rng.below(HOST_FAULTS.length);
    for (let planned = 0; planned < count; planned += 1) {
      const fault = HOST_FAULTS[(first + planned) % HOST_FAULTS.length]!;
      const lastsMs = this.pick(FAULT_MS);
      const hitsAll = fault !== 'crash' && this.rng.below(3) === 0;
      const hosts = hitsAll ? this.hosts : [this.pick(this.hosts)];
      this.loop.after(this.rng.below(ms), () => {
        for (const host of hosts) host.inject(fault, lastsMs);
      });
    }
  }
}

/** One run of the application, until it crashes. */
export interface AppRun {
  readonly process: SimProcess;
  readonly link: StoreLink;
  readonly store: RedisJobStore;
  /** The time from which no fault affects this run any more, as far as is known. */
  healthyFrom: number;
}

export class AppHost {
  run!: AppRun;
  readonly name: string;
  readonly #world: AppWorld;
  readonly #main: (run: AppRun) => unknown;
  #faultEndsAt = 0;

  constructor(world: AppWorld, name: string, main: (run: AppRun) => unknown) {
    this.name = name;
    this.#world = world;
    this.#main = main;
    world.hosts.push(this);
    this.#start();
  }

  crash(): void {
    const { loop, rng } = this.#world;
    if (this.run.process.state === 'crashed') return;
    loop.note(this.name, 'crashes');
    this.run.process.crash();
    loop.after(100 + rng.below(1_000), () => this.#start());
  }

  inject(fault: HostFault, ms: number): void {
    const { loop, seen } = this.#world;
    const { run } = this;
    if (run.process.state === 'crashed') return;
    if (fault !== 'crash' && loop.now <= this.#faultEndsAt) return;
    seen.add(fault);
    if (fault === 'crash') {
      this.crash();
      return;
    }
    loop.note(this.name, `${fault} for ${ms} ms`);
    this.#faultEndsAt = loop.now + ms;
    // A stalled request and its reply are on their way for up to `ms`.
    run.healthyFrom = Math.max(run.healthyFrom, loop.now + (fault === 'stall' ? 2 * ms : ms));
    this.#setFault(run, fault, ms);
    loop.after(ms, () => this.#setFault(run, null, 0));
  }

  #setFault({ link, process }: AppRun, fault: HostFault | null, ms: number): void {
    const world = this.#world;
    link.latencyMs = fault === 'stall' ? ms / 6 : 0.5;
    link.state = fault === 'silent' ? fault : 'up';
    link.faultOf = () => {
      // The store goes down in the middle of a call.
      if (fault === 'down') {
        link.state = 'down';
        return world.pick(CALL_FAULTS);
      }
      if (fault !== 'bad calls' || world.rng.below(3) === 0) return null;
      const callFault = world.pick(CALL_FAULTS);
      world.seen.add(callFault);
      return callFault;
    };
    if (fault === 'freeze') process.freeze();
    else process.thaw();
  }

  #start(): void {
    const { loop, server, rng } = this.#world;
    const process = new SimProcess(loop, this.name);
    const link = new StoreLink(server, process);
    link.lateMs = () => rng.below(LATE_MS_MAX);
    const client = link.client({ retryStrategy: () => 20 });
    const store = new RedisJobStore(client, process, process.entropy);
    const run = { process, link, store, healthyFrom: loop.now };
    this.run = run;
    void process.run(() => this.#main(run));
  }
}

/** Returns the world after its run. A failure names the seed. */
export async function simulateApps(
  seed: number,
  scenario: (world: AppWorld) => Promise<void>,
): Promise<AppWorld> {
  const world = new AppWorld(seed);
  await isolated(world.loop, () => scenario(world)).catch((cause: Error) => {
    throw new Error(`seed ${seed}: ${cause.message}`, { cause });
  });
  return world;
}
