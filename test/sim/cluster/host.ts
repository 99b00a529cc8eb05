// One simulated host: its disk, its key-value store, the faults of its clock, and the processes
// that run on it one after another. Each process is a whole node (src/programs/atlasd/node.ts) on a
// platform of its own. Once a process has ended, its code has no effect, even if it still runs in
// that event.

import type { LogFields, LogOutput } from '../../../src/observe/logger.js';
import { readLuaBinary } from '../../../src/platform/lua-binary.js';
import type { ProcessInfo } from '../../../src/platform/process.js';
import { Node } from '../../../src/programs/atlasd/node.js';
import { Rng } from '../../../src/store/base/rng.js';
import { FEATURE_LEVEL } from '../../../src/store/commands/spec.js';
import type { MemberComponents } from '../../../src/store/member/assemble.js';
import type { MemberKeys } from '../../../src/store/platform/members/member-keys.js';
import type { Platform } from '../../../src/store/platform/platform.js';
import type { Membership } from '../../../src/store/raft/types.js';
import type { Config } from '../../../src/store/settings/load.js';
import { type ClockFaults, SimClock } from './clock.js';
import { healthyDiskState, SimDisk } from './disk.js';
import { entropyFrom } from './entropy.js';
import type { Actor, Events, SimEvent } from './events.js';
import { SimKeyValue } from './key-value.js';
import { keysFrom, memberNetOf } from './member-net.js';
import type { SimNet } from './net.js';
import type { Options } from './options.js';
import { simulatedPskTls } from './psk-tls.js';

/** What a host reports about its processes. */
export interface HostEvents {
  /** Called after the process has exited because of an error. */
  onFatal(process: SimProcess, error: unknown): void;
  /** The process shut down gracefully. */
  onStopped(process: SimProcess): void;
  onLog(process: SimProcess, level: string, event: string, fields?: LogFields): void;
}

/** A key that no client uses. It stands for data in memory that did not come from the log. */
export const CORRUPT_KEY = 'corrupt';

/** Thrown where a real process would exit. */
export class ProcessEnded {}

/** The liveness thread, which runs even while the main thread is busy. */
class LivenessThread implements Actor {
  readonly backlog: SimEvent[] = [];
  paused = false;
  readonly #process: Pick<Actor, 'number' | 'alive'>;

  constructor(process: Pick<Actor, 'number' | 'alive'>) {
    this.#process = process;
  }

  get number(): number {
    return this.#process.number;
  }

  get alive(): boolean {
    return this.#process.alive;
  }
}

export class SimProcess implements Actor {
  readonly number: number;
  readonly host: SimHost;
  readonly node: Node;
  readonly livenessThread: Actor = new LivenessThread(this);
  readonly backlog: SimEvent[] = [];
  alive = true;
  paused = false;
  /** The node accepts clients. */
  ready = false;
  stopping = false;
  /** The disk's count of injected errors when the process started. */
  readonly diskFaultsBefore: number;

  constructor(number: number, host: SimHost, make: (process: SimProcess) => Node) {
    this.number = number;
    this.host = host;
    this.diskFaultsBefore = host.disk.faults;
    this.node = make(this);
  }

  get components(): MemberComponents | null {
    return this.alive ? this.node.components : null;
  }
}

let processCount = 0;

/** Restarts the numbering of processes with every run, so that two runs of a seed are equal. */
export function resetProcessNumbers(): void {
  processCount = 0;
}

/** Read before a run begins, since the real disk is not accessible during one. */
export function preloadLua(): void {
  readLuaBinary();
}

export class SimHost {
  readonly id: string;
  readonly address: string;
  readonly disk: SimDisk;
  readonly keyValue: SimKeyValue;
  readonly clockFaults: ClockFaults;
  readonly rng: Rng;
  process: SimProcess | null = null;
  /** Prevents restarts until the simulation repairs the host. */
  stayDown = false;
  /** Stored data was changed or lost. Cleared when the host is a full member again. */
  damaged = false;
  /** The running process has not read the damaged data yet. */
  damageUnread = false;
  /** True if the in-memory data was corrupted, or may have been copied from a corrupt member. */
  corrupt = false;
  /** The process is killed first; the host loses power soon after the next start. */
  killThenCut = false;
  /** The host's last observed membership, kept while the host is down. */
  inForce: Membership | null = null;
  /** True for hosts outside the tested cluster, which are exempt from the invariant checks. */
  readonly foreign: boolean;
  /** The host's wall clock may be arbitrarily wrong. */
  wrongClock = false;
  /** True if the host was admitted as a member and has not lost its data since. */
  admitted = false;
  /** The highest feature level that the host's next process supports. */
  featureLevel = FEATURE_LEVEL;
  readonly #events: Events;
  readonly #net: SimNet;
  readonly #options: Options;
  #config: Config;
  readonly #hooks: HostEvents;
  readonly #keys: MemberKeys;

  constructor(spec: {
    id: string;
    address: string;
    events: Events;
    net: SimNet;
    options: Options;
    config: Config;
    hooks: HostEvents;
    seed: number;
    foreign: boolean;
  }) {
    this.foreign = spec.foreign;
    this.id = spec.id;
    this.address = spec.address;
    this.#events = spec.events;
    this.#net = spec.net;
    this.#options = spec.options;
    this.#config = spec.config;
    this.#hooks = spec.hooks;
    this.rng = new Rng(spec.seed);
    this.#keys = keysFrom(new Rng(this.rng.uint32()));
    this.disk = new SimDisk(this.#events, spec.options.disk, new Rng(this.rng.uint32()));
    this.keyValue = new SimKeyValue(this.disk);
    this.disk.onDirectory = (path) => this.keyValue.madeDirectory(path);
    const { drift, readingCost } = spec.options;
    const rate = 1 + drift * (2 * this.rng.float() - 1);
    this.clockFaults = { rate, offset: 0, wallSpeed: 1, readingCost };
    this.disk.onLastOperation = () => this.crash(true);
  }

  get running(): boolean {
    return this.process !== null;
  }

  /** The process, if it runs, is not paused and knows its role. */
  get active(): SimProcess | null {
    const { process } = this;
    return process?.alive && !process.paused && process.components !== null ? process : null;
  }

  /** Checks whether the corrupt data is gone, after a restart or a rebuild. */
  checkCorruption(): void {
    const machine = this.active?.components?.machine;
    if (machine === undefined) return;
    this.corrupt = machine.keyspace.database(0).peek(CORRUPT_KEY, machine.time) !== undefined;
  }

  start(): void {
    if (this.process !== null) return;
    this.damageUnread = false;
    this.#net.setPower(this.address, true);
    const process = new SimProcess(++processCount, this, (self) => this.#makeNode(self));
    this.process = process;
    this.#events.schedule(1, process, () => {
      process.node.start().then(
        () => {
          process.ready = true;
        },
        (error) => this.#fatal(process, error),
      );
    });
  }

  /** Ends the process. With `powerCut` no peer is told and unsynced bytes may be lost. */
  crash(powerCut: boolean): void {
    const { process } = this;
    if (process === null) return;
    this.#end(process, powerCut);
    if (powerCut) this.#net.setPower(this.address, false);
    // Not at once, since the current operation may still take effect in this event.
    this.#events.schedule(0, this.#events.world, () => {
      this.keyValue.crash(this.rng);
      if (powerCut) this.disk.loseUnsynced();
      Object.assign(this.disk.faultState, { operationsUntilCrash: Number.POSITIVE_INFINITY });
    });
  }

  /** SHUTDOWN: the node transfers its leadership, takes a last snapshot if `save`, and exits. */
  stop(save = true): void {
    const { process } = this;
    if (process === null || process.stopping || !process.ready) return;
    process.stopping = true;
    this.#events.schedule(1, process, () => {
      process.node.stop(save).then(
        () => {
          if (!process.alive) return;
          this.#end(process, false);
          this.#hooks.onStopped(process);
        },
        (error) => this.#fatal(process, error),
      );
    });
  }

  /** SIGSTOP. */
  pause(): void {
    if (this.process === null) return;
    this.process.paused = true;
    this.process.livenessThread.paused = true;
  }

  /** SIGCONT. */
  resume(clientsFirst = false): void {
    const { process } = this;
    if (!process?.paused) return;
    this.#events.resume(process, clientsFirst);
    this.#events.resume(process.livenessThread);
  }

  /** Blocks the main thread for `ms`, as a slow command would. */
  blockMainThread(ms: number): void {
    const { process } = this;
    if (process === null || process.paused) return;
    process.paused = true;
    this.#events.schedule(1000 * ms, this.#events.world, () => {
      // The process may have received SIGSTOP in the meantime.
      if (process.alive && !process.livenessThread.paused) this.#events.resume(process);
    });
  }

  /** Takes effect with the next process. */
  reconfigure(config: Config): void {
    this.#config = config;
  }

  /** Edits the configuration for the next start. */
  edit(change: Partial<Config>): void {
    this.#config = { ...this.#config, ...change };
  }

  /** Deletes everything on the disk. The process must not be running. */
  wipe(): void {
    this.disk.wipe();
    this.keyValue.wipe();
    this.admitted = false;
    this.inForce = null;
    this.damaged = true;
  }

  repair(): void {
    Object.assign(this.disk.faultState, healthyDiskState());
  }

  /** An uncaught error ends the process, as in main.ts. */
  uncaught(process: SimProcess, error: unknown): void {
    if (error instanceof ProcessEnded || !process.alive) return;
    this.#end(process, false);
    this.#hooks.onFatal(process, error);
  }

  #fatal(process: SimProcess, error: unknown): never {
    this.uncaught(process, error);
    throw new ProcessEnded();
  }

  #end(process: SimProcess, silently: boolean): void {
    process.alive = false;
    process.backlog.length = 0;
    this.process = null;
    this.#net.processEnded(process, silently);
    this.#net.processEnded(process.livenessThread, silently);
  }

  #makeNode(process: SimProcess): Node {
    const logger = new SimLogger((level, event, fields) => {
      if (process.alive) this.#hooks.onLog(process, level, event, fields);
    });
    const fatal = (error: unknown): never => this.#fatal(process, error);
    const choices = this.#options.electionChoicesMs;
    const raftElectionTimeout =
      choices?.[this.rng.below(choices.length)] ?? this.#config.raftElectionTimeout;
    const node = new Node({
      config: { ...this.#config, raftElectionTimeout },
      version: 'simulated',
      logger,
      fatal,
      platform: this.platformOf(process),
      limits: this.#options.limits,
      level: this.featureLevel,
    });
    node.onShutdown = () => this.stop();
    return node;
  }

  platformOf(process: SimProcess): Platform {
    const { livenessThread } = process;
    const links = {
      net: this.#net,
      host: this.address,
      main: process,
      livenessThread,
      clock: new SimClock(this.#events, livenessThread, this.clockFaults),
    };
    return {
      clock: new SimClock(this.#events, process, this.clockFaults),
      disk: this.disk.of(process),
      net: this.#net.of(this.address, process),
      pskTls: simulatedPskTls,
      memberKeys: this.#keys,
      memberNet: (identity) => memberNetOf(links, identity),
      entropy: entropyFrom(new Rng(this.rng.uint32())),
      process: PROCESS_FACTS,
      openKeyValue: (directory) => this.keyValue.open(directory, process),
      luaBinary: () => (this.#options.workload.scripts ? readLuaBinary() : null),
    };
  }
}

const MEMORY = { rss: 1e8, used: 5e7, heapUsed: 4e7, heapTotal: 6e7, external: 1e7 };

const PROCESS_FACTS: ProcessInfo = {
  pid: 1,
  executable: 'helios-atlasd',
  hostname: 'simulated',
  os: 'Simulation 1 x86_64',
  archBits: 64,
  runtime: 'node simulated',
  totalMemory: 2 ** 34,
  memory: () => MEMORY,
  cpu: () => ({ user: 1, system: 1 }),
  uptime: () => 1,
  collectGarbage: () => false,
};

class SimLogger implements LogOutput {
  readonly level = 'info';
  readonly #note: (level: string, event: string, fields?: LogFields) => void;

  constructor(note: (level: string, event: string, fields?: LogFields) => void) {
    this.#note = note;
  }

  child(): SimLogger {
    return this;
  }

  debug(): void {}

  info(event: string, fields?: LogFields): void {
    this.#note('info', event, fields);
  }

  warn(event: string, fields?: LogFields): void {
    this.#note('warn', event, fields);
  }

  error(event: string, fields?: LogFields): void {
    this.#note('error', event, fields);
  }

  setLevel(): void {}

  reopen(): void {}

  flush(): void {}
}
