// All connections between this node and the other members. The node sends on the `raft` connections
// that it opens and receives on those that it accepts. Messages to an unreachable member are
// dropped and reported.

import type { Clock } from '../../platform/time/clock.js';
import type { MessageType } from '../raft/messages.js';
import { type AcceptedLink, Acceptor } from './acceptor.js';
import { type ControlFrame, decodeControlFrame } from './control-frames.js';
import { Dialer, type DialTarget, type PeerAddress } from './dialer.js';
import type { EntryBuffers } from './entry-buffers.js';
import { FrameKind } from './frame.js';
import {
  type AuthenticatedPeer,
  type HandshakeRefusal,
  type Hello,
  type MemberIdentity,
  unknownHost,
} from './handshake.js';
import { encodeHealth, type HealthReport } from './health-codec.js';
import { decodeLiveness } from './liveness-codec.js';
import { LivenessSender } from './liveness-sender.js';
import { type PeerFault, PeerFaults } from './peer-faults.js';
import type { PeerNet } from './peer-net.js';
import {
  decodeProposal,
  encodeProposal,
  type ForwardedBatch,
  type OutgoingBatch,
} from './proposal-codec.js';
import { decodeRaft, type EntryDecoder, encodeRaft, type PeerMessage } from './raft-codec.js';
import { hostOf, PeerRefusals } from './refusals.js';

export interface MemberAddress extends PeerAddress {
  readonly id: string;
  /** A second address to try. */
  readonly alternative?: PeerAddress;
}

export interface LinkEvents {
  onMessage(message: PeerMessage): void;
  onProposal(from: string, proposal: ForwardedBatch): void;
  onControlFrame(from: string, frame: ControlFrame): void;
  /** The member is alive and in this term, but too busy to send messages. */
  onLiveness(from: string, term: number): void;
  /** Messages can now be sent to this member. */
  onUp(member: AuthenticatedPeer): void;
  /** A connection was lost: `in` is the one this node receives on, `out` the one it sends on. */
  onDown(nodeId: string, way: 'in' | 'out'): void;
  onUnreachable(nodeId: string): void;
  /** Returns a refusal, or null to accept the connection. `remote` is its source address. */
  checkHello(hello: Hello, remote: string): HandshakeRefusal | null;
  /** Returns a refusal, or null if the expected member answered. */
  checkMember(member: AuthenticatedPeer): HandshakeRefusal | null;
  /** Whether the roster has the sender's id with the sender's UUID. */
  isKnown(member: AuthenticatedPeer): boolean;
  /**
   * The node at the member's address refused the connection. `key` is that node's fingerprint, or
   * empty if the host name did not resolve.
   */
  onRefused(nodeId: string, refusal: HandshakeRefusal, key: string): void;
  /** A frame on a `bulk` connection. */
  onBulkFrame(link: AcceptedLink, kind: number, body: Buffer): void;
  onBulkClose(link: AcceptedLink): void;
  /** Logs a refusal or corrupt data. Repeats are limited to one per minute. */
  onNotice(text: string): void;
}

export interface LinkOptions {
  readonly nodeId: string;
  /** How this node identifies itself in a handshake. */
  readonly self: () => MemberIdentity;
  readonly net: PeerNet;
  readonly clock: Clock;
  /** Interval between calls to `tick`. */
  readonly tickMs: number;
  readonly decodeEntry: EntryDecoder;
  readonly events: LinkEvents;
}

/**
 * Messages accepted from a sender whose UUID is not in the roster. An entry that this node lacks
 * may have added the sender. Votes and acknowledgements count only from the UUID in the roster.
 */
const ACCEPTED_FROM_UNKNOWN: ReadonlySet<MessageType> = new Set<MessageType>([
  ...(['append', 'heartbeat', 'vote', 'preVote', 'timeoutNow', 'readIndexResponse'] as const),
]);

/** Non-Raft frames accepted from a sender whose UUID is not in the roster. */
const KINDS_FROM_UNKNOWN: ReadonlySet<number> = new Set([
  FrameKind.proposeNack,
  FrameKind.adminResponse,
  FrameKind.subscribers,
  FrameKind.termHistory,
]);

/** A member that has just started or joined connects within this time. */
const CONNECT_MS_MAX = 2000;

export class PeerLinks {
  readonly #options: LinkOptions;
  readonly #acceptor: Acceptor;
  readonly #dialers = new Map<string, Dialer>();
  /** The last identity that each member sent. */
  readonly #identities = new Map<string, AuthenticatedPeer>();
  /** Frames to each member in this turn, written at once by flush(). */
  readonly #outbox = new Map<string, Buffer[] | null>();
  #hasFrames = false;
  readonly liveness: LivenessSender;
  readonly #faults: PeerFaults;
  /** Counts and logs refusals, including those that other components report. */
  readonly refusals: PeerRefusals;

  constructor(options: LinkOptions) {
    this.#options = options;
    const { events } = options;
    this.refusals = new PeerRefusals(options.clock, (text) => events.onNotice(text));
    this.liveness = new LivenessSender(options);
    this.#faults = new PeerFaults(options.clock);
    this.#acceptor = new Acceptor(options.self, options.net, options.clock, {
      checkHello: (hello, remote) =>
        this.#faults.checkClone(hello, this.#dialers.get(hello.nodeId)) ??
        events.checkHello(hello, remote),
      onOpen: (link) => {
        const { nodeId: from, kind } = link.hello;
        // A `join` connection may be unauthenticated.
        if (kind === 'join') return;
        this.#identities.set(from, link.hello);
        this.#acceptor.closeReplaced(link);
        // The member is back, so the retry delay would only postpone the link to it.
        if (kind === 'raft') this.#dialers.get(from)?.dialNow();
      },
      onFrame: (link, kind, body) => this.#receive(link, kind, body),
      onLiveness: (key, body) => this.#receiveLiveness(key, body),
      onClose: (link) => {
        const { nodeId: from, kind } = link.hello;
        if (kind !== 'raft') events.onBulkClose(link);
        else if (!this.#acceptor.hasLinkFrom(from)) events.onDown(from, 'in');
      },
      onFault: (remote, cause, reason) =>
        this.refusals.note(cause, hostOf(remote), `connection from ${remote}: ${reason}`),
    });
  }

  /** Rejects with the system's error if the address is not available. Returns the port. */
  listen(at: { host: string; port: number }): Promise<number> {
    return this.#acceptor.listen(at);
  }

  /** Connects to new members and disconnects from removed ones. */
  setMembers(members: readonly MemberAddress[]): void {
    const wanted = new Map(members.map((member) => [member.id, member]));
    for (const [id, dialer] of this.#dialers) {
      const member = wanted.get(id);
      if (member !== undefined && isSameTarget(member, dialer.target)) continue;
      // Frames already queued are still sent; they may contain the entry that removes the member.
      dialer.finish();
      // The closing connection may still be sending pooled buffers, so they cannot be reused.
      this.buffers.abandonHeld();
      this.#dialers.delete(id);
      this.#faults.forget(id);
    }
    for (const member of members) {
      if (!this.#dialers.has(member.id)) this.#dialers.set(member.id, this.#dial(member));
    }
  }

  /** Closes connections to members that are no longer accepted. They are dialed again. */
  recheck(isAccepted: (member: AuthenticatedPeer) => boolean): void {
    this.#acceptor.recheck(isAccepted);
    for (const [id, dialer] of this.#dialers) {
      const identity = this.#identities.get(id);
      if (dialer.up && identity !== undefined && !isAccepted(identity)) dialer.drop();
    }
  }

  /** Reconnects, so that a new handshake tells the member this node's current identity. */
  reconnect(nodeId: string): void {
    this.#dialers.get(nodeId)?.drop();
  }

  isUp(nodeId: string): boolean {
    return this.#dialers.get(nodeId)?.up ?? false;
  }

  /** The members that this node has been unable to connect to for a while. */
  get unreachable(): string[] {
    const since = this.#options.clock.monotonic() - CONNECT_MS_MAX;
    return [...this.#dialers]
      .filter(([, { up, heardAt, createdAt }]) => !up && Math.max(heardAt, createdAt) < since)
      .map(([id]) => id);
  }

  get faults(): { id: string; fault: PeerFault }[] {
    return [...this.#dialers.keys()].flatMap((id) => {
      const fault = this.#faults.of(id);
      return fault === null ? [] : [{ id, fault }];
    });
  }

  /** Milliseconds since the member was last heard from; Infinity if never. */
  silenceOf(nodeId: string): number {
    const heardAt = this.#dialers.get(nodeId)?.heardAt ?? Number.NEGATIVE_INFINITY;
    return this.#options.clock.monotonic() - heardAt;
  }

  /** True while data for this member is waiting to be written to the socket. */
  isSending(nodeId: string): boolean {
    return (this.#dialers.get(nodeId)?.pendingBytes ?? 0) > 0;
  }

  /**
   * True while a write is in progress on any connection. Node completes even a short TLS write only
   * at the end of the event-loop iteration, and holds back later writes until then.
   */
  get isWriting(): boolean {
    for (const dialer of this.#dialers.values()) if (dialer.pendingBytes > 0) return true;
    return false;
  }

  /** No entry is queued or being sent on any connection. */
  get isDrained(): boolean {
    return !this.isWriting && !this.#hasFrames;
  }

  get buffers(): EntryBuffers {
    return this.#acceptor.buffers;
  }

  /** The address a member is connected at; null if it is not connected. */
  endpointOf(nodeId: string): PeerAddress | null {
    const dialer = this.#dialers.get(nodeId);
    return dialer?.up ? dialer.endpoint : null;
  }

  identityOf(nodeId: string): AuthenticatedPeer | null {
    return this.#identities.get(nodeId) ?? null;
  }

  /** Queues a Raft message for this turn. */
  send(message: PeerMessage): void {
    this.#enqueue(message.to, encodeRaft(message));
  }

  /** True if frames wait for `flush`. */
  get hasFrames(): boolean {
    return this.#hasFrames;
  }

  /** Queues a proposal, unless the member is not connected. */
  sendProposal(to: string, proposal: OutgoingBatch): void {
    if (this.isUp(to)) this.#enqueue(to, encodeProposal(proposal));
  }

  /** Queues a complete frame. */
  sendFrame(to: string, frame: Buffer): void {
    this.#enqueue(to, [frame]);
  }

  broadcastHealth(report: HealthReport): void {
    const frame = encodeHealth(report);
    for (const [id, { up }] of this.#dialers) if (up) this.#enqueue(id, [frame]);
  }

  /** Writes the queued frames, with one system call for each member. */
  flush(): void {
    if (!this.#hasFrames) return;
    this.#hasFrames = false;
    for (const [id, frames] of this.#outbox) {
      if (frames === null) continue;
      this.#outbox.set(id, null);
      const sent = this.#dialers.get(id)?.send(frames) ?? false;
      if (!sent) this.#options.events.onUnreachable(id);
    }
  }

  /** Call on every tick, and whenever the term or the leader changes. */
  tick(term: number, leader: string): void {
    this.liveness.tick(term, leader, this.#dialers);
  }

  async close(): Promise<void> {
    await this.liveness.stop();
    for (const dialer of this.#dialers.values()) dialer.close();
    this.#dialers.clear();
    await this.#acceptor.close();
  }

  /** Takes ownership of the array. */
  #enqueue(to: string, frames: Buffer[]): void {
    this.#hasFrames = true;
    const queued = this.#outbox.get(to);
    if (queued) for (const frame of frames) queued.push(frame);
    else this.#outbox.set(to, frames);
  }

  #dial(member: MemberAddress): Dialer {
    const { self, net, clock, events } = this.#options;
    return new Dialer({
      target: { ...member, nodeId: member.id },
      kind: 'raft',
      check: (identity) => events.checkMember(identity),
      self,
      net,
      clock,
      events: {
        onUp: (identity) => {
          this.#identities.set(identity.nodeId, identity);
          this.#faults.forget(identity.nodeId);
          events.onUp(identity);
        },
        onDown: () => events.onDown(member.id, 'out'),
        onRefused: (refusal, key) => {
          const text = `no connection to ${member.id}: ${refusal.reason}`;
          this.refusals.note(refusal.cause, member.id, text);
          events.onRefused(member.id, refusal, key);
        },
        onUnknownHost: (host) => events.onRefused(member.id, unknownHost(member.id, host), ''),
        onFault: (reason) =>
          this.refusals.note('frame', member.id, `invalid data from ${member.id}: ${reason}`),
      },
    });
  }

  /** Liveness messages only count while the member's `raft` connection is open too. */
  #receiveLiveness(key: string, body: Buffer): boolean {
    const { events } = this.#options;
    const from = this.#acceptor.holderOf(key);
    const note = decodeLiveness(body);
    if (from === null || typeof note === 'string' || !events.isKnown(from)) return false;
    if (note.waitsForDisk) {
      this.#faults.noteBlocked(from.nodeId);
      return true;
    }
    this.#dialers.get(from.nodeId)?.noteLiveness(note.inScript);
    this.liveness.received();
    events.onLiveness(from.nodeId, note.term);
    return true;
  }

  #receive(link: AcceptedLink, kind: number, body: Buffer): void {
    const from = link.hello.nodeId;
    const { events } = this.#options;
    if (link.hello.kind === 'bulk') {
      events.onBulkFrame(link, kind, body);
      return;
    }
    const fault =
      link.hello.kind === 'raft'
        ? this.#receiveRaft(link.hello, kind, body)
        : `unexpected frame kind ${kind} on a join connection`;
    if (fault === null) return;
    this.refusals.note('message', from, `invalid message from ${from}: ${fault}`);
    link.close();
  }

  #receiveRaft(hello: Hello, kind: number, body: Buffer): string | null {
    const { events, decodeEntry, nodeId } = this.#options;
    const from = hello.nodeId;
    if (kind === FrameKind.ping) return null;
    const known = events.isKnown(hello);
    if (kind === FrameKind.raft) {
      const message = decodeRaft(body, from, nodeId, decodeEntry);
      if (typeof message === 'string') return message;
      if (!known && !ACCEPTED_FROM_UNKNOWN.has(message.type)) return null;
      events.onMessage(message);
      if (message.type === 'append') {
        this.buffers.holdUntil(body, message.prevIndex + message.entries.length);
      }
      return null;
    }
    if (!known && !KINDS_FROM_UNKNOWN.has(kind)) return null;
    if (kind === FrameKind.propose) {
      const proposal = decodeProposal(body);
      if (typeof proposal === 'string') return proposal;
      events.onProposal(from, proposal);
      return null;
    }
    const frame = decodeControlFrame(kind, body);
    if (typeof frame === 'string') return frame;
    if (frame.kind === FrameKind.diskState && frame.value.failure !== undefined) {
      this.#faults.noteFailure(from, frame.value.failure);
    }
    events.onControlFrame(from, frame);
    return null;
  }
}

function isSameTarget(a: MemberAddress, b: DialTarget): boolean {
  const one = a.alternative;
  const other = b.alternative;
  return (
    a.host === b.host && a.port === b.port && one?.host === other?.host && one?.port === other?.port
  );
}
