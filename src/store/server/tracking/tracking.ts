// Client-side caching: clients are told which of the keys in their caches have changed. The changes
// come out of the log, so it does not matter at which node they were made. A client is told after
// the reply that had the old value, and before any reply that shows the state after the change.

import { keysOf } from '../../commands/key-specifications.js';
import type { Command } from '../../commands/spec.js';
import type { EventName, KeyspaceListener } from '../../keyspace/events.js';
import type { ReadObserver } from '../../machine/machine.js';
import { PushReply } from '../../resp/reply.js';
import { SharedPush } from '../../resp/shared-push.js';
import type { Client, TrackingState } from '../client.js';
import type { Server, TrackingCounts } from '../server.js';
import { TrackedKeys } from './tracked-keys.js';
import { TrackedPrefixes } from './tracked-prefixes.js';

/** Bytes for each key that tracking-table-max-keys permits: keys may be long, and clients many. */
const KEY_BYTES = 256;
/** So many keys are forgotten in a turn when there are too many, or an eighth of the excess. */
const FORGOTTEN_MIN = 1000;
/** Where RESP2 clients get the messages. */
const CHANNEL = '__redis__:invalidate';

export type TrackingOptions = Pick<TrackingState, 'mode' | 'prefixes' | 'noLoop' | 'redirect'>;

class Tracker implements TrackingState {
  readonly mode: TrackingState['mode'];
  readonly prefixes: ReadonlySet<string>;
  readonly noLoop: boolean;
  readonly redirect: number;
  redirectBroken = false;
  caching = false;
  /** Stands for the client in the table of keys. */
  readonly number: number;
  readonly #observer: ReadObserver;

  constructor(options: TrackingOptions, number: number, observer: ReadObserver) {
    this.mode = options.mode;
    this.prefixes = options.prefixes;
    this.noLoop = options.noLoop;
    this.redirect = options.redirect;
    this.number = number;
    this.#observer = observer;
  }

  observerFor(command: string): ReadObserver | null {
    const { caching, mode } = this;
    // CLIENT CACHING is for the next command, or for the whole transaction if that is MULTI.
    if (command !== 'multi' && !command.startsWith('client|')) this.caching = false;
    const isObserved =
      mode === 'all' || mode === 'bcast' || mode === (caching ? 'optin' : 'optout');
    return isObserved ? this.#observer : null;
  }
}

const byServer = new WeakMap<Server, Tracking>();

export class Tracking implements KeyspaceListener, TrackingCounts {
  readonly #server: Server;
  readonly #trackers = new Map<Client, Tracker>();
  #keys = new TrackedKeys();
  readonly #prefixes = new TrackedPrefixes();
  /**
   * By their numbers. That of a client that has gone is used again: the next one may be told of
   * keys that it has not read, and nobody has to search the table.
   */
  readonly #clients: (Client | undefined)[] = [];
  #isTrimming = false;

  static of(server: Server): Tracking {
    return byServer.get(server)!;
  }

  constructor(server: Server) {
    byServer.set(server, this);
    this.#server = server;
    server.tracking = this;
    server.onClientClosed((client) => this.stop(client));
    server.settings.onChange(() => this.#trimLater());
    server.onGap(() => {
      for (const client of [...this.#trackers.keys()]) client.close('soon');
    });
  }

  get clients(): number {
    return this.#trackers.size;
  }

  get keys(): number {
    return this.#keys.size;
  }

  get items(): number {
    return this.#keys.items;
  }

  get prefixes(): number {
    return this.#prefixes.size;
  }

  // Who is told.

  /** Starts, or goes on with other options: prefixes are added to those there are. */
  start(client: Client, options: TrackingOptions): void {
    const old = this.#trackers.get(client);
    const number = old?.number ?? this.#takeNumber(client);
    if (this.#trackers.size === 0) this.#server.group.machine.keyspace.addListener(this);
    for (const prefix of options.prefixes) this.#prefixes.add(prefix, client);
    const prefixes = new Set([...(old?.prefixes ?? []), ...options.prefixes]);
    const mark = ` ${number} `;
    const observer: ReadObserver =
      options.mode === 'bcast'
        ? () => this.#broadcastBefore(client)
        : (command, args) => this.#remember(mark, command, args);
    const tracker = new Tracker({ ...options, prefixes }, number, observer);
    tracker.caching = old?.caching ?? false;
    this.#trackers.set(client, tracker);
    client.tracking = tracker;
  }

  stop(client: Client): void {
    const tracker = this.#trackers.get(client);
    if (tracker === undefined) return;
    this.#trackers.delete(client);
    client.tracking = null;
    this.#clients[tracker.number] = undefined;
    for (const prefix of tracker.prefixes) this.#prefixes.remove(prefix, client);
    if (this.#trackers.size > 0) return;
    this.#server.group.machine.keyspace.removeListener(this);
    this.#keys = new TrackedKeys();
  }

  #takeNumber(client: Client): number {
    const free = this.#clients.indexOf(undefined);
    const number = free < 0 ? this.#clients.length : free;
    this.#clients[number] = client;
    return number;
  }

  // What they have read.

  #remember(mark: string, command: Command, args: readonly string[]): void {
    // What a script reads is remembered for each of its commands.
    if (command.group === 'scripting') return;
    for (const { at } of keysOf(command.keys, args)) this.#keys.add(args[at]!, mark);
    this.#trimLater();
  }

  #trimLater(): void {
    if (this.#isTrimming || !this.#hasTooMany) return;
    this.#isTrimming = true;
    // Not before the client has the reply: it would keep what it reads now.
    this.#server.clock.soon(() => this.#trim());
  }

  get #hasTooMany(): boolean {
    const { trackingTableMaxKeys: max } = this.#server.settings.values;
    return max > 0 && (this.#keys.size > max || this.#keys.bytes > max * KEY_BYTES);
  }

  #trim(): void {
    const excess = this.#keys.size - this.#server.settings.values.trackingTableMaxKeys;
    for (let left = Math.max(FORGOTTEN_MIN, excess / 8); left > 0 && this.#hasTooMany; left--) {
      const { key, clients } = this.#keys.takeAny();
      this.#tell(this.#clientsOf(clients), [key]);
    }
    this.#isTrimming = this.#hasTooMany;
    if (this.#isTrimming) this.#server.clock.endOfTurn(() => this.#trim());
  }

  // What has changed.

  keyChanged(_db: number, key: string, event: EventName): void {
    if (event === 'flushdb') return;
    const { clock, writer } = this.#server;
    if (this.#prefixes.keyChanged(key, writer)) clock.soon(() => this.#broadcast());
    const numbers = this.#keys.take(key);
    if (numbers.length === 0) return;
    const clients = this.#clientsOf(numbers);
    const own = writer?.tracking?.noLoop ? clients.indexOf(writer) : -1;
    if (own >= 0) {
      // It may have its own value in its cache, so it is told when the next one comes.
      this.#keys.add(key, ` ${this.#trackers.get(writer!)!.number} `);
      clients.splice(own, 1);
    }
    this.#tell(clients, [key]);
  }

  databaseChanged(_db: number, event: EventName | null): void {
    if (event !== 'flushdb') this.flushing();
  }

  /** One message stands for all keys, as in Redis. */
  flushing(): void {
    this.#keys = new TrackedKeys();
    this.#tell([...this.#trackers.keys()], null);
  }

  /** What a client reads now may show what others have changed in this turn. */
  #broadcastBefore(reader: Client): void {
    if (this.#prefixes.changedByOthers(reader)) this.#broadcast();
  }

  /** Tells the clients with prefixes, once for all changes of this turn. */
  #broadcast(): void {
    this.#prefixes.flush((clients, keys) => this.#tell(clients, keys));
  }

  /** Without those that have changed to prefixes since they read the key. */
  #clientsOf(numbers: readonly number[]): Client[] {
    return numbers.flatMap((number) => {
      const client = this.#clients[number];
      return client === undefined || client.tracking?.mode === 'bcast' ? [] : [client];
    });
  }

  /** `keys` null: every key may have changed. */
  #tell(clients: readonly Client[], keys: readonly string[] | null): void {
    const push = new SharedPush(new PushReply(['invalidate', keys]));
    const message = new SharedPush(new PushReply(['message', CHANNEL, keys]));
    for (const client of clients) {
      const redirect = client.tracking?.redirect;
      // It has been closed while others were told.
      if (redirect === undefined) continue;
      const receiver = redirect === 0 ? client : this.#server.clients.get(redirect);
      if (receiver === undefined) tellOfBrokenRedirect(client, redirect);
      else if (receiver.protocol === 3) receiver.pushShared(push);
      else if (redirect !== 0 && receiver.subscribed) receiver.pushShared(message);
    }
  }
}

function tellOfBrokenRedirect(client: Client, redirect: number): void {
  client.tracking!.redirectBroken = true;
  if (client.protocol === 3) client.push(new PushReply(['tracking-redir-broken', redirect]));
}
