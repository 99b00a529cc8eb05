// The listening side of peer connections. It performs the handshake, then delivers frames with
// their sender. It closes connections that time out or send invalid frames, and limits the number
// of pending handshakes.

import type { Connection, Listener } from '../../platform/network/net.js';
import type { Clock } from '../../platform/time/clock.js';
import type { LinkProof } from '../platform/members/member-net.js';
import { isBlock } from './block-codec.js';
import { BlockReader } from './block-reader.js';
import { EntryBuffers } from './entry-buffers.js';
import { FRAME_BYTES_MAX, FrameDecoder, FrameKind } from './frame.js';
import {
  decodeHello,
  encodeJson,
  encodeRefusal,
  type HandshakeRefusal,
  type Hello,
  type MemberIdentity,
  refusalOf,
} from './handshake.js';
import { PONG, PongLimiter } from './keep-alive.js';
import type { PeerNet } from './peer-net.js';
import type { RefusalCause } from './refusals.js';

const HANDSHAKE_TIMEOUT_MS = 5000;
/** The default limit of pending handshakes. Above it, the oldest connection is closed. */
const UNAUTHENTICATED_MAX = 128;
const MISSING_HELLO_REFUSAL = refusalOf('expected a hello', '', 'greeting');

/** An accepted connection after the handshake. */
export interface AcceptedLink {
  readonly hello: Hello;
  /** Sends a frame back. Only for `bulk` connections; Raft messages use the outgoing ones. */
  send(frame: Uint8Array): void;
  /** Pauses reading while the receiver writes to disk. */
  pause(): void;
  resume(): void;
  close(): void;
}

export interface AcceptorEvents {
  /** Returns a refusal, or null to accept the peer. `remote` is its source address. */
  checkHello(hello: Hello, remote: string): HandshakeRefusal | null;
  onOpen(link: AcceptedLink): void;
  onFrame(link: AcceptedLink, kind: number, body: Buffer): void;
  onClose(link: AcceptedLink): void;
  /** A liveness message from the holder of `key`. False if it is not accepted. */
  onLiveness(key: string, body: Buffer): boolean;
  /** A connection was closed because of invalid data; `remote` is its address. */
  onFault(remote: string, cause: RefusalCause, reason: string): void;
}

export class Acceptor {
  /** Buffer pool for large incoming frames. */
  readonly buffers = new EntryBuffers();
  readonly #ownIdentity: () => MemberIdentity;
  readonly #net: PeerNet;
  readonly #clock: Clock;
  readonly #events: AcceptorEvents;
  readonly #connections = new Set<Connection>();
  readonly #unauthenticated = new Set<Connection>();
  readonly #links = new Set<AcceptedLink>();
  #listener: Listener | null = null;

  constructor(self: () => MemberIdentity, net: PeerNet, clock: Clock, events: AcceptorEvents) {
    this.#ownIdentity = self;
    this.#net = net;
    this.#clock = clock;
    this.#events = events;
  }

  /** Rejects with the system's error if the address is not available. Returns the port. */
  async listen(at: { host: string; port: number }): Promise<number> {
    const failed = (remote: string, reason: string): void => {
      this.#events.onFault(remote, 'greeting', `not a member connection: ${reason}`);
    };
    this.#listener = await this.#net.listen({ ...at, failed }, (connection, proof) => {
      this.#accept(connection, proof);
    });
    return this.#listener.port;
  }

  /** Closes connections to members that are no longer accepted. */
  recheck(isAccepted: (hello: Hello) => boolean): void {
    for (const link of [...this.#links]) if (!isAccepted(link.hello)) link.close();
  }

  /** Closes older connections of the same sender, so that late frames cannot follow newer ones. */
  closeReplaced(by: AcceptedLink): void {
    for (const link of [...this.#links]) if (link !== by && isSameSender(link, by)) link.close();
  }

  /** True if `nodeId` has an inbound `raft` connection. */
  hasLinkFrom(nodeId: string): boolean {
    return [...this.#links].some(({ hello }) => hello.kind === 'raft' && hello.nodeId === nodeId);
  }

  /** Returns the hello of the `raft` connection that authenticated with `key`, or null. */
  holderOf(key: string): Hello | null {
    const isHolder = ({ hello }: AcceptedLink): boolean =>
      hello.kind === 'raft' && hello.key === key;
    return [...this.#links].find(isHolder)?.hello ?? null;
  }

  async close(): Promise<void> {
    for (const connection of this.#connections) connection.destroy();
    await this.#listener?.close();
  }

  #accept(connection: Connection, proof: LinkProof): void {
    const [oldest] = this.#unauthenticated;
    if (this.#unauthenticated.size >= (this.#net.handshakesMax ?? UNAUTHENTICATED_MAX)) {
      this.#unauthenticated.delete(oldest!);
      oldest!.destroy();
    }
    this.#unauthenticated.add(connection);
    this.#connections.add(connection);
    let link: IncomingLink | null = null;
    let pongs: PongLimiter | null = null;
    const limit = this.#clock.after(HANDSHAKE_TIMEOUT_MS, () => {
      if (this.#unauthenticated.has(connection)) connection.destroy();
    });
    const decoder = new FrameDecoder((kind, body) => {
      if (link !== null) {
        link.receive(kind, body);
        return;
      }
      if (kind === FrameKind.liveness) {
        if (this.#events.onLiveness(proof.key, body)) this.#unauthenticated.delete(connection);
        else connection.destroy();
        return;
      }
      link = this.#handshake(connection, proof, kind, body, () => decoder.stop());
      if (link === null) {
        decoder.stop();
        return;
      }
      // A `join` connection is unauthenticated and sends nothing more, so it keeps the small limit.
      if (link.hello.kind !== 'join') decoder.bytesMax = FRAME_BYTES_MAX;
      this.#unauthenticated.delete(connection);
      this.#links.add(link);
      if (link.hello.kind === 'raft') pongs = new PongLimiter(this.#clock);
      this.#events.onOpen(link);
    }, this.buffers);
    const heard = (): void => {
      if (pongs?.received()) connection.write(PONG);
    };
    connection.onData(
      (chunk) => {
        heard();
        const fault = decoder.push(chunk);
        if (fault === null) return;
        this.#events.onFault(connection.remote, 'frame', fault);
        connection.destroy();
      },
      (lent) => {
        heard();
        return decoder.absorb(lent);
      },
    );
    connection.onClose(() => {
      limit.cancel();
      this.#connections.delete(connection);
      this.#unauthenticated.delete(connection);
      if (link === null) return;
      link.stop();
      this.#links.delete(link);
      this.#events.onClose(link);
    });
  }

  #handshake(
    connection: Connection,
    proof: LinkProof,
    kind: number,
    body: Buffer,
    stop: () => void,
  ): IncomingLink | null {
    const fields = kind === FrameKind.hello ? decodeHello(body) : MISSING_HELLO_REFUSAL;
    const hello =
      'reason' in fields ? fields : { ...fields, ...this.#net.examine(proof, fields, 'dialer') };
    const refusal = 'reason' in hello ? hello : this.#events.checkHello(hello, connection.remote);
    if (refusal !== null || 'reason' in hello) {
      this.#events.onFault(connection.remote, refusal!.cause, refusal!.reason);
      connection.write(encodeRefusal(refusal!));
      connection.end();
      return null;
    }
    const welcome = { ...this.#ownIdentity(), ...this.#net.evidence(proof, 'acceptor') };
    connection.write(encodeJson(FrameKind.welcome, welcome));
    // The dialer starts its keep-alive pings when it receives this first pong.
    if (hello.kind === 'raft') connection.write(PONG);
    return new IncomingLink(hello, {
      connection,
      clock: this.#clock,
      events: this.#events,
      buffers: this.buffers,
      stop,
    });
  }
}

function isSameSender(one: AcceptedLink, other: AcceptedLink): boolean {
  const a = one.hello;
  const b = other.hello;
  return a.kind === 'raft' && b.kind === 'raft' && a.nodeId === b.nodeId;
}

interface IncomingLinkParts {
  readonly connection: Connection;
  readonly clock: Clock;
  readonly events: AcceptorEvents;
  readonly buffers: EntryBuffers;
  /** Stops the connection's frame decoder. */
  readonly stop: () => void;
}

class IncomingLink implements AcceptedLink {
  readonly hello: Hello;
  readonly #parts: IncomingLinkParts;
  /** Null until the dialer sends a block. After that, only its pings arrive outside of blocks. */
  #blockReader: BlockReader | null = null;

  constructor(hello: Hello, parts: IncomingLinkParts) {
    this.hello = hello;
    this.#parts = parts;
  }

  receive(kind: number, body: Buffer): void {
    // A `join` connection is not authenticated, so nothing from it is inflated.
    if (isBlock(kind) && this.hello.kind !== 'join') {
      this.#blockReader ??= this.#createBlockReader();
      this.#blockReader.push(kind, body);
    } else {
      this.#parts.events.onFrame(this, kind, body);
    }
  }

  send(frame: Uint8Array): void {
    this.#parts.connection.write(frame);
  }

  pause(): void {
    (this.#blockReader ?? this.#parts.connection).pause();
  }

  resume(): void {
    (this.#blockReader ?? this.#parts.connection).resume();
  }

  /** Drops frames that have arrived but were not delivered. */
  stop(): void {
    this.#parts.stop();
    this.#blockReader?.stop();
  }

  close(): void {
    this.stop();
    this.#parts.connection.destroy();
  }

  #createBlockReader(): BlockReader {
    const { connection, clock, events, buffers } = this.#parts;
    return new BlockReader({
      connection,
      clock,
      buffers,
      onFrame: (kind, body) => events.onFrame(this, kind, body),
      onFault: (reason) => {
        events.onFault(connection.remote, 'frame', reason);
        this.close();
      },
    });
  }
}
