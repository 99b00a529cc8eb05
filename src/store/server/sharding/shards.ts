// Coordinates this shard with the others. The leader of each shard gossips its member addresses and
// slots, runs slot migrations (resharding), and deletes the keys that they leave behind. None of
// this runs in an unsharded cluster.

import { hasErrorCode } from '../../../base/protocol/error-replies.js';
import { formatSlots } from '../../../base/protocol/key-slot.js';
import { type Endpoint, formatEndpoint } from '../../../config/endpoint.js';
import type { Logger } from '../../../observe/logger.js';
import type { Entropy } from '../../../platform/crypto/entropy.js';
import type { Timer } from '../../../platform/time/clock.js';
import { pause } from '../../../platform/time/deadline.js';
import { NODE } from '../../machine/acl/users.js';
import type { MemberLocation, ShardLocation } from '../../machine/sharding/slot-map.js';
import { type IncomingMigration, REMOVED } from '../../machine/sharding/slot-state.js';
import { SLOTS_COMMAND, type Slots } from '../../machine/sharding/slots.js';
import type { PskTls } from '../../platform/connections/psk-tls.js';
import type { SealingKey } from '../../platform/sealed-box.js';
import { ErrorReply, type Reply } from '../../resp/reply.js';
import { InternalWrite } from '../internal-write.js';
import type { Server } from '../server.js';
import { newAddresses, ownLocation, recordedHost, resolveLoopback } from './addresses.js';
import { settleArrival } from './arrival-outcome.js';
import { CommonSync } from './common-sync.js';
import { ConditionRecorder } from './condition.js';
import { ShardFailureDetector } from './failure-detector.js';
import { type Gossip, ownedRanges, requireFloor, type ShardsHost } from './host.js';
import { InboundLinks } from './inbound-links.js';
import { Keyring } from './keyring.js';
import { type Connector, RefusedError, ShardLink, sanitizeErrorMessage } from './link.js';
import { type LinkTrust, tlsEncryption } from './link-encryption.js';
import { deleteOldKeys } from './old-keys.js';
import { Rebalancer } from './rebalance/rebalancer.js';
import { acceptRemoval } from './removal.js';
import { SecretRotation } from './secret-rotation.js';
import { SlotMigration } from './slot-migration.js';
import { diskRoomForMigration, roomForMigration } from './target-memory.js';
import { ShardTasks } from './tasks.js';

export interface ShardsParts {
  readonly server: Server;
  /** Connects to the client ports of other shards. */
  readonly net: Connector;
  /** True if links use the TLS ports. */
  readonly tls: boolean;
  /** Encrypts the links otherwise. */
  readonly pskTls: PskTls;
  readonly entropy: Entropy;
  /** Loads or creates the key that opens this node's copy of the shard secret. */
  readonly loadKey: () => Promise<SealingKey>;
  readonly logger: Logger;
}

const TICK_MS = 50;
/** The gossip interval for each shard. */
const GOSSIP_MS = 1000;
/** The most pub/sub messages in flight to other shards. Further messages are dropped. */
const RELAYS_IN_FLIGHT_MAX = 10_000;

const byServer = new WeakMap<Server, Shards>();

export class Shards implements ShardsHost {
  readonly logger: Logger;
  readonly server: Server;
  readonly pskTls: PskTls;
  readonly slots: Slots;
  readonly keyring: Keyring;
  readonly inbound: InboundLinks;
  readonly rebalancer: Rebalancer;
  readonly tasks: ShardTasks;
  readonly commonSync: CommonSync;
  /** Gossip messages since the start. */
  readonly messages = { sent: 0, received: 0 };
  problem = '';
  cancelled: ShardsHost['cancelled'] = null;
  readonly #rotation: SecretRotation;
  readonly #conditionRecorder = new ConditionRecorder(this);
  readonly #parts: ShardsParts;
  /** By shard id. */
  readonly #links = new Map<string, Promise<ShardLink>>();
  readonly #gossipedAt = new Map<string, number>();
  readonly #failureDetector = new ShardFailureDetector();
  readonly #runningTasks = new Set<string>();
  /** The shards whose `recordAdded` has not been applied yet. */
  readonly #shardsBeingAdded = new Set<string>();
  readonly #latestGossip = new Map<string, Gossip>();
  /** ShardSecrets.oldestId when the links were opened. */
  #oldestSecretId = '';
  /** When the keyring is checked next, in monotonic ms. */
  #keyringDueAt = 0;
  /** The number of pub/sub messages in flight to other shards. */
  #relaysInFlight = 0;
  #timer: Timer | null = null;
  #stopped = false;

  /** Null if the server has no network, as in command tests. */
  static of(server: Server): Shards | null {
    return byServer.get(server) ?? null;
  }

  constructor(parts: ShardsParts) {
    this.#parts = parts;
    this.logger = parts.logger;
    this.server = parts.server;
    this.pskTls = parts.pskTls;
    this.slots = parts.server.group.machine.slots;
    this.keyring = new Keyring(this, parts.entropy, parts.loadKey);
    this.inbound = new InboundLinks(this.server, this.keyring);
    this.tasks = new ShardTasks(this.server.clock, this.logger);
    this.commonSync = new CommonSync(this, this.tasks, this.#latestGossip);
    this.#rotation = new SecretRotation(this, this.keyring, this.tasks);
    this.rebalancer = new Rebalancer(this, this.tasks);
    byServer.set(parts.server, this);
    this.#relayMessages();
    this.slots.onChange(() => this.#onStateChange());
    this.#onStateChange();
  }

  stop(): void {
    this.#stopped = true;
    this.#onStateChange();
  }

  #onStateChange(): void {
    // Gossip the change at the next tick.
    this.#gossipedAt.clear();
    this.#failureDetector.retain((shard) => this.slots.map?.shards.has(shard) === true);
    if (!this.#stopped) this.#onSecretsChange();
    const runs = this.slots.isJoined && !this.#stopped;
    if (runs && this.#timer === null) {
      this.#timer = this.server.clock.every(TICK_MS, () => this.#tick());
    } else if (!runs && this.#timer !== null) {
      this.#timer.cancel();
      this.#timer = null;
      for (const link of this.#links.values()) void link.then((open) => open.close()).catch(ignore);
      this.#links.clear();
      this.#latestGossip.clear();
      if (this.slots.isRemoved) this.server.clock.endOfTurn(() => this.#announceRemoval());
    }
  }

  /** Subscribers are disconnected, because no message reaches this shard any more. */
  #announceRemoval(): void {
    if (!this.slots.isRemoved || this.#stopped) return;
    this.logger.warn('This shard was removed from its cluster and only redirects clients');
    for (const client of [...this.server.clients.values()]) {
      if (client.subscribed) client.close('now');
    }
  }

  #onSecretsChange(): void {
    const { oldestId, valid } = this.slots.secrets;
    this.#keyringDueAt = 0;
    if (valid.length > 0) this.keyring.unlock().catch(ignore);
    this.inbound.closeRetired();
    if (oldestId === this.#oldestSecretId) return;
    this.#oldestSecretId = oldestId;
    // The other side is about to close links that were authenticated with a retired secret.
    for (const link of this.#links.values()) void link.then((open) => open.drain()).catch(ignore);
    this.#links.clear();
  }

  get leads(): boolean {
    return this.#timer !== null && this.server.group.leads;
  }

  #tick(): void {
    const now = this.server.clock.monotonic();
    if (now >= this.#keyringDueAt) this.#maintainKeyring(now);
    if (this.leads && this.server.group.refusal() === null) this.#runLeaderTasks(now);
    else this.#failureDetector.retain(() => false);
    this.tasks.dropObsolete();
  }

  #maintainKeyring(now: number): void {
    this.tasks.attempt('keyring', this.slots.self, async () => {
      this.#keyringDueAt = now + GOSSIP_MS;
      try {
        await this.keyring.maintain();
      } catch (error) {
        this.#keyringDueAt = 0;
        throw error;
      }
    });
  }

  #runLeaderTasks(now: number): void {
    const { slots } = this;
    for (const id of slots.map!.shards.keys()) {
      this.#recordHealth(id, now);
      if (now - (this.#gossipedAt.get(id) ?? Number.NEGATIVE_INFINITY) < GOSSIP_MS) continue;
      this.#startOnce(`news for ${id}`, async () => {
        this.#gossipedAt.set(id, now);
        await this.#gossip(id, now);
      });
    }
    this.commonSync.tick(now);
    this.#rotation.tick(this.#latestGossip);
    this.#startOnce('condition', () => this.#conditionRecorder.update(now));
    this.rebalancer.tick();
    this.sendDecisions();
    if (slots.arriving !== null) this.#askForDecision(slots.arriving);
    if (slots.leaving !== null) this.#startOnce('migration', () => new SlotMigration(this).run());
    if (slots.old.size > 0) this.#startOnce('old keys', () => deleteOldKeys(this));
  }

  async #gossip(shard: string, now: number): Promise<void> {
    try {
      await this.exchangeGossip(shard);
      this.#failureDetector.succeeded(shard);
    } catch (error) {
      // A shard whose disk is full, or that is overloaded, still serves its slots.
      if (error instanceof RefusedError && hasErrorCode(error, 'MISCONF', 'BUSY')) {
        this.#failureDetector.succeeded(shard);
      } else {
        this.#failureDetector.failed(shard, now);
        // The member may be partitioned from the rest of its shard.
        this.#retireLink(shard);
      }
      throw error;
    }
  }

  /** The verdict goes through the log, so that all members tell their clients the same. */
  #recordHealth(shard: string, now: number): void {
    const isReachable = this.#failureDetector.isReachable(shard, now);
    const wasReachable = !this.slots.map!.shards.get(shard)!.isUnreachable;
    if (isReachable === null || isReachable === wasReachable) return;
    this.#startOnce(`health of ${shard}`, async () => {
      await this.write('reachable', shard, isReachable ? 'yes' : 'no');
      if (isReachable) this.logger.info('Another shard is reachable again', { shard });
      else this.logger.warn('Another shard is unreachable', { shard });
    });
  }

  sendSharedState(shard: string): Promise<void> {
    return this.commonSync.sendAll(shard);
  }

  /** The leader relays published messages to the other shards, at most once. */
  #relayMessages(): void {
    this.server.group.machine.on('publish', (channel, message, toShard) => {
      if (this.leads && !toShard && !this.slots.relays) this.#relay(channel, message);
      return 0;
    });
  }

  #relay(channel: string, message: string): void {
    for (const shard of this.slots.map!.shards.keys()) {
      if (this.#relaysInFlight >= RELAYS_IN_FLIGHT_MAX) return;
      this.#relaysInFlight += 1;
      const ended = (): void => void (this.#relaysInFlight -= 1);
      this.tell(shard, 'publish', channel, message).then(ended, ended);
    }
  }

  sendDecisions(): void {
    const { given, self } = this.slots;
    for (const { number, group: shard, epoch, slots } of given) {
      this.#startOnce(`decision ${number}`, async () => {
        try {
          await this.tell(shard, 'take', String(number), self, String(epoch), formatSlots(slots));
        } catch (error) {
          this.#conditionRecorder.undelivered = { number, reason: sanitizeErrorMessage(error) };
          throw error;
        }
        await this.write('told', String(number));
      });
    }
  }

  /** Polls the source in case its decision was lost. Any of its members can answer. */
  #askForDecision({ number, group: shard }: IncomingMigration): void {
    this.#startOnce(`fate of ${shard} ${number}`, async () => {
      await pause(this.server.clock, GOSSIP_MS);
      const { arriving } = this.slots;
      if (arriving?.number === number) await settleArrival(this, arriving);
    });
  }

  /** Starts `work` unless a task of this name is still running. */
  #startOnce(name: string, work: () => Promise<void>): void {
    if (this.#runningTasks.has(name)) return;
    this.#runningTasks.add(name);
    work()
      .catch((error: unknown) => {
        this.logger.debug('Background task for another shard failed', {
          name,
          error: sanitizeErrorMessage(error),
        });
      })
      .finally(() => this.#runningTasks.delete(name));
  }

  get place(): ShardLocation {
    return ownLocation(this.server);
  }

  /** Builds this shard's gossip. `asked` is the incoming gossip, if this is a reply. */
  news(asked?: Gossip): Gossip {
    // A removed shard has no join id, so its gossip would match no tombstone.
    if (this.slots.isRemoved) throw new RefusedError(REMOVED.text);
    this.messages.sent += 1;
    const { map, common, arriving, decisions, condition } = this.slots;
    const { place, server } = this;
    const { versions, functionsDigest } = common;
    const wasRemoved = asked !== undefined && this.slots.hasTombstone(asked.place);
    const awaited = asked?.awaits;
    return {
      place,
      isSure: server.group.leads,
      former: this.slots.former,
      room: roomForMigration(server),
      diskRoom: diskRoomForMigration(server),
      map: map?.dump() ?? [],
      others: [...(map?.shards.values() ?? [])],
      sections: { versions, functionsDigest },
      secretGeneration: this.slots.secrets.generation,
      now: server.group.now(),
      laggingReplicas: condition.laggingReplicas,
      awaits: arriving?.complete ? [arriving.group, arriving.number] : undefined,
      decision: decisions.find(([id, number]) => id === awaited?.[0] && number === awaited[1]),
      removedJoin: wasRemoved ? (asked.place.joinId ?? '') : undefined,
    };
  }

  write(change: string, ...args: readonly string[]): Promise<Reply> {
    return this.writeToLog([SLOTS_COMMAND, change, ...args]);
  }

  writeToLog(command: readonly string[]): Promise<Reply> {
    return new Promise((resolve, reject) => {
      const onEnd = (reply: Reply): void => {
        if (reply instanceof ErrorReply) reject(new RefusedError(reply.text));
        else resolve(reply);
      };
      const [name, change = '', ...args] = command;
      const refused = name === SLOTS_COMMAND ? this.slots.refusalToPropose(change, args) : null;
      if (refused !== null) onEnd(refused);
      else this.server.group.write(new InternalWrite(command, 0, NODE, onEnd));
    });
  }

  async ask(shard: string, ...words: readonly string[]): Promise<string> {
    const link = await this.#linkTo(shard);
    return link.ask('GROUPS', ...words);
  }

  tell(shard: string, change: string, ...args: readonly string[]): Promise<string> {
    return this.ask(shard, 'TELL', change, ...args);
  }

  async exchangeGossip(shard: string): Promise<Gossip> {
    return this.exchangeOn(await this.#linkTo(shard));
  }

  async meet(at: Endpoint): Promise<void> {
    const shard = await this.#meetShardAt(at, () => true);
    if (shard !== this.place.id) return;
    throw new Error(`${formatEndpoint(at)}: that node belongs to this shard`);
  }

  /** Records a new shard. Its first gossip must not replace the address that the operator gave. */
  async recordAdded(location: ShardLocation): Promise<void> {
    this.#shardsBeingAdded.add(location.id);
    try {
      await this.write('group', JSON.stringify(location), 'revive');
    } finally {
      this.#shardsBeingAdded.delete(location.id);
    }
  }

  /** Records the new address of a shard of this cluster, and returns the shard's id. */
  relocate(at: Endpoint): Promise<string> {
    return this.#meetShardAt(at, (id) => id === this.place.id || this.slots.map!.shards.has(id));
  }

  async #meetShardAt(at: Endpoint, accepts: (shard: string) => boolean): Promise<string> {
    const link = this.connect(at);
    try {
      const shard = await this.prove(link, null);
      if (!accepts(shard)) throw new Error('the peer is not a shard of this cluster');
      if (shard !== this.place.id) await this.exchangeOn(link, true);
      return shard;
    } catch (error) {
      throw new Error(`${formatEndpoint(at)}: ${sanitizeErrorMessage(error).replace(/^ERR /, '')}`);
    } finally {
      link.close();
    }
  }

  async exchangeOn(link: ShardLink, isIntroduction = false): Promise<Gossip> {
    const news = JSON.parse(
      await link.ask('GROUPS', 'NEWS', JSON.stringify(this.news())),
    ) as Gossip;
    await this.learn(news, link.host, isIntroduction);
    await acceptRemoval(this, news);
    return news;
  }

  /**
   * Writes to the log whatever is new in another shard's gossip. `host`: the other end of the
   * connection. An introduction replaces the recorded address, even if a follower answers.
   */
  async learn(news: Gossip, host: string, isIntroduction = false): Promise<void> {
    this.messages.received += 1;
    const { place, isSure } = news;
    if (place.id === this.place.id) throw new Error('that node belongs to this shard');
    if (!news.sections?.versions) {
      requireFloor(place);
      throw new Error('malformed gossip message');
    }
    const owned = ownedRanges(news);
    const map = this.slots.map!;
    const isNew = owned.some(([from, to, , epoch]) => {
      for (let slot = from; slot <= to; slot++) {
        if (map.epochOf(slot) < epoch) return true;
      }
      return false;
    });
    // A removed shard returns only if it has received slots that nobody here knew about.
    if (this.#wasRemoved(place) && !isNew) return;
    const known = isIntroduction ? undefined : map.shards.get(place.id);
    const location = JSON.stringify({
      ...resolveLoopback(place, recordedHost(known) ?? host),
      isUnreachable: map.shards.get(place.id)?.isUnreachable,
    });
    const differs = known === undefined || (isSure && JSON.stringify(known) !== location);
    if (differs && !this.#shardsBeingAdded.has(place.id)) {
      await this.write('group', location, isNew ? 'revive' : '');
    }
    for (const reported of [place, ...news.others]) this.#tryReportedAddresses(reported, host);
    if (isNew) await this.write('learn', JSON.stringify(owned));
    this.#latestGossip.set(place.id, news);
  }

  /** A shard that joined before join ids were recorded has none. */
  #wasRemoved(place: ShardLocation): boolean {
    if (place.joinId !== undefined) return this.slots.hasTombstone(place);
    return this.slots.tombstones.some(([shard]) => shard === place.id);
  }

  /** Tries the addresses that gossip reports for an unreachable shard. */
  #tryReportedAddresses(reported: ShardLocation, from: string): void {
    const known = this.slots.map?.shards.get(reported.id);
    if (!known?.isUnreachable || reported.isUnreachable) return;
    const candidates = newAddresses(known, resolveLoopback(reported, from));
    if (candidates.length === 0) return;
    this.#startOnce(`address of ${known.id}`, async () => {
      // A shard that has returned at its recorded address keeps it.
      if (await this.exchangeGossip(known.id).catch(ignore)) return;
      await Promise.any(candidates.map((member) => this.relocate(this.endpointOf(member))));
    });
  }

  #linkTo(shard: string): Promise<ShardLink> {
    const known = this.#links.get(shard);
    if (known !== undefined) return known;
    const link = this.openLink(shard);
    this.#links.set(shard, link);
    const forget = (): void => {
      if (this.#links.get(shard) === link) this.#links.delete(shard);
    };
    link.then((open) => open.onEnd(forget), forget);
    return link;
  }

  /** Connects to the first member of the shard that answers. */
  async openLink(shard: string): Promise<ShardLink> {
    if (this.slots.isRemoved) throw new RefusedError(REMOVED.text);
    const { map } = this.slots;
    let failure = new Error('no member of the shard is known');
    for (const member of map?.shards.get(shard)?.members ?? []) {
      const link = this.connect(this.endpointOf(member));
      try {
        await this.prove(link, shard);
        return link;
      } catch (error) {
        link.close();
        failure = new Error(`${member.host}:${member.port}: ${sanitizeErrorMessage(error)}`, {
          cause: error,
        });
      }
    }
    throw failure;
  }

  /** Authenticates both ends of a link. `shard`: the expected id, or null for any. */
  async prove(link: ShardLink, shard: string | null): Promise<string> {
    if (this.slots.secrets.valid.length > 0) await this.keyring.unlock();
    return link.prove(this.place.id, shard, this.keyring.forLinks, this.randomText());
  }

  endpointOf({ host, port, tlsPort }: MemberLocation): Endpoint {
    return { host, port: this.#parts.tls ? tlsPort : port };
  }

  /** Connects to a shard of this cluster. */
  connect(to: Endpoint, answerMs?: number): ShardLink {
    return this.#connect(to, { founding: this.slots.secret }, answerMs);
  }

  /** Connects to a node that need not have a shard secret. It must know the login, if any. */
  connectWithLogin(to: Endpoint, login: readonly string[], answerMs?: number): ShardLink {
    return this.#connect(to, { login }, answerMs);
  }

  #connect(to: Endpoint, trust: LinkTrust, answerMs?: number): ShardLink {
    const { net, tls } = this.#parts;
    if (tls) return this.connectToServer(to, answerMs);
    return new ShardLink(net, this.server.clock, to, answerMs, tlsEncryption(this.pskTls, trust));
  }

  #retireLink(shard: string): void {
    void this.#links.get(shard)?.then((link) => link.drain(), ignore);
    this.#links.delete(shard);
  }

  /** The server may be Redis, which cannot encrypt a link itself. */
  connectToServer(to: { host: string; port: number }, answerMs?: number): ShardLink {
    return new ShardLink(this.#parts.net, this.server.clock, to, answerMs);
  }

  randomText(): string {
    return this.#parts.entropy.bytes(32).toString('hex');
  }
}

function ignore(): void {}
