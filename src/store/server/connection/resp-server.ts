// All client connections of this node and what they share. In each turn of the event loop input is
// read, commands run, and then all replies go out, in one write for each connection.

import type { Connection } from '../../../platform/network/net.js';
import type { Clock, Timer } from '../../../platform/time/clock.js';
import type { Catalogue } from '../../commands/catalogue.js';
import type { Group } from '../../replica/group.js';
import { encodeReply } from '../../resp/encoder.js';
import { DEFAULT_LIMITS, LONGEST_BULK, type RequestLimits } from '../../resp/limits.js';
import { ErrorReply } from '../../resp/reply.js';
import { recordDenial } from '../acl/denials.js';
import { WAITERS_REPORT } from '../blocking/awaited-elements.js';
import type { Client, Login } from '../client.js';
import type { SubscriptionCounts } from '../client-state.js';
import { obeyOrder } from '../commands/client-control.js';
import { CLIENTS_REPORT, clientsReport } from '../commands/client-list.js';
import { Monitor } from '../commands/monitor.js';
import { type GateName, Gates } from '../gates.js';
import { ReleasedMemory } from '../gc/released-memory.js';
import { BalancerChecks } from '../health/balancer-checks.js';
import { Readiness } from '../health/readiness.js';
import { LastHour } from '../info/last-hour.js';
import { clientMemoryLimit } from '../info/memory-limit.js';
import { memberReport } from '../info/report.js';
import { INFO_REPORT, infoReport } from '../info/sections.js';
import { ACTIVITY_REPORT, activityReport } from '../inspect/member-queries.js';
import { type Instruments, SAMPLE_INTERVAL_MS } from '../monitoring/instruments.js';
import { ServerStats } from '../monitoring/stats.js';
import { LEAVERS_REPORT, leaversReport } from '../pubsub/failover-listeners.js';
import type { ActionListener, BackupStatus, Server, TrackingCounts } from '../server.js';
import { Access } from '../settings/access.js';
import type { Settings } from '../settings/settings.js';
import { MASTER_NAMES_REPORT, MasterNames } from '../topology/master-names.js';
import { MemberWatch } from '../topology/member-watch.js';
import { Topology } from '../topology/topology.js';
import { CommandTable } from './dispatch/command-table.js';
import { dispatch } from './dispatch/dispatch.js';
import { Executor } from './dispatch/executor.js';
import { inheritLoadWait, releaseTimedOut } from './dispatch/loading.js';
import { ScriptForecasts } from './dispatch/script-forecast.js';
import { UndecidedSlots } from './dispatch/undecided-slots.js';
import { type ClientFeatureOptions, ClientFeatures } from './features.js';
import { Arrivals } from './io/arrivals.js';
import { ClientMemory } from './io/client-memory.js';
import type { MovedConnection } from './io/moved-connection.js';
import { TimeSlices } from './io/time-slices.js';
import { Session, type SessionServer } from './session.js';
import { WatchTable } from './transactions/watches.js';

export interface RespServerOptions {
  readonly clock: Clock;
  readonly group: Group;
  readonly settings: Settings;
  readonly instruments: Instruments;
  readonly commands: Catalogue;
  /** 48 random bits, for client IDs and for reads such as RANDOMKEY. */
  readonly seed: number;
  readonly shutdown: (options: { save: boolean }) => void;
  /** For the operator's log. */
  readonly warn: (message: string) => void;
  /** Omitted for the server that holds the clients while the data is loading. */
  readonly features?: ClientFeatureOptions;
  readonly onAction?: ActionListener;
  /** Called when a gate is removed, so that blocked clients are served at once. */
  readonly onGateLifted?: () => void;
  /** Called after each turn in which clients were active, even if the Raft group was not. */
  readonly onClientTurn?: () => void;
}

const SAMPLES_PER_SECOND = Math.ceil(1000 / SAMPLE_INTERVAL_MS);
/** How long a refused client has to read its error before the socket is destroyed. */
const REFUSAL_LINGER_MS = 1000;
const TOO_MANY_CLIENTS = new ErrorReply('ERR max number of clients reached');
/** The share of the descriptor budget that Redis clients may use. */
const RESP_DESCRIPTOR_SHARE = 0.95;

export class RespServer implements SessionServer {
  readonly clock: Clock;
  readonly group: Group;
  readonly settings: Settings;
  readonly access: Access;
  readonly instruments: Instruments;
  readonly readiness: Readiness;
  readonly balancers: BalancerChecks;
  readonly members: MemberWatch;
  readonly topology: Topology;
  readonly masterNames: MasterNames;
  readonly clients = new Map<number, Session>();
  readonly stats: ServerStats;
  readonly commands: Catalogue;
  readonly table: CommandTable;
  readonly slices: TimeSlices;
  readonly executor: Executor;
  readonly arrivals = new Arrivals(
    () => this.executor.beginTurn(),
    () => this.#scheduleTurn(),
  );
  readonly watches: WatchTable;
  readonly undecided: UndecidedSlots;
  readonly forecasts = new ScriptForecasts();
  returns = 0;
  readonly monitor = Monitor.of(this);
  readonly features: ClientFeatures | null;
  backups: BackupStatus | null = null;
  replication: Server['replication'] = null;
  readonly gates: Gates;
  expiresOnRead = false;
  tooFewReplicas: ErrorReply | null = null;
  redirects = false;
  writer: Session | null = null;
  readonly onAction: ActionListener;
  readonly shutdown: (options: { save: boolean }) => void;
  readonly warn: (message: string) => void;

  readonly #clientMemory = new ClientMemory(this);
  readonly #idleCollector: ReleasedMemory;
  readonly #closeListeners: ((client: Client) => void)[] = [];
  readonly #gapListeners: (() => void)[] = [];
  readonly #sampleTimer: Timer;
  readonly #lastHour: LastHour;
  readonly #options: RespServerOptions;
  #sampleCount = 0;
  #nextClientId: number;
  #limits: RequestLimits = DEFAULT_LIMITS;
  #sessionsToFlush: Session[] = [];
  #sessionsToWake: Session[] = [];
  #turnScheduled = false;
  #inGroupTurn = false;
  readonly #endTurn = (): void => {
    this.#turnScheduled = false;
    this.flushOutputs();
    this.#options.onClientTurn?.();
  };

  constructor(options: RespServerOptions) {
    this.clock = options.clock;
    this.group = options.group;
    this.settings = options.settings;
    this.access = new Access(options.group.machine.users, options.settings);
    this.instruments = options.instruments;
    this.#idleCollector = new ReleasedMemory(options.instruments.process);
    this.readiness = new Readiness(options.group, options.clock);
    this.gates = new Gates(options.clock, {
      release: (name) => this.#releaseWaiters(name),
      onChange: (name, isClosed) => {
        if (name === 'pause') this.#setExpiryPaused(isClosed);
        if (!isClosed) options.onGateLifted?.();
      },
    });
    this.readiness.onLoaded = () => this.gates.recheck('loading');
    this.balancers = new BalancerChecks(options.clock);
    this.members = new MemberWatch(options.group, options.clock);
    this.topology = new Topology(options.group, options.clock, options.settings);
    this.masterNames = new MasterNames(options.group.reports);
    this.shutdown = options.shutdown;
    this.warn = options.warn;
    this.onAction = options.onAction ?? (() => {});
    this.#options = options;
    this.stats = new ServerStats(options.clock.monotonic());
    this.slices = new TimeSlices(options.clock, () => {
      this.flushOutputs();
      this.executor.beginTurn();
    });
    this.executor = new Executor(this, this.slices, options.seed);
    this.commands = options.commands;
    this.table = new CommandTable(options.commands);
    this.watches = new WatchTable(options.group.machine);
    this.undecided = new UndecidedSlots(this);
    options.group.machine.on('denied', (...denied) => {
      const client = this.writer ?? this.executor.reader;
      if (client !== null) recordDenial(this, client, ...denied);
    });
    this.#lastHour = new LastHour(this.clock, options.group, this.stats);
    // Each run of a member counts from its own random 48-bit offset, so an ID from another member
    // or from before a restart matches no client. IDs are needed before the membership is known.
    this.#nextClientId = options.settings.values.raftEnabled ? options.seed + 1 : 1;
    options.group.reports.own = (what) => {
      if (what === INFO_REPORT) return infoReport(this);
      if (what.startsWith(CLIENTS_REPORT)) return clientsReport(this, what);
      if (what.startsWith(ACTIVITY_REPORT)) return activityReport(this, what);
      if (what.startsWith(WAITERS_REPORT)) return this.features?.blocked.awaited.report(what) ?? '';
      if (what === LEAVERS_REPORT) return leaversReport(this);
      if (what.startsWith(MASTER_NAMES_REPORT)) return this.masterNames.report(what);
      return JSON.stringify(what === 'hour' ? this.#lastHour.report() : memberReport(this));
    };
    options.group.reports.obey = (order) => obeyOrder(this, order);
    this.#sampleTimer = this.clock.every(SAMPLE_INTERVAL_MS, () => this.#sample(), 'shared');
    this.features = options.features ? new ClientFeatures(this, options.features) : null;
  }

  get subscriptions(): SubscriptionCounts {
    return this.features?.pubsub ?? { channels: 0, patterns: 0, shardChannels: 0 };
  }

  get tracking(): TrackingCounts {
    return this.features?.tracking ?? { clients: 0, keys: 0, items: 0, prefixes: 0 };
  }

  get waits(): Server['waits'] {
    return this.features?.blocked.counts ?? { keys: 0, groupKeys: 0 };
  }

  /** Starts a session. `login` is set if the client has already authenticated. */
  accept(connection: Connection, login: Login | null = null): void {
    this.stats.connectionsReceived++;
    this.slices.noteConnection();
    if (this.clients.size >= this.#clientsMax && !this.#evictAnonymous()) {
      this.#refuse(connection, TOO_MANY_CLIENTS);
      return;
    }
    const denied = this.access.refusal(connection.remote);
    if (denied !== null) {
      this.#refuse(connection, denied);
      return;
    }
    const session = new Session(this, connection, this.#nextClientId++, this.group.now());
    if (login !== null) session.auth.logIn(login.user, login.givenHash);
    this.clients.set(session.id, session);
  }

  /** Takes over the connections that `before` accepted while the data was loading. */
  takeOver(before: RespServer): void {
    for (const old of [...before.clients.values()]) {
      if (old.answersLater) {
        old.close('now');
        continue;
      }
      const rest = old.detach();
      const connection = old.connection as MovedConnection;
      const user = this.access.users.find(old.user.name);
      if (user === undefined) {
        connection.destroy();
        continue;
      }
      const { givenHash, isAuthenticated } = old.auth;
      this.#nextClientId = old.id;
      this.accept(connection, isAuthenticated && givenHash !== '' ? { user, givenHash } : null);
      const next = [...this.clients.values()].at(-1);
      if (next?.connection === connection) {
        next.inheritFrom(old);
        inheritLoadWait(next, old);
      }
      connection.deliver(rest);
    }
    this.#nextClientId = Math.max(this.#nextClientId, before.#nextClientId);
    before.close();
  }

  /**
   * Closes the oldest unauthenticated connection, so that such clients cannot lock others out.
   * Returns false if there is none.
   */
  #evictAnonymous(): boolean {
    for (const session of this.clients.values()) {
      if (session.auth.isAuthenticated) continue;
      session.close('now');
      return true;
    }
    return false;
  }

  /** Stays below the descriptor budget, so that a new client can still evict an anonymous one. */
  get #clientsMax(): number {
    const budget = this.instruments.process.clientDescriptors?.().budget ?? Infinity;
    return Math.min(
      this.settings.values.maxclients || Infinity,
      Math.ceil(RESP_DESCRIPTOR_SHARE * budget),
    );
  }

  #refuse(connection: Connection, error: ErrorReply): void {
    this.stats.connectionsRejected++;
    connection.write(encodeReply(error, 2));
    connection.end();
    const linger = this.clock.after(REFUSAL_LINGER_MS, () => connection.destroy());
    connection.onClose(() => linger.cancel());
  }

  hasRoomFor(session: Session): boolean {
    return this.#clientMemory.hasRoomFor(session);
  }

  mustRead(session: Session): boolean {
    return this.#clientMemory.mustRead(session);
  }

  get isClientMemoryScarce(): boolean {
    return this.#clientMemory.isScarce;
  }

  /** Cached until the settings change. */
  get requestLimits(): RequestLimits {
    const bulkMax = Math.min(this.settings.values.protoMaxBulkLen, LONGEST_BULK);
    const { clientQueryBufferLimit } = this.settings.values;
    const commandMax = Math.min(clientQueryBufferLimit, clientMemoryLimit(this.settings.values));
    if (this.#limits.bulkMax !== bulkMax || this.#limits.commandMax !== commandMax) {
      this.#limits = { ...DEFAULT_LIMITS, bulkMax, commandMax };
    }
    return this.#limits;
  }

  onClientClosed(run: (client: Client) => void): void {
    this.#closeListeners.push(run);
  }

  onGap(run: () => void): void {
    this.#gapListeners.push(run);
  }

  noteGap(): void {
    for (const listener of this.#gapListeners) listener();
    // Clients look for the master again when their connections end.
    if (this.group.removed) for (const session of this.clients.values()) session.lifecycle.leave();
  }

  /** This node is back in a cluster that has continued without it (lifecycle/lifecycle.ts). */
  noteReturn(absentMs: number): void {
    this.returns++;
    for (const session of this.clients.values()) session.noteReturn(absentMs);
  }

  sessionBroken(session: Session): void {
    this.features?.handover.noteReset(session);
  }

  sessionClosed(session: Session): void {
    this.clients.delete(session.id);
    this.features?.forget(session);
    this.monitor.stop(session);
    for (const listener of this.#closeListeners) listener(session);
  }

  /** Flushes and closes all connections. The caller closes the listeners. */
  close(): void {
    this.#sampleTimer.cancel();
    this.gates.stop();
    this.undecided.stop();
    this.flushOutputs();
    for (const session of [...this.clients.values()]) session.close('soon');
  }

  dispatch(session: Session): void {
    dispatch(session);
  }

  needsFlush(session: Session): void {
    this.#sessionsToFlush.push(session);
    if (!this.#inGroupTurn) this.#scheduleTurn();
  }

  wake(session: Session): void {
    this.#sessionsToWake.push(session);
    if (!this.#inGroupTurn) this.#scheduleTurn();
  }

  /** A turn of the Raft group begins. Its end writes the replies, so they need no turn here. */
  beginGroupTurn(): void {
    this.#inGroupTurn = true;
    this.arrivals.run();
  }

  endGroupTurn(): void {
    this.flushOutputs();
    this.#inGroupTurn = false;
    if (this.#sessionsToWake.length + this.#sessionsToFlush.length > 0) this.#scheduleTurn();
  }

  /** Runs deferred input and writes the replies. It also runs automatically after each turn. */
  flushOutputs(): void {
    this.arrivals.endTurn();
    if (this.#sessionsToWake.length > 0) {
      const woken = this.#sessionsToWake;
      this.#sessionsToWake = [];
      this.executor.beginTurn();
      for (const session of woken) session.wakeUp();
    }
    if (this.#sessionsToFlush.length > 0) {
      const sessions = this.#sessionsToFlush;
      this.#sessionsToFlush = [];
      for (const session of sessions) {
        this.features?.unsentPops.beforeFlush();
        session.flush();
      }
    }
    this.slices.endTurn();
    this.#clientMemory.endTurn();
  }

  #scheduleTurn(): void {
    if (this.#turnScheduled) return;
    this.#turnScheduled = true;
    this.clock.endOfTurn(this.#endTurn);
  }

  #releaseWaiters(gate: GateName): void {
    const waiting = [...this.clients.values()].filter((each) => each.backpressure.gate === gate);
    // The gate may close again, so release the clients with the oldest last write first.
    waiting.sort((a, b) => a.activity.lastWriteIndex - b.activity.lastWriteIndex);
    for (const session of waiting) session.backpressure.leaveGate(gate);
  }

  /** Pauses expiry only on a single node, because other members would serve expired keys. */
  #setExpiryPaused(stops: boolean): void {
    const { group, expiresOnRead } = this;
    const inTime = !expiresOnRead && !(stops && group.membership().members.length === 1);
    if (group.entries.activeExpiry === inTime) return;
    group.entries.activeExpiry = inTime;
    if (inTime) group.entries.expireNow();
  }

  /** Applies the time and memory limits to all clients, once a second. `now`: ms since 1970. */
  checkClients(now: number): void {
    for (const session of [...this.clients.values()]) session.check(now);
    this.#clientMemory.check();
    this.#clientMemory.checkPipelines(now);
  }

  #sample(): void {
    const now = this.executor.beginTurn();
    if (this.readiness.loading) releaseTimedOut(this, this.clients.values());
    const { bytes } = this.group.machine.keyspace;
    this.instruments.sample(this.stats, this.clock.monotonic(), bytes);
    this.gates.armTimer();
    if (this.#sampleCount++ % SAMPLES_PER_SECOND !== 0) return;
    this.#lastHour.sample();
    this.checkClients(now);
    this.#idleCollector.check(bytes, this.stats.callsOn('read') + this.group.machine.writes);
  }
}
