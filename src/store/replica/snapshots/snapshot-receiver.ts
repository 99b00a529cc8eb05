// Receives a snapshot from another member into a temporary file, and hands it over when it is
// complete and synced.
//
// One snapshot is received at a time. A new stream from the same sender replaces the current
// stream. Another sender needs a newer term or a stalled stream, or two senders would keep
// displacing each other.
//
// A partial file is kept for a while so that its sender can resume. Each chunk is acknowledged with
// the file size, for flow control. The acknowledgement is repeated as a keep-alive while the
// snapshot loads, and then the sender gets the result.

import type { Clock, Timer } from '../../../platform/time/clock.js';
import type { AcceptedLink } from '../../peer/acceptor.js';
import { FrameKind } from '../../peer/frame.js';
import {
  decodeBegin,
  decodeChunk,
  encodeProgress,
  encodeSnapshotAck,
  isSameSnapshot,
  type SnapshotBegin,
} from '../../peer/snapshot-codec.js';
import type { SnapshotSink } from '../../storage/snapshot-sink.js';

export interface ReceivedSnapshot {
  readonly from: string;
  readonly begin: SnapshotBegin;
  readonly sink: SnapshotSink;
}

/** An incomplete snapshot on disk. */
interface PartialFile {
  readonly from: string;
  readonly begin: SnapshotBegin;
  readonly sink: SnapshotSink;
  /** Bytes in the file. */
  received: number;
}

interface Transfer {
  readonly link: AcceptedLink;
  readonly part: PartialFile;
  /** Monotonic ms of its last frame. */
  progressAt: number;
  /** Writes frames to disk one after another. */
  work: Promise<void>;
}

export interface ReceiverPort {
  readonly clock: Clock;
  /** This node's term. Streams of an older term are refused. */
  term(): number;
  hasRoomFor(bytes: number): boolean;
  createSink(): Promise<SnapshotSink>;
  /** Takes ownership of a complete, durable snapshot. Resolves with an error message or ''. */
  onReceived(snapshot: ReceivedSnapshot): Promise<string>;
  /** The stream broke. */
  onFailed(from: string, reason: string): void;
  /** A frame is out of order, damaged or unwanted: the connection is closed. */
  onRefused(from: string, reason: string): void;
}

/** A complete snapshot that is being loaded, and the links that wait for the outcome. */
interface LoadingSnapshot {
  readonly from: string;
  readonly begin: SnapshotBegin;
  readonly links: Set<AcceptedLink>;
}

const KEEP_ALIVE_MS = 1000;
/** A stream without frames for this long may be replaced by another sender's, ms. */
const STALLED_MS = 10_000;
/** How long a partial file is kept for resuming. */
const RESUME_WINDOW_MS = 120_000;

export class SnapshotReceiver {
  readonly #port: ReceiverPort;
  #incoming: Transfer | null = null;
  #openingLink: AcceptedLink | null = null;
  #loading: LoadingSnapshot | null = null;
  /** The partial file from an interrupted stream. */
  #resumable: PartialFile | null = null;
  #resumeTimer: Timer | null = null;
  #lastChunkAt = Number.NEGATIVE_INFINITY;

  constructor(port: ReceiverPort) {
    this.#port = port;
  }

  /** True while chunks arrive, and during a short interruption. */
  get isReceiving(): boolean {
    return this.#port.clock.monotonic() - this.#lastChunkAt < STALLED_MS;
  }

  onFrame(link: AcceptedLink, kind: number, body: Buffer): void {
    if (kind === FrameKind.snapshotBegin) {
      void this.#beginTransfer(link, body);
      return;
    }
    // The snapshot is complete already.
    if (this.#loading?.links.has(link)) return;
    const incoming = this.#incoming;
    if (incoming === null || incoming.link !== link) {
      this.#refuse(link, 'snapshot frame without a header');
      return;
    }
    incoming.progressAt = this.#port.clock.monotonic();
    this.#lastChunkAt = incoming.progressAt;
    link.pause();
    const step = async (): Promise<void> => {
      await this.#writeFrame(incoming, kind, body);
      link.resume();
    };
    incoming.work = incoming.work.then(step).catch((error) => this.#fail(incoming, String(error)));
  }

  onClose(link: AcceptedLink): void {
    if (this.#openingLink === link) this.#openingLink = null;
    this.#loading?.links.delete(link);
    const incoming = this.#incoming;
    if (incoming?.link !== link) return;
    incoming.progressAt = Number.NEGATIVE_INFINITY;
    incoming.work = incoming.work.then(() => this.#suspendTransfer(incoming));
  }

  async #beginTransfer(link: AcceptedLink, body: Buffer): Promise<void> {
    const begin = decodeBegin(body);
    const fault = typeof begin === 'string' ? begin : this.#checkTerm(begin);
    if (fault !== null || typeof begin === 'string') {
      this.#refuse(link, fault ?? 'refused');
      return;
    }
    const loading = this.#loading;
    if (loading?.from === link.hello.nodeId && isSameSnapshot(loading.begin, begin)) {
      loading.links.add(link);
      link.send(encodeProgress(begin.bytes));
      return;
    }
    const rival = this.#competingSender(link, begin);
    if (rival !== null) {
      this.#refuse(link, `a snapshot of ${rival} is on its way`);
      return;
    }
    const partial = this.#incoming?.part ?? this.#resumable;
    if (!this.#port.hasRoomFor(begin.bytes - (partial?.received ?? 0))) {
      this.#refuse(link, `the disk has no room for ${begin.bytes} bytes`);
      return;
    }
    link.pause();
    const before = this.#incoming;
    this.#openingLink = link;
    if (before !== null) {
      before.link.close();
      await before.work.then(() => this.#suspendTransfer(before));
    }
    const part = await this.#openPartialFile(link.hello.nodeId, begin);
    if (this.#openingLink !== link) {
      this.#keepForResume(part);
      return;
    }
    this.#openingLink = null;
    const progressAt = this.#port.clock.monotonic();
    this.#incoming = { link, part, progressAt, work: Promise.resolve() };
    link.send(encodeProgress(part.received));
    link.resume();
  }

  #checkTerm(begin: SnapshotBegin): string | null {
    const term = this.#port.term();
    return begin.term < term ? `snapshot of term ${begin.term}, this node is in ${term}` : null;
  }

  /** Returns the sender of an active stream that takes precedence over the new stream, or null. */
  #competingSender({ hello }: AcceptedLink, { term }: SnapshotBegin): string | null {
    const present = this.#incoming;
    if (present === null) return null;
    const { from, begin } = present.part;
    if (from === hello.nodeId || term > begin.term) return null;
    const silentMs = this.#port.clock.monotonic() - present.progressAt;
    return silentMs < STALLED_MS ? from : null;
  }

  /** Returns the sender's resumable partial file, or creates a new file. */
  async #openPartialFile(from: string, begin: SnapshotBegin): Promise<PartialFile> {
    const left = this.#takeResumable();
    if (left !== null && left.from === from && isSameSnapshot(left.begin, begin)) {
      return { ...left, begin };
    }
    if (left !== null) await left.sink.abort();
    return { from, begin, sink: await this.#port.createSink(), received: 0 };
  }

  async #writeFrame(incoming: Transfer, kind: number, body: Buffer): Promise<void> {
    if (this.#incoming !== incoming) return;
    if (kind === FrameKind.snapshotEnd) {
      await this.#finishTransfer(incoming);
      return;
    }
    const chunk = kind === FrameKind.snapshotChunk ? decodeChunk(body) : 'unexpected frame';
    if (typeof chunk === 'string') {
      this.#fail(incoming, chunk);
      return;
    }
    const { offset, bytes } = chunk;
    const { part, link } = incoming;
    if (offset !== part.received || offset + bytes.length > part.begin.bytes) {
      this.#fail(incoming, `chunk at ${offset}, expected ${part.received}`);
      return;
    }
    await part.sink.write([bytes]);
    part.received += bytes.length;
    link.send(encodeProgress(part.received));
  }

  async #finishTransfer(incoming: Transfer): Promise<void> {
    const { link, part } = incoming;
    const { from, begin, sink, received } = part;
    if (received !== begin.bytes) {
      this.#fail(incoming, `ended at ${received} of ${begin.bytes} bytes`);
      return;
    }
    await sink.finish();
    this.#incoming = null;
    void this.#loadAndAcknowledge({ from, begin, links: new Set([link]) }, sink);
  }

  async #loadAndAcknowledge(loading: LoadingSnapshot, sink: SnapshotSink): Promise<void> {
    const { from, begin, links } = loading;
    this.#loading = loading;
    const alive = this.#port.clock.every(KEEP_ALIVE_MS, () => {
      for (const link of links) link.send(encodeProgress(begin.bytes));
    });
    const reason = await this.#port.onReceived({ from, begin, sink });
    alive.cancel();
    if (this.#loading === loading) this.#loading = null;
    for (const link of links) link.send(encodeSnapshotAck(reason));
  }

  /** The stream broke. The sender can continue with what was received. */
  #suspendTransfer(incoming: Transfer): void {
    if (this.#incoming !== incoming) return;
    this.#incoming = null;
    const { part, link } = incoming;
    const reason = `connection lost after ${part.received} of ${part.begin.bytes} bytes`;
    this.#port.onFailed(link.hello.nodeId, reason);
    this.#keepForResume(part);
  }

  #keepForResume(part: PartialFile): void {
    void this.#takeResumable()?.sink.abort();
    this.#resumable = part;
    this.#resumeTimer = this.#port.clock.after(RESUME_WINDOW_MS, () => {
      void this.#takeResumable()?.sink.abort();
    });
  }

  #takeResumable(): PartialFile | null {
    const left = this.#resumable;
    this.#resumable = null;
    this.#resumeTimer?.cancel();
    this.#resumeTimer = null;
    return left;
  }

  /** Discards the partial file after a protocol or disk error. */
  #fail(incoming: Transfer, reason: string): void {
    if (this.#incoming !== incoming) return;
    this.#incoming = null;
    // A chunk may still be being written to the file.
    incoming.work = incoming.work.then(() => incoming.part.sink.abort());
    this.#refuse(incoming.link, reason);
  }

  /** Removes partial files, whose names a restarted node may reuse. Close the links first. */
  async close(): Promise<void> {
    await this.#incoming?.work;
    await this.#takeResumable()?.sink.abort();
  }

  #refuse(link: AcceptedLink, reason: string): void {
    this.#port.onRefused(link.hello.nodeId, reason);
    link.send(encodeSnapshotAck(reason));
    link.close();
  }
}
