// Shared base of runs that have their own checks (formation.ts, moving-slots.ts): hosts on one
// network, writing clients and simulated time.

import { Rng } from '../../../src/store/base/rng.js';
import { DEFAULT_USER, type Operation, resetConnectionNumbers, SimClient } from './client.js';
import { Events } from './events.js';
import { resetProcessNumbers, SimHost, SimProcess } from './host.js';
import { SimNet } from './net.js';
import { configOf, type NodeAddress, RESP_PORT } from './node-config.js';
import type { OperationPlan } from './operations.js';
import type { Options } from './options.js';
import type { Outcome } from './outcome.js';
import { drawOptions, type ProfileName } from './profiles.js';

export interface ClientSpec {
  readonly number: number;
  /** Addresses of nodes; the first is preferred. */
  readonly targets: readonly string[];
  readonly thinkMs: number;
  readonly replyTimeoutMs: number;
  readonly nextPlan: () => OperationPlan;
  readonly history: Operation[];
  readonly watchMs?: number;
}

export abstract class BaseRun {
  readonly options: Options;
  onLine: (line: string) => void = () => {};
  protected readonly rng: Rng;
  protected readonly events = new Events();
  protected readonly net: SimNet;
  protected readonly counts = new Map<string, number>();
  protected failure = '';
  /** Any other error in a node's log fails the run. */
  protected readonly expectedErrors = new Set<string>();
  readonly #seed: number;

  constructor(seed: number, profile: ProfileName, durationMs: number) {
    resetProcessNumbers();
    resetConnectionNumbers();
    this.#seed = seed;
    const rng = new Rng(seed);
    this.options = drawOptions(new Rng(rng.uint32()), profile, durationMs);
    this.rng = new Rng(rng.uint32());
    this.net = new SimNet(this.events, this.options.net, new Rng(rng.uint32()));
    this.events.onError = (actor, error) => {
      if (actor instanceof SimProcess) actor.host.uncaught(actor, error);
      else this.fail(`error in the simulator: ${(error as Error).stack ?? String(error)}`);
    };
  }

  protected abstract play(): Promise<void>;

  async run(): Promise<Outcome> {
    Object.assign(globalThis, { simProbe: (name: string) => this.count(`probe ${name}`) });
    await this.play();
    return {
      seed: this.#seed,
      failure: this.failure,
      verdict: null,
      counts: this.counts,
      trace: this.events.trace >>> 0,
      events: this.events.count,
      simulatedMs: Math.round(this.events.now / 1000),
      committed: 0,
    };
  }

  protected isExpectedExit(_host: SimHost, _error: unknown): boolean {
    return false;
  }

  protected makeHost(place: NodeAddress, name = place.id): SimHost {
    const { options } = this;
    return new SimHost({
      ...place,
      events: this.events,
      net: this.net,
      options,
      config: configOf(place, [], options),
      seed: this.rng.uint32(),
      foreign: false,
      hooks: {
        onFatal: ({ host }, error) => {
          if (this.isExpectedExit(host, error)) return;
          this.fail(`${name} ended: ${(error as Error).stack ?? String(error)}`);
        },
        onStopped: () => {},
        onLog: (_process, level, event, fields) => {
          this.count(`log ${event}`);
          if (level === 'error' && !this.expectedErrors.has(event))
            this.fail(`${name} ${event} ${JSON.stringify(fields ?? {})}`);
          this.log(`${name} ${level} ${event} ${JSON.stringify(fields ?? {})}`);
        },
      },
    });
  }

  protected makeClient({ watchMs = 0, thinkMs, replyTimeoutMs, ...parts }: ClientSpec): SimClient {
    return new SimClient({
      ...parts,
      user: DEFAULT_USER,
      events: this.events,
      net: this.net,
      rng: new Rng(this.rng.uint32()),
      options: { thinkMs, burstMax: 1, watchMs, replyTimeoutMs, port: RESP_PORT },
    });
  }

  protected startWithin(host: SimHost, ms: number): void {
    this.later(1 + this.rng.below(ms), () => host.start());
  }

  protected later(ms: number, run: () => void): void {
    this.events.schedule(1000 * ms, this.events.world, run);
  }

  protected async runFor(ms: number, done: () => boolean): Promise<void> {
    const until = this.events.now + 1000 * ms;
    const limit = this.events.schedule(1000 * ms, this.events.world, () => {});
    await this.events.run(() => this.events.now >= until || this.failure !== '' || done());
    limit.run = null;
  }

  protected pick<T>(...from: readonly T[]): T {
    return from[this.rng.below(from.length)]!;
  }

  protected count(what: string): void {
    this.counts.set(what, (this.counts.get(what) ?? 0) + 1);
  }

  protected log(text: string): void {
    this.onLine(`${(this.events.now / 1000).toFixed(3)} ${text}`);
  }

  protected fail(what: string): void {
    this.log(`failed: ${what}`);
    if (this.failure === '') this.failure = what;
  }
}
