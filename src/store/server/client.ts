// One client connection, as commands and features see it; connection/session.ts implements it.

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

/** Client-side caching: of which changed keys a client is told. */
export interface TrackingState {
  /** Those it has read, with or without CLIENT CACHING before it; or all with a prefix. */
  readonly mode: 'all' | 'optin' | 'optout' | 'bcast';
  /** None unless the mode is `bcast`. */
  readonly prefixes: ReadonlySet<string>;
  /** Not those it has changed itself. */
  readonly noLoop: boolean;
  /** The connection that gets the messages; 0 for its own. */
  readonly redirect: number;
  /** That connection has ended. */
  redirectBroken: boolean;
  /** CLIENT CACHING was given for the next command. */
  caching: boolean;
  /** To be called as each command begins (`parent|child`): who is to be told what it reads? */
  observerFor(command: string): ReadObserver | null;
}

/** As whom a connection has authenticated. */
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
  /** Grows by one for each connection, never reused (CLIENT ID). */
  readonly id: number;
  readonly remote: string;
  readonly local: string;
  /** ms since 1970. */
  readonly connectedAt: number;
  lastActiveAt: number;
  /** Total bytes read from the connection. */
  readonly receivedBytes: number;
  name: string;
  libName: string;
  libVersion: string;
  db: number;
  /** Protocol version of replies. */
  protocol: 2 | 3;
  user: User;
  /** May run commands: it gave a password, or none was needed. */
  authenticated: boolean;
  /** SHA-256 of the password it gave; empty for none. */
  givenHash: string;
  /** Lower-case name of the last command (`client|list`). */
  lastCommand: string;
  noEvict: boolean;
  noTouch: boolean;
  /** CLIENT CAPA REDIRECT */
  followsRedirects: boolean;
  readOnlyMode: boolean;
  replyMode: 'on' | 'off' | 'skip';
  /** Is shown the commands of others (MONITOR). */
  monitoring: boolean;
  commandsProcessed: number;
  /** Microseconds that its commands and long replies take: a mean in which the last count most. */
  meanMicros: number;
  /** In a transaction: between MULTI and EXEC, or in EXEC. */
  readonly inMulti: boolean;
  /** Set while EXEC runs commands: they may not answer later. */
  inExec: boolean;
  readonly multi: ClientMulti;
  /** Kept by CLIENT TRACKING. */
  tracking: TrackingState | null;
  /** Kept by pub/sub. */
  readonly subscriptions: { -readonly [K in keyof SubscriptionCounts]: SubscriptionCounts[K] };
  /** Subscribed to anything. */
  readonly subscribed: boolean;
  /** Waits in a blocking command, or for the end of CLIENT PAUSE. */
  readonly blocked: boolean;
  /**
   * Index of the entry that carried this connection's last write, 0 for none (WAIT). Set by whoever
   * ends the write.
   */
  lastWriteIndex: number;
  /** Bytes received and not yet decoded; bytes of replies not yet taken by the kernel. */
  readonly inputBytes: number;
  readonly outputBytes: number;
  /** Bytes of memory that features keep for it, such as the names of its subscriptions. */
  featureBytes: number;
  /**
   * Bytes of its buffers (both of these, queued commands, and commands whose reply is owed) and
   * `featureBytes`.
   */
  readonly memory: number;
  /**
   * Answers the command that returned LATER, in its place in the order of replies. `micros` of the
   * wait count as run time in SLOWLOG and LATENCY: none for a command that only waited for others.
   */
  resolve(reply: Reply, micros?: number): void;
  /**
   * Sends what answers no command (messages, MONITOR): at once, or after the reply to the write
   * that has caused it, if that is this client's own.
   */
  push(reply: Reply): void;
  /** The same for a push that many clients get. */
  pushShared(push: SharedPush): void;
  /** Its next reads wait until the function that is returned is called. */
  holdReads(): () => void;
  /**
   * CLIENT UNBLOCK: ends a blocking command as its timeout would, or with an error. Set by a
   * command that answers later and can be ended early; `resolve` resets it.
   */
  onUnblock: ((how: 'timeout' | 'error') => void) | null;
  /** It is sent what changes (SYNC, PSYNC). */
  isReplica: boolean;
  /** Sends bytes as they are. */
  sendBytes(parts: readonly Buffer[]): void;
  /** Set by a command that ends its own connection: once it has been answered (CLIENT KILL). */
  closesAfterReply: boolean;
  /** Set while this node stops: it ends the connection once all that has come is answered. */
  closesWhenAnswered: boolean;
  /** Ends the connection at once. `why`: what the client does, for the operator's log. */
  disconnect(why: string): void;
  /** `soon` first sends the pending output. So does `quit`, which expects no more input. */
  close(when: 'soon' | 'quit' | 'now'): void;
}
