// A member of a cluster of processes that share a store. Each member renews its lease in the store
// at regular intervals, and learns in the same step who else is there, who leads, and whether the
// configuration has changed. A member whose lease ends has failed.

import { EventEmitter } from 'node:events';
import { OperationalError } from '../../base/errors.js';
import {
  aFunction,
  anObject,
  aText,
  checkOptions,
  numberFrom,
  type OptionKinds,
  oneOf,
  orNull,
} from '../../base/options.js';
import { type Clock, systemClock, type Timer } from '../../platform/clock.js';
import { systemEntropy } from '../../platform/entropy.js';
import { answeredWithin, type JobStore, storeTime } from '../jobs/store.js';
import { Duties, type LeaderWork } from './duties.js';
import { Locks } from './locks.js';
import { beat, configure, forget, keyOf, leave, want } from './scripts.js';
import { SharedState } from './shared-state.js';
import {
  type ClusterEvent,
  type ClusterView,
  changes,
  type Facts,
  type Leader,
  type Listing,
  NOBODY,
  type NodeState,
  readView,
} from './view.js';

export interface ClusterOptions<Config = unknown, About = Facts> {
  /** Start of all keys. */
  readonly prefix: string;
  readonly heartbeatMs: number;
  /** A member that was silent for so long has failed, and leads no more. */
  readonly failureMs: number;
  /** How long failed members stay listed. Those in maintenance stay until they are removed. */
  readonly forgetMs: number;
  /** There is no leader while fewer are active. */
  readonly minNodes: number;
  /** How many copies of its data the store has, for the consistency of shared values. */
  readonly copies: number | null;
  /** What the others are told about this member; read at each heartbeat. */
  readonly facts: () => NoInfer<About>;
  readonly onEvent: (event: ClusterEvent<Config, About>) => void;
  /** Told at each heartbeat what wantState() was last called with for this member. */
  readonly onWanted: (state: WantedState) => void;
  /**
   * Called when the store is unreachable, another process has the same id, or the work of lead()
   * fails. It also gets the errors of asynchronous writes if `writeFailed` has no listener.
   */
  readonly onError: (error: unknown) => void;
  readonly clock: Clock;
}

export type WantedState = 'active' | 'maintenance';

const DEFAULTS: ClusterOptions = {
  prefix: 'helios:',
  heartbeatMs: 1_000,
  failureMs: 5_000,
  forgetMs: 3_600_000,
  minNodes: 1,
  copies: null,
  facts: () => ({}),
  onEvent: () => {},
  onWanted: () => {},
  onError: () => {},
  clock: systemClock,
};

const KINDS: OptionKinds<ClusterOptions> = {
  prefix: aText,
  heartbeatMs: numberFrom(10),
  failureMs: numberFrom(10),
  forgetMs: numberFrom(0),
  minNodes: numberFrom(1),
  copies: orNull(numberFrom(1)),
  facts: aFunction,
  onEvent: aFunction,
  onWanted: aFunction,
  onError: aFunction,
  clock: anObject,
};

/** Checked too: a state that nobody knows would be told to all others. */
const STATE: OptionKinds<{ readonly state: NodeState }> = {
  state: oneOf('initializing', 'joining', 'active', 'draining', 'maintenance'),
};
const WANTED: OptionKinds<{ readonly state: WantedState }> = {
  state: oneOf('active', 'maintenance'),
};

const WANT_MS = 5_000;

/** The name of each event, with what its listeners get. */
export type ClusterEvents<Config = unknown, About = Facts> = {
  [E in ClusterEvent<Config, About> as E['event']]: [E];
};

type Answer = readonly [config: string, wanted: WantedState, listing: Listing] | readonly [];

/** For those who only want to look. `now` is the time of the store, which is asked by default. */
export async function lookAtCluster(
  store: Pick<JobStore, 'command'>,
  prefix: string,
  now?: number,
): Promise<ClusterView> {
  const [time, leader, records] = await Promise.all([
    now ?? storeTime(store),
    store.command('get', keyOf(prefix, 'leader')),
    store.command('hgetall', keyOf(prefix, 'nodes')),
  ]);
  // ioredis makes an object of this reply.
  const flat = Array.isArray(records) ? records : Object.entries(records as object).flat();
  return readView([time, String(leader ?? ''), flat as string[]]);
}

/** Asks a node to leave for maintenance, or to come back. It does so at its next heartbeat. */
export async function wantState(
  store: Pick<JobStore, 'script'>,
  prefix: string,
  nodeId: string,
  state: WantedState,
): Promise<void> {
  checkOptions('E_CLUSTER', { state }, WANTED);
  await store.script(want, [keyOf(prefix, 'wanted')], [nodeId, state], WANT_MS);
}

/**
 * Removes a node that does not run from the list. `unknown`: it is not there, or somebody else has
 * removed it.
 */
export async function forgetNode(
  store: Pick<JobStore, 'script'>,
  prefix: string,
  nodeId: string,
): Promise<'removed' | 'runs' | 'unknown'> {
  const keys = [keyOf(prefix, 'nodes'), keyOf(prefix, 'wanted')];
  const reply = Number(await store.script(forget, keys, [nodeId], WANT_MS));
  return reply === 1 ? 'removed' : reply === 0 ? 'runs' : 'unknown';
}

/**
 * Emits its events (ClusterEvent) by their names. `Config`, what configure() gives to all, and
 * `About`, the facts of each member, are only for the compiler.
 */
export class Cluster<Config = unknown, About = Facts> extends EventEmitter<
  ClusterEvents<Config, About>
> {
  readonly nodeId: string;
  readonly locks: Locks;
  readonly shared: SharedState;
  readonly #store: JobStore;
  readonly #options: ClusterOptions<Config, About>;
  readonly #start = systemEntropy.uuid();
  #state: NodeState = 'initializing';
  #view = NOBODY;
  #version = '';
  #configuration: Config | null = null;
  /** When this member knows nothing any more; monotonic. */
  #knownUntil = Number.NEGATIVE_INFINITY;
  #isKnown = false;
  /** The last leader that this member has heard of. */
  #lastLeader: Leader | null = null;
  readonly #duties: Duties;
  /** Null while this process is no member. */
  #timer: Timer | null = null;
  /** Fires when this member knows nothing any more. */
  #expiry: Timer | null = null;
  #beating: Promise<void> | null = null;

  constructor(
    store: JobStore,
    nodeId: string,
    options: Partial<ClusterOptions<Config, About>> = {},
  ) {
    super();
    if (!/^\S{1,200}$/.test(nodeId)) {
      const what = 'the node id must be a word of 1 to 200 characters';
      throw new OperationalError('E_CLUSTER', `${what}, not ${JSON.stringify(nodeId)}`);
    }
    this.nodeId = nodeId;
    this.#store = store;
    const given = checkOptions('E_CLUSTER', options, KINDS);
    this.#options = { ...DEFAULTS, ...given } as ClusterOptions<Config, About>;
    const { heartbeatMs, failureMs, clock } = this.#options;
    if (failureMs <= heartbeatMs) {
      const text = `failureMs is ${failureMs}; expected more than heartbeatMs (${heartbeatMs})`;
      throw new OperationalError('E_CLUSTER', text);
    }
    this.#duties = new Duties((error) => this.#options.onError(error));
    this.locks = new Locks(store, this.#options.prefix, clock);
    const { prefix, copies, onError } = this.#options;
    this.shared = new SharedState(store, prefix, copies, clock, onError);
  }

  /** As of the last heartbeat. */
  get view(): ClusterView<About> {
    return this.#view as ClusterView<About>;
  }

  get state(): NodeState {
    return this.#state;
  }

  /** Give the term to whoever does the leader's work: it is a fencing token. Null: do none. */
  get term(): number | null {
    const { leader } = this.#view;
    const isOurs = leader?.start === this.#start;
    return isOurs && this.#options.clock.monotonic() < this.#knownUntil ? leader.term : null;
  }

  get isLeader(): boolean {
    return this.term !== null;
  }

  /**
   * Runs `work` each time this member begins to lead; its signal is aborted when that ends. If
   * `work` fails while the member leads, it begins again. Returns what ends it.
   */
  lead(work: LeaderWork): () => void {
    return this.#duties.add(work);
  }

  /** What configure() was last called with, at any member; null if it never was. */
  get configuration(): Config | null {
    return this.#configuration;
  }

  /** Resolves after the first heartbeat, also if the store cannot be reached now. */
  async join(state: NodeState = 'active'): Promise<void> {
    const { clock, heartbeatMs } = this.#options;
    checkOptions('E_CLUSTER', { state }, STATE);
    this.#state = state;
    this.#timer?.cancel();
    this.#timer = clock.every(heartbeatMs, () => void this.#beat());
    await this.#beat();
  }

  /** Tells the others without waiting for the next heartbeat. Before join() it does nothing. */
  async announce(state: NodeState): Promise<void> {
    checkOptions('E_CLUSTER', { state }, STATE);
    if (this.#timer === null) return;
    this.#state = state;
    await this.#beating;
    await this.#beat();
  }

  /**
   * Work for the leader ends at once. A member in maintenance stays listed. Rejects if the others
   * are not told, and the lease ends.
   */
  async leave(): Promise<void> {
    this.#timer?.cancel();
    this.#timer = null;
    this.#expiry?.cancel();
    this.#duties.follow(null);
    await this.#beating;
    this.#knownUntil = Number.NEGATIVE_INFINITY;
    // The next leader must see this member's asynchronous writes.
    await this.shared.flush();
    const keys = this.#keys('nodes', 'leader');
    const { clock, failureMs } = this.#options;
    const stays = this.#state === 'maintenance' ? 1 : 0;
    const asked = this.#store.script(leave, keys, [this.nodeId, this.#start, stays], 0);
    await answeredWithin(clock, failureMs, asked);
  }

  /** Gives all members a new configuration, which can be anything that JSON has. */
  async configure(configuration: Config): Promise<void> {
    const text = JSON.stringify(configuration) as string | undefined;
    if (text === undefined) {
      const what = `the configuration is ${typeof configuration}; expected a JSON value`;
      throw new OperationalError('E_CLUSTER', what);
    }
    await this.#store.script(configure, this.#keys('config'), [text], this.#options.failureMs);
    await this.announce(this.#state);
  }

  #keys(...names: readonly Parameters<typeof keyOf>[1][]): string[] {
    return names.map((name) => keyOf(this.#options.prefix, name));
  }

  #beat(): Promise<void> {
    this.#beating ??= this.#send().finally(() => {
      this.#beating = null;
    });
    return this.#beating;
  }

  async #send(): Promise<void> {
    const { facts, failureMs, forgetMs, minNodes, clock, onError, onWanted } = this.#options;
    const sentAt = clock.monotonic();
    const about = [this.nodeId, this.#start, this.#state, JSON.stringify(facts())];
    const limits = [failureMs, forgetMs, minNodes, this.#version, this.#isKnown ? 0 : 1];
    const last = [this.#lastLeader?.term ?? 0, this.#lastLeader?.start ?? ''];
    try {
      const keys = this.#keys('nodes', 'leader', 'config', 'wanted', 'clock');
      const asked = this.#store.script(beat, keys, [...about, ...limits, ...last], 0);
      const reply = (await answeredWithin(clock, failureMs, asked)) as Answer;
      if (reply.length === 0) {
        throw new OperationalError(
          'E_CLUSTER_ID',
          `another process is using the node id ${this.nodeId}`,
        );
      }
      const [config, wanted, listing] = reply;
      this.#isKnown = true;
      this.#knownUntil = sentAt + failureMs;
      this.#expireAt(this.#knownUntil);
      this.#update(readView(listing, minNodes));
      if (config !== '') this.#take(config);
      onWanted(wanted);
    } catch (error) {
      onError(error);
      if (clock.monotonic() >= this.#knownUntil) this.#isAlone();
    }
  }

  #expireAt(time: number): void {
    const { clock } = this.#options;
    this.#expiry?.cancel();
    if (this.#timer === null) return;
    this.#expiry = clock.after(Math.max(0, time - clock.monotonic()), () => this.#isAlone());
  }

  #isAlone(): void {
    this.#update({ ...this.#view, state: 'split-brain', leader: null });
  }

  #update(view: ClusterView): void {
    const events = changes(this.#view, view);
    this.#view = view;
    this.#lastLeader = view.leader ?? this.#lastLeader;
    this.#duties.follow(this.#timer === null ? null : this.term);
    for (const event of events) this.#tell(event as ClusterEvent<Config, About>);
  }

  #tell(event: ClusterEvent<Config, About>): void {
    this.#options.onEvent(event);
    this.emit(event.event, ...([event] as never));
  }

  #take(config: string): void {
    const at = config.indexOf(' ');
    this.#version = config.slice(0, at);
    const configuration = JSON.parse(config.slice(at + 1)) as Config;
    this.#configuration = configuration;
    this.#tell({ event: 'configurationUpdated', configuration });
  }
}
