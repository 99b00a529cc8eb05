// One client connection, as commands and features see it; connection/session.ts implements it.

import type { Connection } from '../../platform/network/net.js';
import type { User } from '../machine/acl/users.js';
import type { ReadObserver } from '../machine/machine.js';
import type { Reply } from '../resp/reply.js';
import type { SharedPush } from '../resp/shared-push.js';
import type {
  Activity,
  ClientAuth,
  ClientMetadata,
  ClientSubscriptions,
  ReadMode,
  ReplyMode,
} from './client-state.js';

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
  readonly redirectBroken: boolean;
  /** CLIENT CACHING was given for the next command. */
  readonly caching: boolean;
  /** CLIENT CACHING. */
  markNextCommand(): void;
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
  /** Runs a queued server command, with `Client.inExec` set. */
  runInExec<T>(run: () => T): T;
  /** Discards the transaction and unwatches all keys. */
  discard(): void;
  unwatch(): void;
}

/** Ends a blocking command early: as its timeout would, or with an error. */
export type Unblock = (how: 'timeout' | 'error') => void;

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
  readonly auth: Readonly<ClientAuth>;
  readonly metadata: Readonly<ClientMetadata>;
  readonly readMode: Readonly<ReadMode>;
  readonly replyMode: Readonly<ReplyMode>;
  readonly activity: Readonly<Activity>;
  readonly subscriptions: Readonly<ClientSubscriptions>;
  readonly multi: ClientMulti;
  readonly user: User;
  readonly db: number;
  select(db: number): void;
  /** Total bytes written to the connection. */
  readonly sentBytes: number;
  /** True in MONITOR mode. */
  readonly monitoring: boolean;
  /** In a transaction: between MULTI and EXEC, or in EXEC. */
  readonly inMulti: boolean;
  /** True while EXEC runs commands, which then must not defer their replies. */
  readonly inExec: boolean;
  /** Null unless CLIENT TRACKING is on. */
  readonly tracking: TrackingState | null;
  /** For tracking/tracking.ts. The connection holds its tracker to spare each command a lookup. */
  attachTracker(tracker: TrackingState | null): void;
  /** True if the client has any subscription. */
  readonly subscribed: boolean;
  /** Waits in a blocking command, or for the end of CLIENT PAUSE. */
  readonly blocked: boolean;
  /** Bytes received and not yet decoded; bytes of replies not yet taken by the kernel. */
  readonly inputBytes: number;
  readonly outputBytes: number;
  /** Counts memory that a feature holds for this client, or releases it if `bytes` is negative. */
  chargeMemory(bytes: number): void;
  /** Total memory in bytes: input, output, queued and pending commands, and what is charged. */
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
  /** Lets CLIENT UNBLOCK end the current command, until `resolve` is called. */
  allowUnblock(end: Unblock): void;
  /** Returns false if the client is not in a command that allows it. */
  unblock(how: 'timeout' | 'error'): boolean;
  /** True for a Redis replica (SYNC or PSYNC). */
  readonly isReplica: boolean;
  /** The connection gets no more replies, and is not closed to free memory. */
  becomeReplica(): void;
  /** Sends raw bytes. */
  sendBytes(parts: readonly Buffer[]): void;
  /** Closes the connection after the current reply, as when a client kills itself. */
  closeAfterReply(): void;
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
