// Pub/Sub. Messages travel through the log, and each member delivers them to its own subscribers as
// it applies them. All subscribers therefore see the same order, even across failovers. A member
// that may have missed messages disconnects its subscribers.

import { GlobIndex } from '../../base/glob-index.js';
import type { SubscriberView } from '../../commands/spec.js';
import type { RemoteSubscribers } from '../../replica/group.js';
import { PushReply, type Reply } from '../../resp/reply.js';
import { SharedPush } from '../../resp/shared-push.js';
import type { Client } from '../client.js';
import type { SubscriptionCounts } from '../client-state.js';
import { LongWork } from '../long-work.js';
import { perServer } from '../per-server.js';
import type { Server } from '../server.js';
import { followMigrations } from './migrated-channels.js';
import { SubscriberSync } from './subscriber-sync.js';
import { Subscriptions } from './subscriptions.js';

export type SubscriptionKind = keyof SubscriptionCounts;

const REPLY_TYPES = {
  channels: { subscribe: 'subscribe', unsubscribe: 'unsubscribe' },
  patterns: { subscribe: 'psubscribe', unsubscribe: 'punsubscribe' },
  shardChannels: { subscribe: 'ssubscribe', unsubscribe: 'sunsubscribe' },
} as const;

export class PubSub implements SubscriptionCounts, SubscriberView {
  readonly #byKind = {
    channels: new Subscriptions(new Map<string, Set<Client>>()),
    patterns: new Subscriptions(new GlobIndex<Set<Client>>()),
    shardChannels: new Subscriptions(new Map<string, Set<Client>>()),
  } as const;
  /** The patterns of all members. PUBSUB NUMPAT counts them without visiting each. */
  readonly #allPatterns: Set<string>;
  readonly #remote: RemoteSubscribers;
  readonly #sync: SubscriberSync;
  readonly #longWork: LongWork;

  static readonly of = perServer((server) => new PubSub(server));

  private constructor(server: Server) {
    const { machine, services } = server.group;
    const { subscribers } = services;
    this.#remote = subscribers;
    this.#allPatterns = new Set(subscribers.names('patterns'));
    subscribers.own = (kind) => this.#byKind[kind].byName.entries();
    this.#sync = new SubscriberSync(server, this);
    subscribers.onChange = (kind, name) => this.#noteChange(kind, name);
    machine.setLiveSubscribers(this);
    this.#longWork = LongWork.of(server);
    server.onGap(() => this.#closeAll(server));
    followMigrations(server, this);
    machine.on('publish', (channel, message, toShard) => {
      if (toShard) return this.#publishToShard(channel, message);
      return this.publish(channel, message) + this.#countRemoteReceivers(channel);
    });
  }

  get channels(): number {
    return this.#byKind.channels.byName.size;
  }

  get patterns(): number {
    return this.#byKind.patterns.byName.size;
  }

  get shardChannels(): number {
    return this.#byKind.shardChannels.byName.size;
  }

  /** Yields one reply per name. */
  *subscribe(client: Client, kind: SubscriptionKind, names: readonly string[]): Generator<Reply> {
    const subscriptions = this.#byKind[kind];
    for (const name of names) {
      if (subscriptions.add(client, name)) this.#updateCounts(client, kind, name);
      yield new PushReply([REPLY_TYPES[kind].subscribe, name, countForReply(client, kind)]);
    }
  }

  /** Yields one reply per name, and at least one. Null `names` unsubscribes from all. */
  *unsubscribe(
    client: Client,
    kind: SubscriptionKind,
    names: readonly string[] | null,
  ): Generator<Reply> {
    const { unsubscribe } = REPLY_TYPES[kind];
    let isAny = false;
    for (const name of names ?? this.#byKind[kind].eachOf(client)) {
      isAny = true;
      this.#remove(client, kind, name);
      yield new PushReply([unsubscribe, name, countForReply(client, kind)]);
    }
    if (!isAny) yield new PushReply([unsubscribe, null, countForReply(client, kind)]);
  }

  /** Whether `test` holds for all names to which a client subscribes. */
  every(client: Client, test: (name: string, isPattern: boolean) => boolean): boolean {
    return (Object.keys(this.#byKind) as SubscriptionKind[]).every((kind) =>
      [...this.#byKind[kind].eachOf(client)].every((name) => test(name, kind === 'patterns')),
    );
  }

  /** Removes all subscriptions without replies, yielding after each one. */
  *leave(client: Client): Generator<void, void> {
    for (const kind of Object.keys(this.#byKind) as SubscriptionKind[]) {
      for (const name of this.#byKind[kind].eachOf(client)) {
        this.#remove(client, kind, name);
        yield;
      }
    }
  }

  /** Call when a connection has closed. */
  forget(client: Client): void {
    if (client.subscribed) this.#longWork.do(this.leave(client), () => {});
  }

  /** Call before a script, or a transaction with one, is given to the group. */
  beforeScript(): void {
    this.#sync.writeCounts();
  }

  #remove(client: Client, kind: SubscriptionKind, name: string): void {
    if (this.#byKind[kind].remove(client, name)) this.#updateCounts(client, kind, name);
  }

  #updateCounts(client: Client, kind: SubscriptionKind, name: string): void {
    const subscriptions = this.#byKind[kind];
    client.subscriptions.update(kind, subscriptions.countOf(client));
    this.#remote.changed(kind, name, subscriptions.byName.get(name)?.size ?? 0);
    this.#noteChange(kind, name);
  }

  /** Call after the count of any member has changed. */
  #noteChange(kind: SubscriptionKind, name: string): void {
    this.#sync.noteChange(kind, name);
    if (kind !== 'patterns') return;
    if (this.countOf(kind, name) > 0) this.#allPatterns.add(name);
    else this.#allPatterns.delete(name);
  }

  #closeAll(server: Server): void {
    for (const client of [...server.clients.values()]) if (client.subscribed) client.close('soon');
  }

  /** Sends `sunsubscribe` for the shard channels that `test` selects, yielding after each one. */
  *dropShardChannels(test: (channel: string) => boolean): Generator<void, void> {
    for (const [channel, clients] of this.#byKind.shardChannels.byName) {
      for (const client of clients) {
        if (!test(channel)) break;
        for (const push of this.unsubscribe(client, 'shardChannels', [channel])) client.push(push);
        yield;
      }
      yield;
    }
  }

  /** Sends each subscriber on this node its own version of a message, or none for null. */
  publishEach(channel: string, messageFor: (client: Client) => string | null): void {
    const { channels, patterns } = this.#byKind;
    const sendEach = (clients: Iterable<Client>, ...head: readonly string[]): void => {
      for (const client of clients) {
        const message = messageFor(client);
        if (message !== null) client.push(new PushReply([...head, message]));
      }
    };
    sendEach(channels.byName.get(channel) ?? [], 'message', channel);
    patterns.byName.forEachMatch(channel, (clients, pattern) => {
      sendEach(clients, 'pmessage', pattern, channel);
    });
  }

  /** Sends a message to the subscribers on this node; returns how many times it was sent. */
  publish(channel: string, message: string): number {
    const { channels, patterns } = this.#byKind;
    let receivers = pushToAll(channels.byName.get(channel), 'message', channel, message);
    if (patterns.byName.size === 0) return receivers;
    patterns.byName.forEachMatch(channel, (clients, pattern) => {
      receivers += pushToAll(clients, 'pmessage', pattern, channel, message);
    });
    return receivers;
  }

  #publishToShard(channel: string, message: string): number {
    const { byName } = this.#byKind.shardChannels;
    const receivers = pushToAll(byName.get(channel), 'smessage', channel, message);
    return receivers + this.#remote.countOf('shardChannels', channel);
  }

  #countRemoteReceivers(channel: string): number {
    return this.#remote.countOf('channels', channel) + this.#remote.countMatching(channel);
  }

  /** The subscribers on this node. */
  subscribersOf(kind: SubscriptionKind, name: string): ReadonlySet<Client> {
    return this.#byKind[kind].byName.get(name) ?? new Set();
  }

  // Totals across all members, for PUBSUB.

  namesOf(kind: SubscriptionKind): ReadonlySet<string> {
    if (kind === 'patterns') return this.#allPatterns;
    const names = new Set(this.#remote.names(kind));
    for (const [name] of this.#byKind[kind].byName.entries()) names.add(name);
    return names;
  }

  countOf(kind: SubscriptionKind, name: string): number {
    const here = this.#byKind[kind].byName.get(name)?.size ?? 0;
    return here + this.#remote.countOf(kind, name);
  }
}

function pushToAll(clients: ReadonlySet<Client> | undefined, ...items: readonly string[]): number {
  if (clients === undefined) return 0;
  const push = new SharedPush(new PushReply(items));
  // Count first, because a push can disconnect a client and remove it from the set.
  const { size } = clients;
  for (const client of clients) client.pushShared(push);
  return size;
}

/** Channels and patterns are counted together. */
function countForReply({ subscriptions }: Client, kind: SubscriptionKind): number {
  const { channels, patterns, shardChannels } = subscriptions;
  return kind === 'shardChannels' ? shardChannels : channels + patterns;
}
