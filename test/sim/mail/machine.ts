// A machine that runs a real SmtpNode on a simulated platform, and the faults that it can have.

import { sign } from 'node:crypto';
import type { MailFiles } from '../../../src/mail/node/mail-service.js';
import { SmtpNode } from '../../../src/mail/node/node.js';
import type { SocketTarget } from '../../../src/mail/platform/dial.js';
import type { MailPlatform } from '../../../src/mail/platform/mail-platform.js';
import { formatText, type LogFields, type Logger } from '../../../src/observe/logger.js';
import { pause } from '../../../src/platform/time/deadline.js';
import type { SimLoop } from '../runtime/loop.js';
import { SimProcess } from '../runtime/process.js';
import type { SimStore } from '../runtime/store.js';
import { type LinkState, StoreLink } from '../runtime/store-link.js';
import type { Internet, ResolverState } from './internet.js';
import type { Disturbance, Ledger } from './ledger.js';
import { SimListener } from './listener.js';
import type { Caller } from './provider.js';
import { simulatedHash } from './settings.js';

export interface MachineSurroundings {
  readonly loop: SimLoop;
  readonly ledger: Ledger;
  readonly store: SimStore;
  readonly internet: Internet;
  /** Applies the store's current faults to a new link. */
  readonly prepareLink: (link: StoreLink) => void;
  readonly storeState: () => LinkState;
}

/** One run of helios-smtp. */
export interface NodeRun {
  readonly process: SimProcess;
  readonly link: StoreLink;
  readonly node: SmtpNode;
  readonly listener: SimListener;
  readonly startedAt: number;
  /** When the node began to stop, or crashed. */
  endedAt: number;
}

export interface LoggedEvent {
  readonly process: string;
  readonly event: string;
  readonly fields: LogFields;
}

const HASH_MS = 30;
/** Work that a stopped node has abandoned may still hold a timer for this long. */
const EXIT_GRACE_MS = 3_000;
/** Routine events, and fields that other lines of the trace already show. */
const UNTRACED_EVENTS =
  /^(?:connect|disconnect|accepted|queued|active|removed|Relay rules|Shared lists loaded)$/;
const UNTRACED_MAIL_FIELDS = {
  from: undefined,
  relay: undefined,
  ageMs: undefined,
  ms: undefined,
  dsn: undefined,
};

export class MailMachine {
  readonly name: string;
  /** The address that receivers see. */
  readonly address: string;
  readonly runs: NodeRun[] = [];
  readonly logged: LoggedEvent[] = [];
  /** All machines behind NAT have the same interface address, as containers do. */
  isBehindNat = false;
  /** Further addresses of the machine, for pools. */
  poolAddresses: readonly string[] = [];
  /** Replaces every random fraction that the node draws, such as the jitter of a retry. */
  jitter: number | null = null;
  /** True once the machine has had a fault that its peers do not have. */
  wasSick = false;
  files: MailFiles;
  readonly #world: MachineSurroundings;
  #listedAddress: string | null = null;
  #hasReverseDns = true;
  #hasPort25 = true;
  #resolver: ResolverState = 'working';
  #freeze: Disturbance | null = null;
  #partition: Disturbance | null = null;
  /** The stop() calls that wait for the current run. */
  readonly #exitWaiters: (() => void)[] = [];

  constructor(number: number, files: MailFiles, world: MachineSurroundings) {
    this.name = `mx${number}`;
    this.address = `192.0.2.${number}`;
    this.files = files;
    this.#world = world;
  }

  /** Null unless the process is running or frozen. */
  get run(): NodeRun | null {
    const last = this.runs.at(-1);
    return last === undefined || last.process.state === 'crashed' ? null : last;
  }

  start(): void {
    if (this.run !== null) return;
    const { loop, store, ledger, prepareLink } = this.#world;
    const process = new SimProcess(loop, `${this.name}#${this.runs.length + 1}`);
    const link = new StoreLink(store, process);
    prepareLink(link);
    loop.note(process.name, 'starts');
    const platform = this.#platform(process, link);
    const node = new SmtpNode({ ...this.files, platform, log: this.#logger(process.name, '') });
    nameScripts(node, link);
    const listener = new SimListener(node.service.reception, process);
    this.runs.push({ process, link, node, listener, startedAt: loop.now, endedAt: Infinity });
    process
      .run(() => node.startWith(listener))
      .catch((error: unknown) => ledger.violations.push(`start: ${process.name}: ${error}`));
  }

  crash(): void {
    const { run } = this;
    if (run === null) return;
    this.#fault('crash', 'crashes');
    this.#exit(run);
  }

  /** SIGTERM. Resolves when the process has exited or crashed. */
  async stop(): Promise<void> {
    const { run } = this;
    if (run === null) return;
    const { loop, ledger } = this.#world;
    run.endedAt = Math.min(run.endedAt, loop.now);
    const exit = new Promise<void>((resolve) => this.#exitWaiters.push(resolve));
    await Promise.race([run.process.run(() => run.node.stop()), exit]);
    await loop.sleep(EXIT_GRACE_MS);
    const timers = run.process.state === 'running' ? run.process.pendingTimers() : [];
    for (const timer of timers) ledger.violations.push(`timer: ${run.process.name} left ${timer}`);
    if (this.run === run) this.#exit(run);
  }

  /** SIGHUP. */
  reload(): void {
    const { run } = this;
    if (run === null || run.endedAt < Infinity) return;
    this.#fault('reload', 'reloads');
    run.process.receive(0, () => run.node.reload(this.files));
  }

  freeze(): void {
    const { run } = this;
    if (run === null || this.#freeze !== null) return;
    this.#world.loop.note(this.name, 'FAULT freezes');
    this.#freeze = this.#world.ledger.begin('freeze', run.process.name, this.#world.loop.now);
    run.process.freeze();
  }

  thaw(): void {
    if (this.#freeze === null) return;
    this.#world.loop.note(this.name, 'thaws');
    this.#freeze.to = this.#world.loop.now;
    this.#freeze = null;
    this.run?.process.thaw();
  }

  /** Drops the packets between this run of the node and the store. */
  partition(): void {
    const { run } = this;
    if (run === null || this.#partition !== null) return;
    this.#world.loop.note(this.name, 'FAULT is cut off from the store');
    this.#partition = this.#world.ledger.begin('partition', run.process.name, this.#world.loop.now);
    this.updateLink();
  }

  reconnect(): void {
    if (this.#partition === null) return;
    this.#world.loop.note(this.name, 'reaches the store again');
    this.#partition.to = this.#world.loop.now;
    this.#partition = null;
    this.updateLink();
  }

  updateLink(): void {
    const link = this.run?.link;
    if (link) link.state = this.#partition === null ? this.#world.storeState() : 'silent';
  }

  blocklist(address = this.address): void {
    this.#sicken('blocklisted');
    this.#listedAddress = address;
  }

  removeReverseDns(): void {
    this.#sicken('without reverse DNS');
    this.#hasReverseDns = false;
  }

  blockPort25(): void {
    this.#sicken('without port 25');
    this.#hasPort25 = false;
  }

  breakDns(state: ResolverState = 'silent'): void {
    this.#sicken(`without DNS (${state})`);
    this.#resolver = state;
  }

  cure(): void {
    if (this.isSick) this.#world.loop.note(this.name, 'is cured');
    this.#listedAddress = null;
    this.#hasReverseDns = true;
    this.#hasPort25 = true;
    this.#resolver = 'working';
  }

  get isSick(): boolean {
    const isReachable = this.#hasPort25 && this.#resolver === 'working';
    return this.#listedAddress !== null || !this.#hasReverseDns || !isReachable;
  }

  #sicken(how: string): void {
    this.wasSick = true;
    this.#fault(how, `is ${how}`);
  }

  #fault(counted: string, text: string): void {
    this.#world.ledger.count(counted);
    this.#world.loop.note(this.name, `FAULT ${text}`);
  }

  #exit(run: NodeRun): void {
    const { ledger, loop } = this.#world;
    run.endedAt = Math.min(run.endedAt, loop.now);
    ledger.begin('exit', run.process.name, loop.now);
    run.process.crash();
    for (const resolve of this.#exitWaiters.splice(0)) resolve();
    this.thaw();
    this.reconnect();
  }

  #callerOf({ name }: SimProcess, target: SocketTarget): Caller | null {
    if (!this.#hasPort25) return null;
    const address = ('host' in target && target.localAddress) || this.address;
    if (![this.address, ...this.poolAddresses].includes(address))
      this.#world.ledger.violations.push(`source address: ${name} does not have ${address}`);
    return {
      process: name,
      address,
      isListed: address === this.#listedAddress,
      hasReverseDns: this.#hasReverseDns,
    };
  }

  #platform(process: SimProcess, link: StoreLink): MailPlatform {
    const { internet } = this.#world;
    const { entropy } = process;
    const { jitter } = this;
    return {
      clock: process,
      entropy:
        jitter === null ? entropy : { ...entropy, seed48: () => Math.floor(jitter * 2 ** 48) },
      hashing: {
        scrypt: (password, salt, length) =>
          pause(process, HASH_MS).then(() => simulatedHash(password, salt, length)),
        verifyCrypt: () => Promise.reject(new Error('no simulated user has a crypt hash')),
        sign: async (algorithm, data, key) => sign(algorithm, data, key),
      },
      dns: internet.dnsOf(process, () => this.#resolver),
      dial: (target) => internet.dial(process, target, this.#callerOf(process, target)),
      httpRequest: (url, call) => internet.request(process, url, call),
      createRedis: link.createRedis,
      machineName: this.name,
      interfaces: () => [
        { address: this.isBehindNat ? '172.17.0.2' : this.address, internal: false },
        ...this.poolAddresses.map((address) => ({ address, internal: false })),
      ],
      loadMeter: () => () => 0,
    };
  }

  #logger(process: string, scope: string): Logger {
    const { loop, ledger } = this.#world;
    const write = (label: string, event: string, fields: LogFields = {}): void => {
      this.logged.push({ process, event, fields });
      if (UNTRACED_EVENTS.test(event) || (scope === 'cluster' && label === 'INFO')) return;
      const shown = scope === 'mail' ? { ...fields, ...UNTRACED_MAIL_FIELDS } : fields;
      const text = formatText(label, scope || 'node', event, shown);
      loop.note(process, text);
      if (label === 'ERROR') ledger.violations.push(`log: ${process}: ${text}`);
    };
    return {
      child: (name) => this.#logger(process, name),
      debug() {},
      info: (event, fields) => write('INFO', event, fields),
      warn: (event, fields) => write('WARN', event, fields),
      error: (event, fields) => write('ERROR', event, fields),
    };
  }
}

/** Lets the trace name the scripts, which the link sees only by their hashes. */
function nameScripts({ service: { store } }: SmtpNode, link: StoreLink): void {
  const run = store.script.bind(store);
  store.script = (script, ...rest) => {
    link.scriptNames.set(script.sha, script.name).set(script.lua, script.name);
    return run(script, ...rest);
  };
}
