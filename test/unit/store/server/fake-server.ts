// Fakes for tests of server commands: a clock, a client, and a server that runs commands.

import type { ProcessInfo } from '../../../../src/platform/process.js';
import type { Clock, Timer } from '../../../../src/platform/time/clock.js';
import { Users } from '../../../../src/store/machine/acl/users.js';
import { ErrorReply, type Reply } from '../../../../src/store/resp/reply.js';
import type { Client, Unblock } from '../../../../src/store/server/client.js';
import {
  Activity,
  ClientAuth,
  ClientMetadata,
  ClientSubscriptions,
  ReadMode,
  ReplyMode,
} from '../../../../src/store/server/client-state.js';
import { isServerCommand, type ServerResult } from '../../../../src/store/server/command.js';
import { allCommands } from '../../../../src/store/server/commands/registry.js';
import { Gates } from '../../../../src/store/server/gates.js';
import { BalancerChecks } from '../../../../src/store/server/health/balancer-checks.js';
import { Readiness } from '../../../../src/store/server/health/readiness.js';
import { Instruments } from '../../../../src/store/server/monitoring/instruments.js';
import { ServerStats } from '../../../../src/store/server/monitoring/stats.js';
import { PubSub } from '../../../../src/store/server/pubsub/pubsub.js';
import type { Server } from '../../../../src/store/server/server.js';
import { Access } from '../../../../src/store/server/settings/access.js';
import { MasterNames } from '../../../../src/store/server/topology/master-names.js';
import { MemberWatch } from '../../../../src/store/server/topology/member-watch.js';
import { Topology } from '../../../../src/store/server/topology/topology.js';
import { Tracking } from '../../../../src/store/server/tracking/tracking.js';
import { settingsOf } from '../../../harness/settings.js';
import { FakeGroup, NOW } from './fake-group.js';

interface FakeTimer extends Timer {
  at: number;
  readonly period: number;
  readonly run: () => void;
}

/** Time passes only by `advance`. */
export class FakeClock implements Clock {
  #now = NOW;
  readonly timers = new Set<FakeTimer>();

  now(): number {
    return this.#now;
  }

  monotonic(): number {
    return this.#now - NOW + 1;
  }

  after(ms: number, run: () => void): Timer {
    return this.#add(ms, 0, run);
  }

  every(ms: number, run: () => void): Timer {
    return this.#add(ms, ms, run);
  }

  soon(run: () => void): void {
    queueMicrotask(run);
  }

  endOfTurn(run: () => void): void {
    this.#add(0, 0, run);
  }

  advance(ms: number): void {
    const end = this.#now + ms;
    for (;;) {
      const due = [...this.timers]
        .filter((timer) => timer.at <= end)
        .sort((a, b) => a.at - b.at)[0];
      if (due === undefined) break;
      this.#now = Math.max(this.#now, due.at);
      if (due.period === 0) this.timers.delete(due);
      else due.at += due.period;
      due.run();
    }
    this.#now = end;
  }

  #add(ms: number, period: number, run: () => void): Timer {
    const cancel = (): void => {
      this.timers.delete(timer);
    };
    const timer: FakeTimer = { at: this.#now + ms, period, run, cancel };
    this.timers.add(timer);
    return timer;
  }
}

const ACCESS = new Access(new Users(allCommands), settingsOf());

export class FakeClient implements Client {
  readonly multi: Client['multi'] = this;
  readonly hasEnded = false;
  readonly binding = '';
  readonly encrypt = (): void => {};
  readonly id: number;
  readonly remote: string;
  readonly local = '127.0.0.1:6379';
  readonly connectedAt = NOW - 5000;
  readonly auth: ClientAuth;
  readonly metadata = new ClientMetadata();
  readonly readMode = new ReadMode('linearizable');
  readonly replyMode = new ReplyMode();
  readonly activity = new Activity(NOW - 1000, 0);
  readonly subscriptions = new ClientSubscriptions();
  sentBytes = 0;
  db = 0;
  monitoring = false;
  isReplica = false;
  closesAfterReply = false;
  readonly isHeld = false;
  inMulti = false;
  inExec = false;
  queuedCommands = 0;
  queuedBytes = 0;
  watchedKeys = 0;
  tracking = null;
  blocked = false;
  inputBytes = 0;
  outputBytes = 0;
  #unblock: Unblock | null = null;
  /** Replies given through `resolve`, and how it was closed. */
  readonly resolved: Reply[] = [];
  closed: 'soon' | 'now' | null = null;

  constructor(id: number, remote = `127.0.0.1:${40_000 + id}`, access = ACCESS) {
    this.id = id;
    this.remote = remote;
    this.auth = new ClientAuth(access, { authenticated: true });
    this.auth.logIn(access.users.default, '');
    this.activity.noteQueued('client|list');
  }

  get user(): Client['user'] {
    return this.auth.user;
  }

  get memory(): number {
    return this.inputBytes + this.outputBytes;
  }

  get subscribed(): boolean {
    return this.subscriptions.total > 0;
  }

  resolve(reply: Reply): void {
    this.resolved.push(reply);
    this.#unblock = null;
  }

  allowUnblock(end: Unblock): void {
    this.#unblock = end;
  }

  unblock(how: 'timeout' | 'error'): boolean {
    const end = this.#unblock;
    end?.(how);
    return end !== null;
  }

  select(db: number): void {
    this.db = db;
  }

  closeAfterReply(): void {
    this.closesAfterReply = true;
  }

  becomeReplica(): void {
    this.isReplica = true;
  }

  runInExec = <T>(run: () => T): T => run();
  attachTracker(): void {}
  chargeMemory(): void {}
  push(): void {}
  leaveAfterNextReply(): void {}
  holdReads = () => (): void => {};
  withholdOutput = () => (): void => {};
  pushShared(): void {}
  sendBytes(): void {}

  disconnect(): void {
    this.close('now');
  }

  discard(): void {
    this.inMulti = false;
  }

  unwatch(): void {
    this.watchedKeys = 0;
  }

  close(when: 'soon' | 'now'): void {
    this.closed = when;
  }
}

const PROCESS_FACTS: ProcessInfo = {
  pid: 4242,
  executable: '/usr/bin/helios-atlasd',
  hostname: 'host',
  os: 'Linux 6.1.0 x86_64',
  archBits: 64,
  runtime: 'node 20.20.2',
  totalMemory: 8 * 2 ** 30,
  memory: () => ({
    rss: 100 * 2 ** 20,
    used: 50 * 2 ** 20,
    heapUsed: 40 * 2 ** 20,
    heapTotal: 60 * 2 ** 20,
    external: 10 * 2 ** 20,
  }),
  cpu: () => ({ user: 1.5, system: 0.25 }),
  uptime: () => 100,
  collectGarbage: () => false,
};

export class FakeServer implements Server {
  readonly clock = new FakeClock();
  readonly group = new FakeGroup(false);
  readonly settings = settingsOf();
  readonly access = new Access(this.group.machine.users, this.settings);
  readonly instruments = new Instruments(this.settings, PROCESS_FACTS, {
    version: '0.1.0',
    runId: 'a'.repeat(40),
    replicationId: 'b'.repeat(40),
    configFile: '',
  });
  readonly readiness = new Readiness(this.group, this.clock);
  readonly balancers = new BalancerChecks(this.clock);
  readonly members = new MemberWatch(this.group, this.clock);
  readonly masterNames = new MasterNames(this.group.reports);
  readonly topology = new Topology(this.group, this.clock, this.settings);
  readonly subscriptions = { channels: 3, patterns: 1, shardChannels: 0 };
  replication: Server['replication'] = null;
  readonly clients = new Map<number, FakeClient>();
  readonly commands = allCommands;
  readonly stats = Object.assign(new ServerStats(this.clock.monotonic() - 90_000_000), {
    connectionsReceived: 7,
    connectionsRejected: 1,
    commandsProcessed: 1000,
    bytesIn: 2048,
    bytesOut: 4096,
  });
  readonly tracking: Tracking = Tracking.of(this);
  backups = null;
  waits = { keys: 0, groupKeys: 0 };
  readonly gates = new Gates(this.clock, { release: () => {}, onChange: () => {} });
  expiresOnRead = false;
  tooFewReplicas = null;
  redirects = false;
  writer: Client | null = null;
  readonly shutdowns: { save: boolean }[] = [];

  constructor() {
    this.group.now = () => this.clock.now();
    this.stats.errors.set('ERR', 2);
    PubSub.of(this);
  }

  onClientClosed(): void {}
  onGap(): void {}
  onAction(): void {}

  flushOutputs(): void {}

  shutdown(options: { save: boolean }): void {
    this.shutdowns.push(options);
  }

  connect(remote?: string): FakeClient {
    const client = new FakeClient(this.clients.size + 1, remote, this.access);
    this.clients.set(client.id, client);
    return client;
  }

  /** Runs a server command as dispatch would; thrown errors become replies. */
  run(client: Client, ...args: string[]): ServerResult {
    const command = this.commands.find(args) ?? this.commands.get(args[0]!);
    if (command === undefined || !isServerCommand(command)) throw new Error(`cannot run ${args}`);
    try {
      return command.serve(client, args, this);
    } catch (error) {
      if (error instanceof ErrorReply) return error;
      throw error;
    }
  }
}

/** The text of an error reply; fails the test on anything else. */
export function errorOf(result: ServerResult): string {
  if (result instanceof ErrorReply) return result.text;
  throw new Error(`expected an error, got ${String(result)}`);
}
