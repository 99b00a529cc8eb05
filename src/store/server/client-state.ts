// The state that every connection has, with one class for each concern. A connection exposes each
// object as `Readonly`, so anybody may read its fields, and only its own methods change them.
//
// State that few connections need stays with its feature, in a map by client.

import type { User } from '../machine/acl/users.js';
import { type Access, hashOf } from './settings/access.js';

/** The user of a connection. */
export class ClientAuth {
  user: User;
  /** SHA-256 of the password that the client gave; empty for none. */
  givenHash = '';
  readonly #access: Access;
  /** The decoder holds the flag, because it limits the requests of unauthenticated clients. */
  readonly #decoder: { authenticated: boolean };

  constructor(access: Access, decoder: { authenticated: boolean }) {
    this.#access = access;
    this.#decoder = decoder;
    this.user = access.users.default;
    decoder.authenticated = access.isOpen;
  }

  /** True if the client has logged in or needed no password. */
  get isAuthenticated(): boolean {
    return this.#decoder.authenticated;
  }

  /** True if the client may run commands. It gains access once the password is removed. */
  admit(): boolean {
    return (this.#decoder.authenticated ||= this.#access.isOpen);
  }

  /** Returns false, and changes nothing, if the credentials are wrong. */
  tryPassword(name: string, password: string): boolean {
    const user = this.#access.authenticate(name, password);
    if (user !== null) this.logIn(user, this.#access.accepts(user, '') ? '' : hashOf(password));
    return user !== null;
  }

  /** The caller has verified the client's identity. */
  logIn(user: User, givenHash: string): void {
    this.user = user;
    this.givenHash = givenHash;
    this.#decoder.authenticated = true;
  }

  /** Replaces a record from before the node caught up with the same user's current record. */
  refreshUser(user: User): void {
    this.user = user;
  }

  reset(): void {
    this.user = this.#access.users.default;
    this.givenHash = '';
    this.#decoder.authenticated = this.#access.isOpen;
  }
}

/** What a client has declared with the CLIENT subcommands. */
export class ClientMetadata {
  name = '';
  libName = '';
  libVersion = '';
  followsRedirects = false;
  noEvict = false;
  noTouch = false;

  /** The library without the suffix of a framework, as in `ioredis(bullmq)`; empty if unknown. */
  get library(): string {
    return this.libName.split('(', 1)[0]!;
  }

  /** True for the mail programs, the CLI and `connectStore` of any release. */
  get isHeliosProgram(): boolean {
    return /^helios-(?:smtp|policy|proxy|cli|library)\b/.test(this.name);
  }

  declare(field: 'name' | 'libName' | 'libVersion', text: string): void {
    this[field] = text;
  }

  turn(flag: 'followsRedirects' | 'noEvict' | 'noTouch', isOn: boolean): void {
    this[flag] = isOn;
  }

  /** Copies what a client can declare while the node loads its data. */
  inherit({ name, libName, libVersion }: ClientMetadata): void {
    this.name = name;
    this.libName = libName;
    this.libVersion = libVersion;
  }

  /** As in Redis, the library stays. */
  reset(): void {
    this.name = '';
    this.followsRedirects = false;
    this.noEvict = false;
    this.noTouch = false;
  }
}

/** The shard when a client sent READONLY. A Cluster client may never learn of later changes. */
export interface ShardAtReadOnly {
  /** Monotonic ms. */
  readonly at: number;
  readonly leaderId: string;
  readonly peerRuns: ReadonlyMap<string, string>;
}

/** Whether the reads of a connection are local or linearizable. */
export class ReadMode {
  isLocal: boolean;
  /** Null without READONLY, or after READWRITE. */
  shardAtReadOnly: ShardAtReadOnly | null = null;

  constructor(readLevel: string) {
    this.isLocal = readLevel === 'local';
  }

  /** READONLY passes the shard's current state, and READWRITE passes null. */
  choose(shard: ShardAtReadOnly | null): void {
    this.isLocal = shard !== null;
    this.shardAtReadOnly = shard;
  }

  inherit({ isLocal, shardAtReadOnly }: ReadMode): void {
    this.isLocal = isLocal;
    this.shardAtReadOnly = shardAtReadOnly;
  }

  reset(readLevel: string): void {
    this.isLocal = readLevel === 'local';
    this.shardAtReadOnly = null;
  }
}

/** How the replies of a connection are encoded (HELLO), and which are sent (CLIENT REPLY). */
export class ReplyMode {
  protocol: 2 | 3 = 2;
  sending: 'on' | 'off' | 'skip' = 'on';

  useProtocol(version: 2 | 3): void {
    this.protocol = version;
  }

  /** As in Redis, `skip` has no effect while replies are off. */
  turn(mode: 'on' | 'off' | 'skip'): void {
    if (mode !== 'skip' || this.sending === 'on') this.sending = mode;
  }

  /** Call once for each reply. Returns false if the reply must be dropped. */
  admitReply(): boolean {
    if (this.sending === 'on') return true;
    if (this.sending === 'skip') this.sending = 'on';
    return false;
  }

  reset(): void {
    this.protocol = 2;
    this.sending = 'on';
  }
}

/** Weight of each command in `meanMicros`. */
const AVERAGE_WEIGHT = 1 / 8;

/** What a connection has done so far. RESET does not change it. */
export class Activity {
  /** Unix time in ms. */
  lastActiveAt: number;
  receivedBytes = 0;
  commandsProcessed = 0;
  /** Lower-case name of the last command (`client|list`). */
  lastCommand = 'NULL';
  /** True once the client has used a key or published a message. */
  hasSentRoutedCommand = false;
  /** Log index of the client's last write, for WAIT; 0 if there is none. */
  lastWriteIndex = 0;
  /** Exponential moving average of the time spent per command or large reply. */
  meanMicros: number;

  constructor(now: number, initialMicros: number) {
    this.lastActiveAt = now;
    this.meanMicros = initialMicros;
  }

  touch(now: number): void {
    this.lastActiveAt = now;
  }

  noteInput(bytes: number): void {
    this.receivedBytes += bytes;
  }

  /** A command that MULTI has queued does not count as processed. */
  noteQueued(name: string): void {
    this.lastCommand = name;
  }

  noteCommand(name: string, isRouted: boolean): void {
    this.lastCommand = name;
    this.commandsProcessed++;
    if (isRouted) this.hasSentRoutedCommand = true;
  }

  noteWrite(index: number): void {
    this.lastWriteIndex = index;
  }

  noteCost(micros: number): void {
    this.meanMicros += (micros - this.meanMicros) * AVERAGE_WEIGHT;
  }
}

/** Numbers of channels, patterns and shard channels subscribed to. */
export interface SubscriptionCounts {
  readonly channels: number;
  readonly patterns: number;
  readonly shardChannels: number;
}

/** The counts of one connection. pubsub/pubsub.ts holds the names. */
export class ClientSubscriptions implements SubscriptionCounts {
  channels = 0;
  patterns = 0;
  shardChannels = 0;

  get total(): number {
    return this.channels + this.patterns + this.shardChannels;
  }

  update(kind: keyof SubscriptionCounts, count: number): void {
    this[kind] = count;
  }
}
