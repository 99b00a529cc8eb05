// One end of a simulated TCP connection. Invariants: bytes arrive in the order written; no callback
// runs after onClose; a write to an end that is gone causes a reset, if the path allows it.

import type { Connection } from '../../../src/platform/network/net.js';
import type { LinkProof } from '../../../src/store/platform/members/member-net.js';
import type { Actor, SimEvent } from './events.js';
import type { SimNet } from './net.js';

/** Bytes that the kernels on both sides buffer before `pendingBytes` grows. */
const SOCKET_BUFFERS = 256 * 1024;
const HIGH_WATER_MARK = 16 * 1024;
/** On a slow path bytes arrive in pieces of this size. */
const PACKET_BYTES = 16 * 1024;
/** Prefix of the addresses of clients. */
export const CLIENT_SUBNET = '10.1.';

interface Segment {
  readonly bytes: Buffer;
  /** The last segment in this direction. */
  readonly fin: boolean;
  /** Earliest arrival, microseconds. */
  at: number;
}

export class SimConnection implements Connection {
  readonly actor: Actor;
  readonly host: string;
  readonly otherHost: string;
  readonly port: number;
  readonly local: string;
  readonly remote: string;
  readonly dialed: boolean;
  halfOpen = false;
  syns = 0;
  closed = false;
  isBroken = false;
  /** The other end; null until the handshake is over. */
  other: SimConnection | null = null;
  /** Fingerprint of the dialer's key, for peer connections; see member-net.ts. */
  key = '';
  onProof: ((proof: LinkProof) => void) | null = null;

  readonly #net: SimNet;
  #segments: Segment[] = [];
  #bytes = 0;
  #lastAt = 0;
  #finSent = false;
  #needsDrain = false;
  #delivery: SimEvent | null = null;
  #stalledSince = -1;
  #readingPaused = false;
  #gotFin = false;
  #data: ((chunk: Buffer) => void) | null = null;
  #close: ((error: Error | null) => void) | null = null;
  #drain: (() => void) | null = null;
  #end: (() => void) | null = null;

  constructor(net: SimNet, actor: Actor, local: string, remote: string, dialed: boolean) {
    this.#net = net;
    this.actor = actor;
    this.local = local;
    this.remote = remote;
    this.dialed = dialed;
    this.host = local.slice(0, local.indexOf(':'));
    this.otherHost = remote.slice(0, remote.indexOf(':'));
    this.port = Number(remote.slice(remote.indexOf(':') + 1));
    net.opened(this);
  }

  get pendingBytes(): number {
    return Math.max(0, this.#bytes - SOCKET_BUFFERS);
  }

  write(data: string | Uint8Array): boolean {
    const bytes = typeof data === 'string' ? Buffer.from(data, 'latin1') : asBuffer(data);
    if (this.dialed) this.#net.tap?.(this.host, this.otherHost, this.port, bytes);
    return this.#send(bytes);
  }

  writev(buffers: readonly Uint8Array[]): boolean {
    if (buffers.length === 1) return this.write(buffers[0]!);
    if (this.dialed && this.#net.tap !== null) {
      for (const bytes of buffers) {
        this.#net.tap(this.host, this.otherHost, this.port, bytes);
      }
    }
    return this.#send(Buffer.concat(buffers));
  }

  onData(run: (chunk: Buffer) => void): void {
    this.#data = run;
  }

  onClose(run: (error: Error | null) => void): void {
    this.#close = run;
  }

  onDrain(run: () => void): void {
    this.#drain = run;
  }

  onEnd(run: () => void): void {
    this.#end = run;
  }

  pause(): void {
    this.#readingPaused = true;
  }

  resume(): void {
    this.#readingPaused = false;
    this.other?.retransmit();
  }

  end(): void {
    this.#sendFin();
    if (this.#gotFin) this.#closeSoon(null);
  }

  destroy(): void {
    if (this.closed) return;
    this.#sendFin();
    this.#closeSoon(null);
  }

  /** Ends the connection on this side with an error. The other side is not told. */
  break(code: string): void {
    const error: NodeJS.ErrnoException = new Error(`simulated ${code}`);
    error.code = code;
    this.#closeSoon(error);
  }

  /** The host lost power: the other side is not told. */
  losePower(): void {
    this.closed = true;
    this.#net.closed(this);
    this.#dropSegments();
  }

  /** The path changed: waiting segments are sent again after TCP's retransmission timeout. */
  retransmit(): void {
    if (this.#segments.length === 0) return;
    if (this.#delivery !== null && this.#stalledSince < 0) return;
    const wait = this.#stalledSince < 0 ? 0 : this.#net.rng.below(200_000);
    this.#stalledSince = -1;
    this.#deliverAfter(wait);
  }

  /**
   * The process at the other end is gone. Data in flight reaches its kernel, or nothing after a
   * power cut.
   */
  receiverGone(): void {
    if (this.#delivery !== null) this.#deliverAfter(this.#delivery.at - this.#net.events.now);
  }

  #send(bytes: Buffer): boolean {
    if (this.closed || this.#finSent || bytes.length === 0) return true;
    const isSlow = this.#net.options.bytesPerMs < Number.POSITIVE_INFINITY;
    const size = isSlow ? PACKET_BYTES : bytes.length;
    for (let at = 0; at < bytes.length; at += size) {
      this.#queue({ bytes: bytes.subarray(at, at + size), fin: false, at: 0 });
    }
    const hasRoom = this.#bytes < SOCKET_BUFFERS + HIGH_WATER_MARK;
    if (!hasRoom) this.#needsDrain = true;
    return hasRoom;
  }

  #sendFin(): void {
    if (this.closed || this.#finSent) return;
    this.#finSent = true;
    this.#queue({ bytes: EMPTY_BUFFER, fin: true, at: 0 });
  }

  #queue(segment: Segment): void {
    const { events, options } = this.#net;
    const transfer = (1000 * segment.bytes.length) / options.bytesPerMs;
    segment.at = Math.max(events.now + this.#net.delay(), this.#lastAt) + Math.round(transfer);
    this.#lastAt = segment.at;
    this.#segments.push(segment);
    this.#bytes += segment.bytes.length;
    if (this.#delivery === null && this.#stalledSince < 0) {
      this.#deliverAfter(segment.at - events.now);
    }
  }

  #deliverAfter(wait: number): void {
    const { events } = this.#net;
    if (this.#delivery !== null) this.#delivery.run = null;
    const receiver = this.other?.actor ?? events.world;
    // If the process is gone, the kernel answers.
    const actor = receiver.alive ? receiver : events.world;
    this.#delivery = events.schedule(wait, actor, this.#deliver);
    this.#delivery.fromClient = this.host.startsWith(CLIENT_SUBNET);
  }

  readonly #deliver = (): void => {
    this.#delivery = null;
    const { other } = this;
    const first = this.#segments[0];
    if (first === undefined) return;
    if (other === null) {
      this.#deliverAfter(10_000);
      return;
    }
    if (this.#isBlocked()) return;
    if (other.closed) {
      this.#dropSegments();
      if (!this.closed) this.#answerWithReset();
      return;
    }
    if (other.#readingPaused && !first.fin) return;
    this.#deliverTo(other);
    if (this.#segments.length > 0) {
      const { now } = this.#net.events;
      this.#deliverAfter(Math.max(this.#pieceDelay(), this.#segments[0]!.at - now));
    } else if (this.closed) {
      this.#net.closed(this);
    }
  };

  /** True when the path is blocked now; delivery is then retried later. */
  #isBlocked(): boolean {
    const { events, options } = this.#net;
    const blocked = this.#net.blocked(this.host, this.otherHost);
    if (blocked === null) {
      this.#stalledSince = -1;
      return false;
    }
    if (this.#stalledSince < 0) this.#stalledSince = events.now;
    if (events.now - this.#stalledSince >= options.timeoutMicros) {
      this.#dropSegments();
      if (!this.closed) this.break('ETIMEDOUT');
      else this.#net.closed(this);
      return true;
    }
    const wait = Math.min(blocked, options.timeoutMicros);
    this.#delivery = events.schedule(wait, events.world, () => {
      this.#delivery = null;
      if (this.#segments.length > 0) this.#deliverAfter(0);
    });
    return true;
  }

  #answerWithReset(): void {
    const { events } = this.#net;
    if (this.#net.blocked(this.otherHost, this.host) !== null) return;
    events.schedule(this.#net.delay(), events.world, () => {
      if (!this.closed) this.break('ECONNRESET');
    });
  }

  /** Delivers the bytes that have arrived by now, whole or only a part of them. */
  #deliverTo(other: SimConnection): void {
    const { events } = this.#net;
    const chunk = this.#takeArrived(events.now);
    if (chunk.length > 0) {
      this.#bytes -= chunk.length;
      events.mix(chunk.length);
      this.#maybeDrain();
      other.#data?.(chunk);
    }
    if (this.#segments[0]?.fin === true && this.#segments[0].at <= events.now && !other.closed) {
      this.#segments.shift();
      other.#onFin();
    }
  }

  #takeArrived(now: number): Buffer {
    const segments = this.#segments;
    const { pieceMax } = this.#net.options;
    let count = 0;
    while (count < segments.length && segments[count]!.at <= now && !segments[count]!.fin) count++;
    if (count === 0) return EMPTY_BUFFER;
    const taken = segments.splice(0, count);
    const all = count === 1 ? taken[0]!.bytes : Buffer.concat(taken.map(({ bytes }) => bytes));
    if (pieceMax === 0 || this.#net.calm || all.length <= 1) return all;
    const piece = 1 + this.#net.rng.below(Math.max(pieceMax, all.length >> 2));
    if (piece >= all.length) return all;
    segments.unshift({ bytes: all.subarray(piece), fin: false, at: now });
    return all.subarray(0, piece);
  }

  #pieceDelay(): number {
    return this.#net.options.pieceMax === 0 ? 0 : this.#net.rng.below(50);
  }

  #maybeDrain(): void {
    if (!this.#needsDrain || this.#bytes > SOCKET_BUFFERS || this.closed) return;
    this.#needsDrain = false;
    const run = (): void => {
      if (!this.closed) this.#drain?.();
    };
    this.#net.events.schedule(0, this.actor, run);
  }

  #onFin(): void {
    if (this.closed) return;
    this.#gotFin = true;
    if (this.#finSent) {
      this.#closeSoon(null);
    } else if (this.halfOpen && this.#end !== null) {
      this.#end();
    } else {
      this.#sendFin();
      this.#closeSoon(null);
    }
  }

  /** Only onClose is called after this. Bytes already written are still delivered. */
  #closeSoon(error: Error | null): void {
    if (this.closed) return;
    this.closed = true;
    if (this.#segments.length === 0) this.#net.closed(this);
    if (error !== null) this.#dropSegments();
    this.#net.events.schedule(1, this.actor, () => this.#close?.(error));
  }

  #dropSegments(): void {
    this.isBroken = true;
    this.#segments = [];
    this.#bytes = 0;
    if (this.#delivery !== null) this.#delivery.run = null;
    this.#delivery = null;
    this.#net.closed(this);
  }
}

const EMPTY_BUFFER = Buffer.alloc(0);

function asBuffer(data: Uint8Array): Buffer {
  return Buffer.from(data.buffer, data.byteOffset, data.byteLength);
}
