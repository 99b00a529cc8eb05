// One client connection, as commands and features see it; connection/session.ts implements it.

import type { Connection } from '../../platform/network/net.js';
import type { User } from '../machine/acl/users.js';
import type { ReadObserver } from '../machine/machine.js';
import type { Reply } from '../resp/reply.js';
import type { SharedPush } from '../resp/shared-push.js';

/** Channels, patterns and shard channels subscribed to. */
export interface SubscriptionCounts {
  readonly channels: number;
  readonly patterns: number;
  readonly shardChannels: number;
}

/** The shard when a client sent READONLY. A Cluster client may never learn of later changes. */
export interface ShardAtReadOnly {
  /** Monotonic ms. */
  readonly at: number;
  readonly leaderId: string;
  readonly peerRuns: ReadonlyMap<string, string>;
}

/** A client's CLIENT TRACKING options and state. */
export interface TrackingState {
  /** `bcast` tracks keys by prefix; the other modes track keys that the client reads. */
  readonly mode: 'all' | 'optin' | 'optout' | 'bcast';
  /** None unless the mode is `bcast`. */
  readonly prefixes: ReadonlySet<string>;
  /** Suppresses invalidations for the client's own writes. */
  readonly noLoop: boolean;
  /** ID of the client that receives the invalidations; 0 for this client. */
  readonly redirect: number;
  /** True if the redirect target has disconnected. */
  redirectBroken: boolean;
  /** CLIENT CACHING was given for the next command. */
  caching: boolean;
  /** Call at the start of each command. Returns the observer for its reads, if they are tracked. */
  observerFor(command: string): ReadObserver | null;
}

/** The identity with which a connection has authenticated. */
export interface Login {
  readonly user: User;
  /** SHA-256 of the password it gave; empty for none. */
  readonly givenHash: string;
}

/** The commands that a client has queued with MULTI, and the keys that it watches. */
export interface ClientMulti {
  readonly queuedCommands: number;
  readonly queuedBytes: number;
  readonly watchedKeys: number;
  /** Discards the transaction and unwatches all keys. */
  discard(): void;
  unwatch(): void;
}

export interface Client {
  /** True if the client has closed or half-closed the connection. */
  readonly hasEnded: boolean;
  /** Grows by one for each connection, never reused (CLIENT ID). */
  readonly id: number;
  readonly remote: string;
  readonly local: string;
  /** True for a part of this process, such as the HTTP API. */
  readonly isInProcess?: boolean;
  /** ms since 1970. */
  readonly connectedAt: number;
  lastActiveAt: number;
  /** Total bytes read from the connection. */
  readonly receivedBytes: number;
  /** Total bytes written to the connection. */
  readonly sentBytes: number;
  name: string;
  libName: string;
  libVersion: string;
  db: number;
  /** Protocol version of replies. */
  protocol: 2 | 3;
  user: User;
  /** True if the client has logged in or needs no password. */
  authenticated: boolean;
  /** SHA-256 of the password it gave; empty for none. */
  givenHash: string;
  /** Lower-case name of the last command (`client|list`). */
  lastCommand: string;
  noEvict: boolean;
  noTouch: boolean;
  /** Set by CLIENT CAPA REDIRECT. */
  followsRedirects: boolean;
  readOnlyMode: boolean;
  /** Null without READONLY, or after READWRITE. */
  shardAtReadOnly: ShardAtReadOnly | null;
  /** True once the client has used a key or published a message. */
  hasSentRoutedCommand: boolean;
  replyMode: 'on' | 'off' | 'skip';
  /** True in MONITOR mode. */
  monitoring: boolean;
  commandsProcessed: number;
  /** Exponential moving average of the time spent per command or large reply. */
  meanMicros: number;
  /** In a transaction: between MULTI and EXEC, or in EXEC. */
  readonly inMulti: boolean;
  /** True while EXEC runs commands, which then must not defer their replies. */
  inExec: boolean;
  readonly multi: ClientMulti;
  /** Null unless CLIENT TRACKING is on. */
  tracking: TrackingState | null;
  /** Maintained by PubSub. */
  readonly subscriptions: { -readonly [K in keyof SubscriptionCounts]: SubscriptionCounts[K] };
  /** True if the client has any subscription. */
  readonly subscribed: boolean;
  /** Waits in a blocking command, or for the end of CLIENT PAUSE. */
  readonly blocked: boolean;
  /** Log index of this client's last write, for WAIT; 0 if there is none. */
  lastWriteIndex: number;
  /** Bytes received and not yet decoded; bytes of replies not yet taken by the kernel. */
  readonly inputBytes: number;
  readonly outputBytes: number;
  /** Other memory charged to this client, such as its subscription names. */
  featureBytes: number;
  /** Total memory in bytes: input, output, queued and pending commands, and `featureBytes`. */
  readonly memory: number;
  /**
   * Supplies the reply of the command that returned DEFERRED. `micros` is the run time to report in
   * SLOWLOG and LATENCY.
   */
  resolve(reply: Reply, micros?: number): void;
  /**
   * Sends an out-of-band message. If this client's own write caused it, the message follows that
   * write's reply.
   */
  push(reply: Reply): void;
  /** Like push(), for a message that many clients receive. */
  pushShared(push: SharedPush): void;
  /** Delays this client's reads until the returned function is called. */
  holdReads(): () => void;
  /** Sends nothing, and takes no commands, until the returned function is called. */
  withholdOutput(): () => void;
  /**
   * CLIENT UNBLOCK: ends a blocking command as its timeout would, or with an error. Set by a
   * command that answers later and can be ended early; `resolve` resets it.
   */
  onUnblock: ((how: 'timeout' | 'error') => void) | null;
  /** True for a Redis replica (SYNC or PSYNC). */
  isReplica: boolean;
  /** Sends raw bytes. */
  sendBytes(parts: readonly Buffer[]): void;
  /** Closes the connection after the current reply, as when a client kills itself. */
  closesAfterReply: boolean;
  /** True during a planned handover that the client may leave (lifecycle/handover-hold.ts). */
  readonly isHeld: boolean;
  /** Closes the connection after a reply, once all commands are answered and no WATCH is open. */
  leaveAfterNextReply(): void;
  /** Closes the connection immediately, and logs `why`. */
  disconnect(why: string): void;
  /** `soon` first sends the pending output. So does `quit`, which expects no more input. */
  close(when: 'soon' | 'quit' | 'now'): void;
  /** The channel binding of `encrypt`; empty before it. */
  readonly binding: string;
  /** Sends `reply` as the last one in clear text. A new, anonymous client continues. */
  encrypt(reply: string, wrap: (plain: Connection) => Connection): void;
}
