// Membership and leader election for processes that share a store. Each heartbeat renews the
// member's lease and fetches the member list, the leader and the configuration. A member whose
// lease expires is considered failed.

import { EventEmitter } from 'node:events';
import { OperationalError, reasonOf } from '../../base/errors.js';
import {
  aFunction,
  anObject,
  aString,
  checkOptions,
  numberFrom,
  type OptionKinds,
  oneOf,
  orNull,
  requireFunction,
  requireName,
  requireNumber,
  wholeFrom,
} from '../../base/library/options.js';
import type { Clock, Timer } from '../../platform/time/clock.js';
import { callPathOf } from '../calls/call-path.js';
import { guardErrorCallback } from '../calls/error-callback.js';
import { clockOf, entropyOf, type JobStore, lifecycleOf, storeTime } from '../jobs/store.js';
import { LeaderTasks, type LeaderWork } from './leader-tasks.js';
import { Locks } from './locks.js';
import { beat, configure, declareCoordinationKeys, forget, keyOf, leave, want } from './scripts.js';
import { SharedState } from './shared-state.js';
import {
  type ClusterEvent,
  type ClusterView,
  diffViews,
  EMPTY_VIEW,
  type Facts,
  type Leader,
  type NodeState,
  type RawClusterState,
  readView,
} from './view.js';

export interface ClusterOptions<Config = unknown, About = Facts> {
  /** Prefix of all keys. Default: `helios:` */
  readonly prefix: string;
  /** Interval between heartbeats. Default: 1,000 */
  readonly heartbeatMs: number;
  /** A member fails, and loses leadership, after this long without a heartbeat. Default: 5,000 */
  readonly failureMs: number;
  /** How long failed members stay listed. Members in maintenance never expire. Default: 1 hour */
  readonly forgetMs: number;
  /** Number of active members required to elect a leader. Default: 1 */
  readonly minNodes: number;
  /**
   * Number of store nodes, including the primary, for consistency levels above `one`. Redis and
   * Valkey require it. Default: null, which asks Helios.
   */
  readonly copies: number | null;
  /** Returns metadata to publish to the other members. Called on each heartbeat. */
  readonly facts: () => NoInfer<About>;
  /** Called for every event, before the listeners. */
  readonly onEvent: (event: ClusterEvent<Config, About>) => void;
  /** Called on each heartbeat with the state that wantState() last requested for this member. */
  readonly onWanted: (state: WantedState) => void;
  /**
   * Called when the store is unreachable, another process has the same id, or the work of lead()
   * fails. It also gets the errors of asynchronous writes if `writeFailed` has no listener.
   * By default Node.js prints a warning for failed work and failed writes.
   */
  readonly onError: (error: unknown) => void;
  /** Default: the store's clock */
  readonly clock: Clock;
}

export type WantedState = 'active' | 'maintenance';

const DEFAULTS: Omit<ClusterOptions, 'clock'> = {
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
};

function warnOfFailedWork(error: unknown): void {
  process.emitWarning(`cluster: ${reasonOf(error)}`, 'HeliosWarning');
}

const OPTION_KINDS: OptionKinds<ClusterOptions> = {
  prefix: aString,
  heartbeatMs: numberFrom(10),
  failureMs: wholeFrom(10),
  forgetMs: numberFrom(0),
  minNodes: numberFrom(1),
  copies: orNull(wholeFrom(1)),
  facts: aFunction,
  onEvent: aFunction,
  onWanted: aFunction,
  onError: aFunction,
  clock: anObject,
};

/** Validated at run time, because the state is published to all members. */
const STATE_VALIDATORS: OptionKinds<{ readonly state: NodeState }> = {
  state: oneOf('initializing', 'joining', 'active', 'draining', 'maintenance'),
};
const WANTED_STATE_VALIDATORS: OptionKinds<{ readonly state: WantedState }> = {
  state: oneOf('active', 'maintenance'),
};

/** Maps each event name to its listener arguments. */
export type ClusterEvents<Config = unknown, About = Facts> = {
  [E in ClusterEvent<Config, About> as E['event']]: [E];
};

type HeartbeatReply =
  | readonly [config: string, wanted: WantedState, listing: RawClusterState, endedTerm: number]
  | readonly [];

/** Reads the cluster view without joining. `now` defaults to the store's clock. */
export async function lookAtCluster(
  store: Pick<JobStore, 'command'>,
  prefix: string,
  now?: number,
): Promise<ClusterView> {
  requireName('E_CLUSTER', 'lookAtCluster(store, prefix)', prefix);
  requireNumber('E_CLUSTER', 'lookAtCluster(store, prefix, now)', now ?? 0);
  const [time, leader, records] = await Promise.all([
    now ?? storeTime(store),
    store.command('get', keyOf(prefix, 'leader')),
    store.command('hgetall', keyOf(prefix, 'nodes')),
  ]);
  // ioredis converts HGETALL replies to objects.
  const flat = Array.isArray(records) ? records : Object.entries(records as object).flat();
  return readView([time, String(leader ?? ''), flat as string[]]);
}

/** Asks a node to enter or leave maintenance mode. Its next heartbeat calls `onWanted`. */
export async function wantState(
  store: JobStore,
  prefix: string,
  nodeId: string,
  state: WantedState,
): Promise<void> {
  checkOptions('E_CLUSTER', 'wantState(state)', { state }, WANTED_STATE_VALIDATORS);
  requireName('E_CLUSTER', 'wantState(store, prefix)', prefix);
  requireName('E_CLUSTER', 'wantState(store, prefix, nodeId)', nodeId);
  await callPathOf(store).waiting.script(want, [keyOf(prefix, 'wanted')], [nodeId, state]);
}

/** Removes a stopped node. Returns `runs` if it is still running, `unknown` if it is not listed. */
export async function forgetNode(
  store: JobStore,
  prefix: string,
  nodeId: string,
): Promise<'removed' | 'runs' | 'unknown'> {
  const keys = [keyOf(prefix, 'nodes'), keyOf(prefix, 'wanted')];
  const reply = Number(await callPathOf(store).waiting.script(forget, keys, [nodeId]));
  return reply === 1 ? 'removed' : reply === 0 ? 'runs' : 'unknown';
}

/**
 * A member of a cluster of processes, with leader election, locks and shared state. Emits each
 * ClusterEvent under its name. `Config` types the shared configuration and `About` the members'
 * `facts`; neither is validated at run time.
 *
 * @throws `E_CLUSTER` if the node id or an option is invalid.
 * @example
 * const cluster = new Cluster(store, 'node-1');
 * cluster.lead((term, signal) => runScheduler(signal));
 * await cluster.join();
 */
export class Cluster<Config = unknown, About = Facts> extends EventEmitter<
  ClusterEvents<Config, About>
> {
  readonly nodeId: string;
  readonly locks: Locks;
  readonly shared: SharedState;
  readonly #store: JobStore;
  readonly #options: ClusterOptions<Config, About>;
  readonly #instanceId: string;
  #state: NodeState = 'initializing';
  #view = EMPTY_VIEW;
  #configVersion = '';
  #configuration: Config | null = null;
  /** When the cached cluster view expires, in monotonic ms. */
  #viewExpiresAt = Number.NEGATIVE_INFINITY;
  #isRegistered = false;
  /** The last leader that this member has heard of. */
  #lastLeader: Leader | null = null;
  /** This member will never lead in this term or an earlier one (lua/beat.lua). */
  #resignedTerm = 0;
  readonly #leaderTasks: LeaderTasks;
  /** Null before join() and after leave(). */
  #heartbeatTimer: Timer | null = null;
  #viewExpiryTimer: Timer | null = null;
  #pendingHeartbeat: Promise<void> | null = null;

  constructor(
    store: JobStore,
    nodeId: string,
    options: Partial<ClusterOptions<Config, About>> = {},
  ) {
    super();
    requireName('E_CLUSTER', 'new Cluster(store, nodeId)', nodeId);
    if (!/^\S{1,200}$/.test(nodeId)) {
      const what = 'the node id must be a word of 1 to 200 characters';
      throw new OperationalError('E_CLUSTER', `${what}, not ${JSON.stringify(nodeId)}`);
    }
    this.nodeId = nodeId;
    this.#instanceId = entropyOf(store).uuid();
    const given = checkOptions(
      'E_CLUSTER',
      'new Cluster(store, nodeId, options)',
      options,
      OPTION_KINDS,
    );
    const onError = guardErrorCallback(given.onError ?? DEFAULTS.onError);
    const clock = given.clock ?? clockOf(store);
    this.#options = { ...DEFAULTS, ...given, clock, onError } as ClusterOptions<Config, About>;
    const { heartbeatMs, failureMs } = this.#options;
    if (failureMs <= heartbeatMs) {
      const text = `failureMs is ${failureMs}; expected more than heartbeatMs (${heartbeatMs})`;
      throw new OperationalError('E_CLUSTER', text);
    }
    this.#store = callPathOf(store).waitingFor(failureMs);
    // Failed heartbeats show in the view, but nothing else reports a failed task or write.
    const onFailedWork = given.onError === undefined ? warnOfFailedWork : onError;
    this.#leaderTasks = new LeaderTasks(onFailedWork);
    this.locks = new Locks(store, this.#options.prefix, clock);
    const { prefix, copies } = this.#options;
    this.shared = new SharedState(store, prefix, copies, clock, onFailedWork);
  }

  /** The members and leader as of the last heartbeat. */
  get view(): ClusterView<About> {
    return this.#view as ClusterView<About>;
  }

  get state(): NodeState {
    return this.#state;
  }

  /** The leadership term, usable as a fencing token. Null unless this member is the leader. */
  get term(): number | null {
    const { leader } = this.#view;
    const isOurs = leader?.start === this.#instanceId && leader.term > this.#resignedTerm;
    return isOurs && this.#options.clock.monotonic() < this.#viewExpiresAt ? leader.term : null;
  }

  get isLeader(): boolean {
    return this.term !== null;
  }

  /**
   * Runs `work` each time this member becomes leader, and aborts its signal when leadership is
   * lost. If `work` throws, it is restarted on the next heartbeat. Returns a function that cancels
   * the work.
   */
  lead(work: LeaderWork): () => void {
    requireFunction('E_CLUSTER', 'lead(work)', work);
    return this.#leaderTasks.add(work);
  }

  /** The latest value that any member passed to configure(), or null if there is none. */
  get configuration(): Config | null {
    return this.#configuration;
  }

  /** Starts sending heartbeats. Resolves after the first attempt, even if the store is down. */
  async join(state: NodeState = 'active'): Promise<void> {
    const { clock, heartbeatMs, onError } = this.#options;
    checkOptions('E_CLUSTER', 'join(state)', { state }, STATE_VALIDATORS);
    this.#state = state;
    this.#heartbeatTimer?.cancel();
    this.#heartbeatTimer = clock.every(heartbeatMs, () => void this.#heartbeat().catch(onError));
    lifecycleOf(this.#store).onClose(this, () => {
      this.#stopHeartbeats();
      this.#viewExpiresAt = Number.NEGATIVE_INFINITY;
    });
    await this.#heartbeat();
  }

  /** Changes this member's state and publishes it immediately. Does nothing before join(). */
  async announce(state: NodeState): Promise<void> {
    checkOptions('E_CLUSTER', 'announce(state)', { state }, STATE_VALIDATORS);
    if (this.#heartbeatTimer === null) return;
    this.#state = state;
    await this.#pendingHeartbeat;
    await this.#heartbeat();
  }

  /**
   * Aborts leader work and leaves the cluster. A member in maintenance stays listed. Rejects if the
   * store is unreachable; the lease then expires after `failureMs`.
   */
  async leave(): Promise<void> {
    this.#stopHeartbeats();
    await this.#pendingHeartbeat;
    this.#viewExpiresAt = Number.NEGATIVE_INFINITY;
    this.#resign();
    // The next leader must see this member's asynchronous writes.
    await this.shared.flush();
    const keys = this.#keysFor('nodes', 'leader');
    const stays = this.#state === 'maintenance' ? 1 : 0;
    const args = [this.nodeId, this.#instanceId, stays, this.#resignedTerm];
    await this.#store.script(leave, keys, args);
  }

  /** Publishes a configuration to all members. Rejects with `E_CLUSTER` if it has no JSON form. */
  async configure(configuration: Config): Promise<void> {
    const text = JSON.stringify(configuration) as string | undefined;
    if (text === undefined) {
      const what = `the configuration is ${typeof configuration}; expected a JSON value`;
      throw new OperationalError('E_CLUSTER', what);
    }
    await this.#store.script(configure, this.#keysFor('config'), [text]);
    await this.announce(this.#state);
  }

  #stopHeartbeats(): void {
    this.#heartbeatTimer?.cancel();
    this.#heartbeatTimer = null;
    this.#viewExpiryTimer?.cancel();
    this.#leaderTasks.follow(null);
  }

  #keysFor(...names: readonly Parameters<typeof keyOf>[1][]): string[] {
    return names.map((name) => keyOf(this.#options.prefix, name));
  }

  #heartbeat(): Promise<void> {
    this.#pendingHeartbeat ??= this.#sendHeartbeat().finally(() => {
      this.#pendingHeartbeat = null;
    });
    return this.#pendingHeartbeat;
  }

  /** Stops leading before the store is told, which may elect another member at once. */
  #resign(term = this.#lastLeader?.start === this.#instanceId ? this.#lastLeader.term : 0): void {
    this.#resignedTerm = Math.max(this.#resignedTerm, term);
    this.#leaderTasks.follow(null);
  }

  async #sendHeartbeat(): Promise<void> {
    if (this.#state !== 'active') this.#resign();
    const { facts, failureMs, forgetMs, minNodes, clock, onError, onWanted } = this.#options;
    const sentAt = clock.monotonic();
    const about = [this.nodeId, this.#instanceId, this.#state, JSON.stringify(facts())];
    const limits = [failureMs, forgetMs, minNodes, this.#configVersion, this.#isRegistered ? 0 : 1];
    const last = [this.#lastLeader?.term ?? 0, this.#lastLeader?.start ?? '', this.#resignedTerm];
    try {
      const keys = this.#keysFor('nodes', 'leader', 'config', 'wanted', 'clock');
      declareCoordinationKeys(this.#store, this.#options.prefix);
      const asked = this.#store.script(beat, keys, [...about, ...limits, ...last]);
      const reply = (await asked) as HeartbeatReply;
      if (reply.length === 0) {
        throw new OperationalError(
          'E_CLUSTER_ID',
          `another process is using the node id ${this.nodeId}`,
        );
      }
      const [config, wanted, listing, endedTerm] = reply;
      this.#isRegistered = true;
      this.#viewExpiresAt = sentAt + failureMs;
      this.#scheduleViewExpiry(this.#viewExpiresAt);
      this.#updateView(readView(listing, minNodes));
      if (config !== '') this.#applyConfiguration(config);
      if (endedTerm <= this.#resignedTerm) return onWanted(wanted);
      this.#resign(endedTerm);
      await this.#sendHeartbeat();
    } catch (error) {
      onError(error);
      if (clock.monotonic() >= this.#viewExpiresAt) this.#markDisconnected();
    }
  }

  #scheduleViewExpiry(time: number): void {
    const { clock } = this.#options;
    this.#viewExpiryTimer?.cancel();
    if (this.#heartbeatTimer === null) return;
    this.#viewExpiryTimer = clock.after(Math.max(0, time - clock.monotonic()), () =>
      this.#markDisconnected(),
    );
  }

  #markDisconnected(): void {
    this.#updateView({ ...this.#view, state: 'split-brain', leader: null });
  }

  #updateView(view: ClusterView): void {
    const events = diffViews(this.#view, view);
    this.#view = view;
    this.#lastLeader = view.leader ?? this.#lastLeader;
    this.#leaderTasks.follow(this.#heartbeatTimer === null ? null : this.term);
    for (const event of events) this.#emitEvent(event as ClusterEvent<Config, About>);
  }

  #emitEvent(event: ClusterEvent<Config, About>): void {
    this.#options.onEvent(event);
    this.emit(event.event, ...([event] as never));
  }

  #applyConfiguration(config: string): void {
    const at = config.indexOf(' ');
    this.#configVersion = config.slice(0, at);
    const configuration = JSON.parse(config.slice(at + 1)) as Config;
    this.#configuration = configuration;
    this.#emitEvent({ event: 'configurationUpdated', configuration });
  }
}
