// Moves a client to a ready Helios member when its own node is slow, silent or gone. ioredis alone
// reacts only to a closed connection, and tries the configured hosts one timeout after another.
//
// Silence alone proves nothing, because a script or a large value can take seconds. A client
// therefore leaves a silent node before its timeout only if the leader reports it as unavailable.

import { Cluster, type Redis } from 'ioredis';
import { hasErrorCode } from '../../base/error-replies.js';
import { reasonOf } from '../../base/errors.js';
import { type InfoReply, parseInfo } from '../../base/info-reply.js';
import type { Logger } from '../../observe/logger.js';
import type { Clock } from '../../platform/clock.js';
import { settledWithin } from '../../platform/deadline.js';
import { TIMES } from '../calls/times.js';
import { readLine } from './challenge.js';
import { identityIn, type LearnedMember, LearnedMembers, membersIn } from './learned-members.js';
import { type StoreClient, type StoreClients, waitForReady } from './store-clients.js';
import { describeHost, type StoreHost } from './store-url.js';

export interface MemberFailoverParts {
  readonly clients: StoreClients;
  readonly learnsMembers: boolean;
  readonly clock: Clock;
  readonly log: Logger;
  /** The client in use. */
  readonly current: () => StoreClient;
  readonly hasOverdue: () => boolean;
  /** The client for reads that must not delay writes. */
  readonly reader: () => StoreClient;
  /** Replaces `from` with the connected client `to`. False if `to` was not adopted. */
  readonly replace: (from: StoreClient, to: StoreClient) => boolean;
  /** Like `replace`, but lets the running commands finish first. */
  readonly move: (from: StoreClient, to: StoreClient) => Promise<boolean>;
}

/** While calls are overdue, the pause between checks grows by a quarter of their time so far. */
const OVERDUE_BACKOFF = 0.25;

export class MemberFailover {
  /** Resolves once the client has left the node of its latest connection, if that was removed. */
  nodeChecked: Promise<void> = Promise.resolve();
  readonly #parts: MemberFailoverParts;
  readonly #learned: LearnedMembers | null;
  /** The probe connections that are open, each with the function that closes it. */
  readonly #probes = new Map<object, () => void>();
  /** For each cause of a check, in monotonic ms. Infinite while the check is running. */
  readonly #nextCheckAt = { slow: 0, overdue: 0, failure: 0 };
  /** When calls were first and last found overdue in the current period, in monotonic ms. */
  #overdue = { since: 0, until: Number.NEGATIVE_INFINITY };
  /** The node behind the connection, which may lead through a load balancer. See identityIn(). */
  #identity: { readonly socket: Redis['stream']; readonly value: string } | null = null;
  /** The socket on which a command has failed, unless one has succeeded since. */
  #failedSocket: Redis['stream'] | null = null;
  #isClosed = false;

  constructor(parts: MemberFailoverParts) {
    const { clients, clock, log, reader, learnsMembers } = parts;
    const isReady = (host: StoreHost): Promise<boolean> => this.#isReadyNode(host);
    this.#parts = parts;
    this.#learned = learnsMembers
      ? new LearnedMembers({ clients, clock, log, reader, isReady })
      : null;
  }

  get staleHosts(): readonly string[] {
    return this.#learned?.staleHosts ?? [];
  }

  /** Call for each new connection. */
  noteConnected(): void {
    this.#learned?.connected();
    this.nodeChecked = this.#checkNode();
  }

  /** A removed node still accepts connections, and may stay in a URL for a long time. */
  async #checkNode(): Promise<void> {
    const { clients, current, move } = this.#parts;
    const client = current();
    const mayMove = this.#learned !== null || this.#hasOthers;
    if (client instanceof Cluster || !mayMove) return;
    const socket = client.stream;
    const info = await raftInfoOf(client);
    if (info.raft_node_uuid) this.#identity = { socket, value: identityIn(info) };
    if (info.raft_standing !== 'removed' || client !== current()) return;
    await this.#offerReadyMember(clients.hostOf(client), (next) => move(client, next));
  }

  /** Call after each reply with the command's duration. */
  noteReply(ms: number): void {
    this.#failedSocket = null;
    if (ms >= TIMES.slowReply) this.#check('slow', TIMES.nodeCheck, () => this.#leaveIfNotReady());
  }

  /** Call when a command or a connection attempt has failed. */
  noteFailure(): void {
    const client = this.#parts.current();
    if (client.status === 'ready' && !(client instanceof Cluster))
      this.#failedSocket = client.stream;
    this.#check('failure', TIMES.search, () =>
      client instanceof Cluster ? this.#findShards(client) : this.#leaveFailed(client),
    );
  }

  /** Call at intervals while a command is overdue. */
  noteOverdue(): void {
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

  /** Each cause has one check at a time, which is followed by a pause. */
  #check(
    cause: 'slow' | 'overdue' | 'failure',
    pauseMs: number,
    run: () => Promise<unknown>,
  ): void {
    const { clock } = this.#parts;
    if (this.#isClosed || clock.monotonic() < this.#nextCheckAt[cause]) return;
    this.#nextCheckAt[cause] = Number.POSITIVE_INFINITY;
    void run().finally(() => (this.#nextCheckAt[cause] = clock.monotonic() + pauseMs));
  }

  close(): void {
    this.#isClosed = true;
    this.#learned?.close();
    for (const close of this.#probes.values()) close();
  }

  get #hasOthers(): boolean {
    return this.#parts.clients.hosts.mayHaveOthers || (this.#learned?.others.length ?? 0) > 0;
  }

  /** A node with a slow disk causes neither an error nor a disconnect, but reports it if asked. */
  async #leaveIfNotReady(): Promise<void> {
    const { clients, current, log, move } = this.#parts;
    const client = current();
    if (client.status !== 'ready' || this.#isClosed) return;
    // A leader with a slow disk hands over, but does not redirect its clients.
    if (client instanceof Cluster) return client.refreshSlotsCache();
    if (!this.#hasOthers) return;
    const host = clients.hostOf(client);
    // On a new connection, no slow command is ahead.
    const own = this.#openProbe(host);
    const reason = await this.#readinessOf(own);
    this.#closeProbe(own);
    if (!hasErrorCode(reason, 'CLUSTERDOWN')) return;
    await clients.hosts.refresh();
    if (await this.#offerReadyMember(host, (next) => move(client, next))) {
      log.warn('Left a slow store node', { node: describeHost(host), reason });
    }
  }

  async #leaveUnavailable(client: Redis): Promise<void> {
    const { clients, log, replace, hasOverdue } = this.#parts;
    const own = this.#identity;
    if (own?.socket !== client.stream || !this.#hasOthers) return;
    const host = clients.hostOf(client);
    const hasLeft = await this.#offerReadyMember(
      host,
      (next) => hasOverdue() && client.stream === own.socket && replace(client, next),
      async (member) => unavailableIn(await raftInfoOf(member)).includes(own.value),
    );
    if (hasLeft) log.warn('Left an unavailable store node', { node: describeHost(host) });
  }

  /** A cluster client resends the commands of a closed connection, after it reloads the slots. */
  async #dropUnavailable(client: Cluster): Promise<void> {
    const { clients } = this.#parts;
    const isWaiting = (node: Redis): boolean => node.commandQueue.length > 0;
    const waiting = client.nodes().filter(isWaiting);
    const askMember = async (member: Redis): Promise<void> => {
      const info = await raftInfoOf(member);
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
    else if (this.#learned?.others.length) await this.#offerReadyMember(null, () => false);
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
    const ifSuitable = async (probe: Redis): Promise<Redis> => {
      if (await isSuitable(probe)) return probe;
      this.#closeProbe(probe);
      throw new Error('not a suitable member');
    };
    const hosts = clients.hosts.all.filter(isOther);
    const attempts = hosts.map((host) => this.#connectIfReady(host).then(ifSuitable));
    const firstReady = (): Promise<Redis | null> => Promise.any(attempts).catch(() => null);
    // The configured hosts get a head start over the learned members.
    const configured = firstReady();
    if (!(await settledWithin(clock, configured, TIMES.slowReply)) || (await configured) === null) {
      const learned = this.#learned?.others.filter(isOther) ?? [];
      attempts.push(...learned.map((member) => this.#connectIfConfirmed(member).then(ifSuitable)));
    }
    const next = await firstReady();
    if (next !== null) clients.confirmedMember = clients.hostOf(next);
    const isAdopted = next !== null && (await adopt(next));
    if (isAdopted) this.#probes.delete(next);
    for (const attempt of attempts)
      attempt.then(
        (probe) => this.#closeProbe(probe),
        () => {},
      );
    return isAdopted;
  }

  async #connectIfReady(host: StoreHost): Promise<Redis> {
    if (this.#isClosed) throw new Error('the store is closed');
    const probe = this.#openProbe(host);
    const reply = await this.#readinessOf(probe);
    if (reply === 'OK') return probe;
    this.#closeProbe(probe);
    throw new Error(reply);
  }

  /** Behind a tunnel or a load balancer, an advertised address may belong to any other server. */
  async #connectIfConfirmed(member: LearnedMember): Promise<Redis> {
    if (!(await this.#isReadyNode(member))) throw new Error('not a ready Helios node');
    const probe = await this.#connectIfReady(member);
    if (identityIn(await raftInfoOf(probe)) === member.identity) return probe;
    this.#closeProbe(probe);
    throw new Error('not the expected member');
  }

  /** Asks without logging in, so that an unrelated server never receives the password. */
  async #isReadyNode(host: StoreHost): Promise<boolean> {
    if (this.#isClosed) return false;
    const { clients } = this.#parts;
    try {
      const socket = clients.dial(host);
      this.#probes.set(socket, () => socket.destroy());
      socket.setTimeout(clients.connectTimeoutMs, () => socket.destroy());
      socket.write('RAFT.READY\r\n');
      return (await readLine(socket).finally(() => this.#closeProbe(socket))) === '+OK';
    } catch {
      return false;
    }
  }

  #openProbe(host: StoreHost): Redis {
    const probe = this.#parts.clients.single(host).on('error', () => {});
    this.#probes.set(probe, () => probe.disconnect());
    return probe;
  }

  #closeProbe(probe: object): void {
    this.#probes.get(probe)?.();
    this.#probes.delete(probe);
  }

  /** The reply to RAFT.READY, or the error. */
  async #readinessOf(probe: Redis): Promise<string> {
    if (!(await waitForReady(probe, this.#parts.clock, TIMES.connect))) return '';
    return probe.call('raft.ready').then(String, reasonOf);
  }
}

/** Empty if the node does not say, as for a user who may not run INFO. */
async function raftInfoOf(node: Redis): Promise<InfoReply> {
  return parseInfo(await node.info('raft').catch(() => ''));
}

/** The identities of the members that cannot serve. Only a leader lists them. */
function unavailableIn(info: InfoReply): string[] {
  const uuids = info.raft_unavailable_members?.split(',') ?? [];
  return uuids.filter((uuid) => uuid !== '').map((uuid) => identityIn(info, uuid));
}
