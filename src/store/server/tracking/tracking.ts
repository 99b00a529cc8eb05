// Invalidation for client-side caching. Changes come from the log, so writes on any node are
// covered. An invalidation is sent after the reply with the old value, and before any reply that
// reflects the change.

import { keysOf } from '../../commands/key-specifications.js';
import type { Command } from '../../commands/spec.js';
import type { EventName, KeyspaceListener } from '../../keyspace/events.js';
import type { ReadObserver } from '../../machine/machine.js';
import { PushReply } from '../../resp/reply.js';
import { SharedPush } from '../../resp/shared-push.js';
import type { Client, TrackingState } from '../client.js';
import { perServer } from '../per-server.js';
import type { Server, TrackingCounts } from '../server.js';
import { TrackedKeys } from './tracked-keys.js';
import { TrackedPrefixes } from './tracked-prefixes.js';

/** Memory budget per key of tracking-table-max-keys, since entries vary in size. */
const KEY_BYTES = 256;
/** Over the limit, evict this many keys per turn, or 1/8 of the excess if that is more. */
const EVICTIONS_PER_TURN_MIN = 1000;
/** The channel on which RESP2 clients receive invalidations. */
const INVALIDATE_CHANNEL = '__redis__:invalidate';

export type TrackingOptions = Pick<TrackingState, 'mode' | 'prefixes' | 'noLoop' | 'redirect'>;

class Tracker implements TrackingState {
  readonly mode: TrackingState['mode'];
  readonly prefixes: ReadonlySet<string>;
  readonly noLoop: boolean;
  readonly redirect: number;
  redirectBroken = false;
  caching = false;
  /** Identifies the client in the tracking table. */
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

  markNextCommand(): void {
    this.caching = true;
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

export class Tracking implements KeyspaceListener, TrackingCounts {
  readonly #server: Server;
  readonly #trackers = new Map<Client, Tracker>();
  #keys = new TrackedKeys();
  readonly #prefixes = new TrackedPrefixes();
  /**
   * Clients by number. Numbers are reused without purging the table, so a new client may get
   * harmless extra invalidations.
   */
  readonly #clientsByNumber: (Client | undefined)[] = [];
  #isTrimming = false;

  static readonly of = perServer((server) => new Tracking(server));

  private constructor(server: Server) {
    this.#server = server;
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

  /** Enables tracking or updates its options. New prefixes add to the existing ones. */
  start(client: Client, options: TrackingOptions): void {
    const old = this.#trackers.get(client);
    const number = old?.number ?? this.#assignNumber(client);
    if (this.#trackers.size === 0) this.#server.group.machine.keyspace.addListener(this);
    for (const prefix of options.prefixes) this.#prefixes.add(prefix, client);
    const prefixes = new Set([...(old?.prefixes ?? []), ...options.prefixes]);
    const mark = ` ${number} `;
    const observer: ReadObserver =
      options.mode === 'bcast'
        ? () => this.#broadcastBefore(client)
        : (command, args) => this.#trackReadKeys(mark, command, args);
    const tracker = new Tracker({ ...options, prefixes }, number, observer);
    tracker.caching = old?.caching ?? false;
    this.#trackers.set(client, tracker);
    client.attachTracker(tracker);
  }

  stop(client: Client): void {
    const tracker = this.#trackers.get(client);
    if (tracker === undefined) return;
    this.#trackers.delete(client);
    client.attachTracker(null);
    this.#clientsByNumber[tracker.number] = undefined;
    for (const prefix of tracker.prefixes) this.#prefixes.remove(prefix, client);
    if (this.#trackers.size > 0) return;
    this.#server.group.machine.keyspace.removeListener(this);
    this.#keys = new TrackedKeys();
  }

  #assignNumber(client: Client): number {
    const free = this.#clientsByNumber.indexOf(undefined);
    const number = free < 0 ? this.#clientsByNumber.length : free;
    this.#clientsByNumber[number] = client;
    return number;
  }

  #trackReadKeys(mark: string, command: Command, args: readonly string[]): void {
    // A script's reads are tracked through the commands that it calls.
    if (command.group === 'scripting') return;
    const keys = keysOf(command.keys, args).map(({ at }) => args[at]!);
    // A transaction reports its changes at its commit, and a read must keep its place among them.
    this.#server.group.machine.keyspace.savepoint.deferLocally(() => {
      for (const key of keys) this.#keys.add(key, mark);
      this.#trimLater();
    });
  }

  #trimLater(): void {
    if (this.#isTrimming || !this.#isOverLimit) return;
    this.#isTrimming = true;
    // Trim after the reply is sent, or the invalidation would arrive before the value.
    this.#server.clock.soon(() => this.#trim());
  }

  get #isOverLimit(): boolean {
    const { trackingTableMaxKeys: max } = this.#server.settings.values;
    return max > 0 && (this.#keys.size > max || this.#keys.bytes > max * KEY_BYTES);
  }

  #trim(): void {
    const excess = this.#keys.size - this.#server.settings.values.trackingTableMaxKeys;
    for (
      let left = Math.max(EVICTIONS_PER_TURN_MIN, excess / 8);
      left > 0 && this.#isOverLimit;
      left--
    ) {
      const { key, clients } = this.#keys.takeAny();
      this.#invalidate(this.#clientsOf(clients), [key]);
    }
    this.#isTrimming = this.#isOverLimit;
    if (this.#isTrimming) this.#server.clock.endOfTurn(() => this.#trim());
  }

  keyChanged(_db: number, key: string, event: EventName): void {
    if (event === 'flushdb') return;
    const { clock, writer } = this.#server;
    if (this.#prefixes.keyChanged(key, writer)) clock.soon(() => this.#broadcast());
    const numbers = this.#keys.take(key);
    if (numbers.length === 0) return;
    const clients = this.#clientsOf(numbers);
    const own = writer?.tracking?.noLoop ? clients.indexOf(writer) : -1;
    if (own >= 0) {
      // A NOLOOP writer may cache its own value, so keep tracking the key for it.
      this.#keys.add(key, ` ${this.#trackers.get(writer!)!.number} `);
      clients.splice(own, 1);
    }
    this.#invalidate(clients, [key]);
  }

  databaseChanged(_db: number, event: EventName | null): void {
    if (event !== 'flushdb') this.flushing();
  }

  /** Invalidates all keys with one message, as Redis does. */
  flushing(): void {
    this.#keys = new TrackedKeys();
    this.#invalidate([...this.#trackers.keys()], null);
  }

  /** Sends pending invalidations before a read that could reflect other clients' changes. */
  #broadcastBefore(reader: Client): void {
    if (this.#prefixes.changedByOthers(reader)) this.#broadcast();
  }

  /** Sends this turn's invalidations to BCAST clients in one batch. */
  #broadcast(): void {
    this.#prefixes.flush((clients, keys) => this.#invalidate(clients, keys));
  }

  /** Skips clients that have disconnected or switched to BCAST. */
  #clientsOf(numbers: readonly number[]): Client[] {
    return numbers.flatMap((number) => {
      const client = this.#clientsByNumber[number];
      return client === undefined || client.tracking?.mode === 'bcast' ? [] : [client];
    });
  }

  /** `keys` null: every key may have changed. */
  #invalidate(clients: readonly Client[], keys: readonly string[] | null): void {
    const push = new SharedPush(new PushReply(['invalidate', keys]));
    const message = new SharedPush(new PushReply(['message', INVALIDATE_CHANNEL, keys]));
    for (const client of clients) {
      const redirect = client.tracking?.redirect;
      // An earlier push in this loop may have disconnected the client.
      if (redirect === undefined) continue;
      const receiver = redirect === 0 ? client : this.#server.clients.get(redirect);
      if (receiver === undefined) this.#notifyBrokenRedirect(client, redirect);
      else if (receiver.replyMode.protocol === 3) receiver.pushShared(push);
      else if (redirect !== 0 && receiver.subscribed) receiver.pushShared(message);
    }
  }

  #notifyBrokenRedirect(client: Client, redirect: number): void {
    this.#trackers.get(client)!.redirectBroken = true;
    if (client.replyMode.protocol === 3)
      client.push(new PushReply(['tracking-redir-broken', redirect]));
  }
}
