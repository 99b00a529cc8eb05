// Decides whether a store stays with its node. ioredis alone reacts only to a closed connection,
// and tries the configured hosts one timeout after another.
//
//   symptom                         the store moves to a ready member if
//   a new connection                the node says that it was removed
//   a slow reply                    the node says that it is not ready
//   an overdue command              the leader reports the node as unavailable
//   a reconnection that hangs       it still has no connection
//   a failed command or connection  nothing has succeeded since
//
// Silence alone proves nothing, because a script or a large value can take seconds. Whether calls
// wait meanwhile is a question about the whole shard, which ../calls/shard-states.ts answers.

import { Cluster, type Redis } from 'ioredis';
import { hasErrorCode } from '../../base/protocol/error-replies.js';
import type { InfoReply } from '../../base/protocol/info-reply.js';
import type { Timer } from '../../platform/time/clock.js';
import { settledWithin } from '../../platform/time/deadline.js';
import { TIMES } from '../calls/times.js';
import { CommandGate } from './command-gate.js';
import { identityIn, type LearnedMember, LearnedMembers, membersIn } from './learned-members.js';
import { infoOf, NodeProbes, readinessOf } from './node-probes.js';
import type { StoreClient } from './store-clients.js';
import { describeHost, type StoreHost } from './store-url.js';
import { ZonePreference, type ZonePreferenceParts } from './zone-preference.js';

export interface NodeMonitorParts extends ZonePreferenceParts {
  readonly learnsMembers: boolean;
  /** The client for reads that must not delay writes. */
  readonly reader: () => StoreClient;
  /** Replaces `from` with the connected client `to`. False if `to` was not adopted. */
  readonly replace: (from: StoreClient, to: StoreClient) => boolean;
}

type CheckCause = 'slow' | 'overdue' | 'failure' | 'members' | 'zone';

/** While calls are overdue, the pause between checks grows by a quarter of their time so far. */
const OVERDUE_BACKOFF = 0.25;

export class NodeMonitor {
  /** Resolves once the client has left the node of its latest connection, if that was removed. */
  nodeChecked: Promise<void> = Promise.resolve();
  readonly learned: LearnedMembers | undefined;
  readonly zone: ZonePreference | undefined;
  readonly #parts: NodeMonitorParts;
  readonly #probes: NodeProbes;
  readonly #gate: CommandGate;
  readonly #refreshTimer: Timer | undefined;
  /** Set while commands are in flight. */
  #overdueTimer: Timer | undefined;
  #reconnectTimer: Timer | undefined;
  /** In monotonic ms. Infinite while the check is running. */
  readonly #nextCheckAt = new Map<CheckCause, number>();
  /** When calls were first and last found overdue in the current period, in monotonic ms. */
  #overdue = { since: 0, until: Number.NEGATIVE_INFINITY };
  /** The node behind the connection, which may lead through a load balancer. See identityIn(). */
  #identity: { readonly socket: Redis['stream']; readonly value: string } | null = null;
  /** The socket on which a command has failed, unless one has succeeded since. */
  #failedSocket: Redis['stream'] | null = null;

  constructor(parts: NodeMonitorParts) {
    const { clients, clock, current, learnsMembers, zone } = parts;
    this.#parts = parts;
    this.#probes = new NodeProbes(clients, clock, current);
    this.#gate = new CommandGate(clock);
    if (learnsMembers) this.learned = new LearnedMembers(clients, this.#probes, parts.log);
    if (zone !== '') this.zone = new ZonePreference(parts, this.#probes, this.#move);
    if (this.learned || this.zone)
      this.#refreshTimer = clock.every(TIMES.refresh, () => this.#refresh(true));
  }

  /** Every command is sent through this, and followed by noteReply() or noteFailure(). */
  send<T>(command: () => Promise<T>): Promise<T> {
    this.#watchCommands();
    return this.#gate.run(command);
  }

  /** Call for each new connection. */
  noteConnected(): void {
    this.learned?.connected();
    this.#refresh(this.zone?.hasChecked === false);
    this.nodeChecked = this.#leaveIfRemoved();
  }

  /** `ms` is the command's duration. */
  noteReply(ms: number): void {
    this.#parts.clients.silenceLimit?.noteReply(ms);
    this.#failedSocket = null;
    if (ms >= TIMES.slowReply) this.#check('slow', TIMES.nodeCheck, () => this.#leaveIfNotReady());
  }

  /** Call when a command has failed after `ms`. `client` is null if there was no connection. */
  noteFailure(client: StoreClient | null, ms: number): void {
    this.#parts.clients.silenceLimit?.noteFailure(ms);
    this.zone?.fallBack();
    if (client !== this.#parts.current()) return;
    if (client instanceof Cluster || client.status === 'ready') this.failOver(client);
  }

  /**
   * Call when the connection has closed. The first reconnection usually succeeds, and a search by
   * every client of a crashed node would flood the other members with connections.
   */
  noteClosed(client: StoreClient): void {
    const { clock, current } = this.#parts;
    const check = (): void => {
      if (client === current() && client.status === 'connecting') this.failOver(client);
    };
    // The next node is slow while the other clients arrive, and its handshake shows that it is up.
    client.prependOnceListener('ready', () => {
      const at = clock.monotonic() + TIMES.nodeCheck;
      for (const cause of ['slow', 'overdue', 'members'] as const) this.#nextCheckAt.set(cause, at);
    });
    client.once('connecting', () => {
      this.#reconnectTimer?.cancel();
      // In a busy process, the timer runs before the socket reports its connection.
      this.#reconnectTimer = clock.after(TIMES.silentNode, () => clock.endOfTurn(check));
    });
  }

  /** Call when the client in use has timed out, or has failed to connect. */
  failOver(client: StoreClient): void {
    if (client.status === 'ready' && !(client instanceof Cluster))
      this.#failedSocket = client.stream;
    this.#check('failure', TIMES.search, () =>
      client instanceof Cluster ? this.#findShards(client) : this.#leaveFailed(client),
    );
  }

  close(): void {
    this.#refreshTimer?.cancel();
    this.#overdueTimer?.cancel();
    this.#reconnectTimer?.cancel();
    this.#probes.close();
  }

  /** Like `replace`, but lets the running commands finish first. */
  readonly #move = (from: StoreClient, to: StoreClient): Promise<boolean> =>
    this.#gate.whenIdle(() => this.#parts.replace(from, to));

  /** Each cause has one check at a time, which is followed by a pause. */
  #check(cause: CheckCause, pauseMs: number, run: () => Promise<unknown>): void {
    const { clock } = this.#parts;
    if (this.#probes.isClosed || clock.monotonic() < (this.#nextCheckAt.get(cause) ?? 0)) return;
    this.#nextCheckAt.set(cause, Number.POSITIVE_INFINITY);
    void run().finally(() => this.#nextCheckAt.set(cause, clock.monotonic() + pauseMs));
  }

  #refresh(includesZone: boolean): void {
    const { learned, zone } = this;
    if (zone && includesZone) this.#check('zone', 0, () => zone.check());
    if (learned) this.#check('members', 0, () => learned.refresh(this.#parts.reader()));
  }

  /** One timer serves all commands. */
  #watchCommands(): void {
    if (this.#overdueTimer !== undefined || this.#probes.isClosed) return;
    this.#overdueTimer = this.#parts.clock.after(TIMES.search, () => {
      this.#overdueTimer = undefined;
      if (this.#gate.longestWaitMs !== null) this.#watchCommands();
      if (this.#hasOverdue) this.#noteOverdue();
    });
  }

  #noteOverdue(): void {
    const { clock, current } = this.#parts;
    const now = clock.monotonic();
    const isNewPeriod = now - this.#overdue.until > TIMES.nodeCheck;
    this.#overdue = { since: isNewPeriod ? now : this.#overdue.since, until: now };
    const client = current();
    if (client.status !== 'ready') return;
    const pauseMs = Math.min(OVERDUE_BACKOFF * (now - this.#overdue.since), TIMES.nodeCheck);
    const ask = (): Promise<void> =>
      client instanceof Cluster ? this.#dropUnavailable(client) : this.#leaveUnavailable(client);
    this.#check('overdue', pauseMs, () => settledWithin(clock, ask(), TIMES.survey));
  }

  get #hasOverdue(): boolean {
    return (this.#gate.longestWaitMs ?? 0) >= TIMES.silentNode;
  }

  get #hasOthers(): boolean {
    return this.#parts.clients.hosts.mayHaveOthers || (this.learned?.others.length ?? 0) > 0;
  }

  /** A removed node still accepts connections, and may stay in a URL for a long time. */
  async #leaveIfRemoved(): Promise<void> {
    const { clients, current } = this.#parts;
    const client = current();
    if (client instanceof Cluster || !(this.learned || this.#hasOthers)) return;
    const socket = client.stream;
    const info = await infoOf(client, 'raft');
    if (info.raft_node_uuid) this.#identity = { socket, value: identityIn(info) };
    if (info.raft_standing !== 'removed' || client !== current()) return;
    await this.#offerReadyMember(clients.hostOf(client), (next) => this.#move(client, next));
  }

  /** A node with a slow disk causes neither an error nor a disconnect, but reports it if asked. */
  async #leaveIfNotReady(): Promise<void> {
    const { clients, current, log } = this.#parts;
    const client = current();
    if (client.status !== 'ready') return;
    // A leader with a slow disk hands over, but does not redirect its clients.
    if (client instanceof Cluster) return client.refreshSlotsCache();
    if (!this.#hasOthers) return;
    const host = clients.hostOf(client);
    const reason = await this.#probes.ask(host, readinessOf).catch(() => '');
    if (!hasErrorCode(reason, 'CLUSTERDOWN')) return;
    await clients.hosts.refresh();
    if (await this.#offerReadyMember(host, (next) => this.#move(client, next))) {
      log.warn('Left a slow store node', { node: describeHost(host), reason });
    }
  }

  async #leaveUnavailable(client: Redis): Promise<void> {
    const { clients, log, replace } = this.#parts;
    const own = this.#identity;
    if (own?.socket !== client.stream || !this.#hasOthers) return;
    const host = clients.hostOf(client);
    const hasLeft = await this.#offerReadyMember(
      host,
      (next) => this.#hasOverdue && client.stream === own.socket && replace(client, next),
      async (member) => unavailableIn(await infoOf(member, 'raft')).includes(own.value),
    );
    if (hasLeft) log.warn('Left an unavailable store node', { node: describeHost(host) });
  }

  /** A cluster client resends the commands of a closed connection, after it reloads the slots. */
  async #dropUnavailable(client: Cluster): Promise<void> {
    const { clients } = this.#parts;
    const isWaiting = (node: Redis): boolean => node.commandQueue.length > 0;
    const waiting = client.nodes().filter(isWaiting);
    const askMember = async (member: Redis): Promise<void> => {
      const info = await infoOf(member, 'raft');
      const gone = membersIn(info).filter(({ identity }) => unavailableIn(info).includes(identity));
      for (const node of waiting.filter(isWaiting)) {
        const host = describeHost(clients.hostOf(node));
        if (gone.some((each) => describeHost(each) === host)) node.stream.destroy();
      }
    };
    const others = client.nodes().filter((node) => !isWaiting(node));
    await Promise.any(others.map(askMember)).catch(() => {});
  }

  async #leaveFailed(client: Redis): Promise<void> {
    if (!this.#hasOthers) return;
    const { clients, replace } = this.#parts;
    const failed = client.status === 'ready' ? clients.hostOf(client) : null;
    await this.#offerReadyMember(failed, (next) => {
      const isStillFailing = client.status !== 'ready' || client.stream === this.#failedSocket;
      return isStillFailing && replace(client, next);
    });
  }

  /** A cluster client finds the members itself, once it has reached any of them. */
  async #findShards(client: Cluster): Promise<void> {
    if (client.status === 'ready') client.refreshSlotsCache();
    else if (this.learned?.others.length) await this.#offerReadyMember(null, () => false);
  }

  /** Passes a connection to the first ready, suitable member to `adopt`. True if it was adopted. */
  async #offerReadyMember(
    except: StoreHost | null,
    adopt: (next: Redis) => boolean | Promise<boolean>,
    isSuitable: (member: Redis) => Promise<boolean> = async () => true,
  ): Promise<boolean> {
    const { clients, clock } = this.#parts;
    const isOther = ({ host, port }: StoreHost): boolean =>
      host !== except?.host || port !== except.port;
    let isFound = false;
    const offer = async (node: Redis): Promise<boolean> => {
      const fits = (await readinessOf(node)) === 'OK' && (await isSuitable(node));
      if (!fits || isFound) throw new Error('not the first suitable member');
      isFound = true;
      clients.confirmedMember = clients.hostOf(node);
      return adopt(node);
    };
    const hosts = clients.hosts.all.filter(isOther);
    const configured = Promise.any(hosts.map((host) => this.#probes.ask(host, offer)));
    // The configured hosts get a head start over the learned members.
    await settledWithin(clock, configured, TIMES.slowReply);
    const learned = isFound ? [] : (this.learned?.others.filter(isOther) ?? []);
    const attempts = learned.map((member) => this.#askIfConfirmed(member, offer));
    return Promise.any([configured, ...attempts]).catch(() => false);
  }

  /** Behind a tunnel or a load balancer, an advertised address may belong to any other server. */
  async #askIfConfirmed<T>(member: LearnedMember, ask: (node: Redis) => Promise<T>): Promise<T> {
    if (!(await this.#probes.isReadyWithoutLogin(member))) throw new Error('not a ready node');
    return this.#probes.ask(member, async (node) => {
      if (identityIn(await infoOf(node, 'raft')) === member.identity) return ask(node);
      throw new Error('not the expected member');
    });
  }
}

/** The identities of the members that cannot serve. Only a leader lists them. */
function unavailableIn(info: InfoReply): string[] {
  const uuids = info.raft_unavailable_members?.split(',') ?? [];
  return uuids.filter((uuid) => uuid !== '').map((uuid) => identityIn(info, uuid));
}
