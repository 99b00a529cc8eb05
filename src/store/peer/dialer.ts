// The outgoing connection to one member. It dials, performs the handshake, and reconnects with
// capped exponential backoff. Frames are dropped while it is disconnected, which Raft tolerates.
// keep-alive.ts detects dead `raft` connections.

import { nextBackoffMs } from '../../base/async/backoff.js';
import type { Connection } from '../../platform/network/net.js';
import type { Clock, Timer } from '../../platform/time/clock.js';
import type { LinkProof } from '../platform/members/member-net.js';
import { isCompressed } from './block-codec.js';
import { BlockWriter } from './block-writer.js';
import { FrameDecoder, FrameKind } from './frame.js';
import {
  type AuthenticatedPeer,
  decodeRefusal,
  decodeWelcome,
  encodeHello,
  type HandshakeRefusal,
  type LinkKind,
  type MemberIdentity,
  refusalOf,
} from './handshake.js';
import { PING, Pinger } from './keep-alive.js';
import type { PeerNet } from './peer-net.js';

const RETRY_MS_MIN = 25;
const RETRY_MS_MAX = 500;
/** Retry delay after this node was removed from the cluster. It may be added again. */
const RETRY_REMOVED_MS = 5000;
/** DNS error codes: the name does not exist, or the resolver is unavailable. */
const DNS_ERROR_CODES: readonly string[] = ['ENOTFOUND', 'EAI_AGAIN'];
const HANDSHAKE_TIMEOUT_MS = 2000;
/** Frames are dropped while more bytes than this are waiting to be sent. */
const PENDING_BYTES_MAX = 256 * 2 ** 20;

export interface DialerEvents {
  onUp(member: AuthenticatedPeer): void;
  onDown?(): void;
  /** A connection ended before its handshake was complete. */
  onClosed?(): void;
  /** The handshake failed. `key`: fingerprint of the key of the node that answered. */
  onRefused?(refusal: HandshakeRefusal, key: string): void;
  /** The member's host name did not resolve. */
  onUnknownHost?(host: string): void;
  /** The other side sent invalid frames; the connection is closed. */
  onFault?(reason: string): void;
  /** The other side sent a frame on this connection. */
  onFrame?(kind: number, body: Buffer): void;
}

export interface PeerAddress {
  readonly host: string;
  readonly port: number;
}

export interface DialTarget extends PeerAddress {
  readonly nodeId: string;
  /** Connection attempts alternate between the primary address and this one. */
  readonly alternative?: PeerAddress;
}

export interface DialerOptions {
  readonly target: DialTarget;
  readonly kind: LinkKind;
  /** How this node identifies itself in a handshake. */
  readonly self: () => MemberIdentity;
  /** Returns a refusal, or null if the expected member answered. */
  readonly check: (member: AuthenticatedPeer) => HandshakeRefusal | null;
  readonly net: PeerNet;
  readonly clock: Clock;
  readonly events: DialerEvents;
}

export class Dialer {
  readonly target: DialTarget;
  readonly #options: DialerOptions;
  readonly #clock: Clock;
  #connection: Connection | null = null;
  /** Null unless the present connection is compressed. */
  #blockWriter: BlockWriter | null = null;
  #isUp = false;
  #retryMs = RETRY_MS_MIN;
  #retryTimer: Timer | null = null;
  #closed = false;
  #dialCount = 0;
  /** Set once the current connection has completed its key exchange. */
  #proof: LinkProof | null = null;
  #endpoint: PeerAddress;
  readonly #pinger: Pinger;
  /** Bytes sent since the start. */
  sentBytes = 0;
  /** When the member was last heard from, in monotonic ms. */
  heardAt = Number.NEGATIVE_INFINITY;
  readonly createdAt: number;
  /** The process that answered the last successful handshake. */
  peer: AuthenticatedPeer | null = null;

  constructor(options: DialerOptions) {
    this.#options = options;
    this.target = options.target;
    this.#endpoint = options.target;
    this.#clock = options.clock;
    this.createdAt = options.clock.monotonic();
    this.#pinger = new Pinger(
      options.clock,
      () => this.#connection?.write(PING),
      () => this.drop(),
    );
    this.#dial();
  }

  get up(): boolean {
    return this.#isUp;
  }

  /** The current or last address dialed. */
  get endpoint(): PeerAddress {
    return this.#endpoint;
  }

  get pendingBytes(): number {
    return this.#output?.pendingBytes ?? 0;
  }

  /** Sends complete frames; false if they were dropped. */
  send(buffers: readonly Uint8Array[]): boolean {
    if (!this.#isUp || this.pendingBytes > PENDING_BYTES_MAX) return false;
    for (const { length } of buffers) this.sentBytes += length;
    this.#output!.writev(buffers);
    this.#pinger.noteSent();
    return true;
  }

  /** The member is alive but too busy to answer pings. */
  noteLiveness(inScript: boolean): void {
    this.heardAt = this.#clock.monotonic();
    this.#pinger.noteLiveness(inScript);
  }

  /** Dials at once instead of after the retry delay. */
  dialNow(): void {
    if (this.#retryTimer === null || this.#closed) return;
    this.#retryTimer.cancel();
    this.#retryMs = RETRY_MS_MIN;
    this.#dial();
  }

  /** Closes the connection and dials again. */
  drop(): void {
    this.#connection?.destroy();
  }

  /** Sends queued frames, then closes without reconnecting. */
  finish(): void {
    if (this.#isUp) this.#output?.end();
    else this.#connection?.destroy();
    this.#closed = true;
    this.#isUp = false;
    this.#pinger.stop();
    this.#retryTimer?.cancel();
  }

  close(): void {
    this.#closed = true;
    this.#pinger.stop();
    this.#retryTimer?.cancel();
    this.#connection?.destroy();
  }

  get #output(): BlockWriter | Connection | null {
    return this.#blockWriter ?? this.#connection;
  }

  #dial(): void {
    this.#retryTimer = null;
    const { kind, self, net, events } = this.#options;
    this.#endpoint = this.#nextEndpoint();
    const decoder = new FrameDecoder((kind, body) => this.#receive(kind, body, decoder));
    const connection = net.connect(this.#endpoint, (proof) => {
      this.#proof = proof;
      const greeting = { ...self(), ...net.evidence(proof, 'dialer') };
      connection.write(encodeHello(greeting, kind, this.target.nodeId));
    });
    this.#connection = connection;
    const limit = this.#clock.after(HANDSHAKE_TIMEOUT_MS, () => {
      if (this.#isUp) return;
      // The timeout has already spaced the attempts. A backoff would only delay a member's return.
      this.#retryMs = RETRY_MS_MIN;
      connection.destroy();
    });
    connection.onData(
      (chunk) => {
        const fault = decoder.push(chunk);
        if (fault === null) return;
        events.onFault?.(fault);
        connection.destroy();
      },
      (lent) => decoder.absorb(lent),
    );
    const { host } = this.#endpoint;
    connection.onClose((error) => {
      limit.cancel();
      this.#handleClose();
      const { code = '' } = (error ?? {}) as NodeJS.ErrnoException;
      if (DNS_ERROR_CODES.includes(code) && !this.#closed) events.onUnknownHost?.(host);
    });
  }

  #nextEndpoint(): PeerAddress {
    const { host, port, alternative } = this.target;
    const second = this.#dialCount++ % 2 === 1;
    return second && alternative !== undefined ? alternative : { host, port };
  }

  #receive(kind: number, body: Buffer, decoder: FrameDecoder): void {
    if (this.#closed) return;
    const { self, net, events } = this.#options;
    if (this.#isUp) {
      this.heardAt = this.#clock.monotonic();
      if (kind === FrameKind.pong) this.#pinger.pong();
      else events.onFrame?.(kind, body);
      return;
    }
    if (kind === FrameKind.refuse) {
      this.#handleRefusal(decodeRefusal(body));
      return;
    }
    const fields = kind === FrameKind.welcome ? decodeWelcome(body) : 'expected a welcome';
    const member =
      typeof fields === 'string'
        ? refusalOf(fields, '', 'greeting')
        : { ...fields, ...net.examine(this.#proof!, fields, 'acceptor') };
    const refusal = 'reason' in member ? member : this.#checkPeer(member);
    if (refusal !== null || 'reason' in member) {
      this.#handleRefusal(refusal!);
      return;
    }
    decoder.bytesMax = 2 ** 20;
    if (isCompressed(self(), member)) this.#blockWriter = new BlockWriter(this.#connection!);
    this.#isUp = true;
    this.peer = member;
    this.heardAt = this.#clock.monotonic();
    this.#retryMs = RETRY_MS_MIN;
    events.onUp(member);
  }

  #checkPeer(member: AuthenticatedPeer): HandshakeRefusal | null {
    const { nodeId } = this.target;
    const { host, port } = this.#endpoint;
    if (member.nodeId !== nodeId) return refusalOf(`${host}:${port} is ${member.nodeId}`);
    // Drop the refusal code: it describes the peer, but onRefused would apply it to this node.
    const objection = this.#options.check(member);
    return objection && refusalOf(objection.reason, '', objection.cause);
  }

  #handleRefusal(refusal: HandshakeRefusal): void {
    this.#retryMs = refusal.code === 'removed' ? RETRY_REMOVED_MS : RETRY_MS_MAX;
    this.#options.events.onRefused?.(refusal, this.#proof!.key);
    this.#connection!.destroy();
  }

  #handleClose(): void {
    const wasUp = this.#isUp;
    this.#isUp = false;
    this.#pinger.stop();
    this.#connection = null;
    this.#blockWriter?.stop();
    this.#blockWriter = null;
    if (wasUp) this.#options.events.onDown?.();
    else this.#options.events.onClosed?.();
    if (this.#closed) return;
    this.#retryTimer = this.#clock.after(this.#retryMs, () => this.#dial());
    this.#retryMs = nextBackoffMs(this.#retryMs, RETRY_MS_MIN, RETRY_MS_MAX);
  }
}
