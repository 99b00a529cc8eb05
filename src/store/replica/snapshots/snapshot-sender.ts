// Sends a snapshot file to a member over a connection of its own, so that it does not delay
// heartbeats. After a broken connection it continues where the member's copy ends; the open file
// stays readable even if the snapshot is replaced. A limited window is in flight. Without progress
// the attempt fails, and the core asks for another one if the member still needs it.

import { type Disk, type DiskFile, readBytes } from '../../../platform/files/disk.js';
import type { Timer } from '../../../platform/time/clock.js';
import { Dialer, type DialerOptions } from '../../peer/dialer.js';
import { FrameKind } from '../../peer/frame.js';
import type { MemberAddress } from '../../peer/links.js';
import {
  decodeProgress,
  decodeSnapshotAck,
  encodeBegin,
  encodeChunk,
  encodeEnd,
  type SnapshotBegin,
} from '../../peer/snapshot-codec.js';

/** Maximum number of unacknowledged chunks. */
const WINDOW_CHUNKS = 8;
/** The attempt fails after this time without progress, ms. */
const STALL_MS_MAX = 10_000;
const CHECKSUM_BYTES = 8;
/** Blocks sending on a new connection until the receiver reports its resume offset. */
const OFFSET_UNKNOWN = Number.POSITIVE_INFINITY;

export interface SendOptions extends Pick<DialerOptions, 'self' | 'check' | 'net' | 'clock'> {
  readonly to: MemberAddress;
  readonly begin: Omit<SnapshotBegin, 'checksum'>;
  readonly path: string;
  /** Bytes read and sent at a time. */
  readonly chunkBytes: number;
  readonly disk: Disk;
  /** Polled about once per second. Returning false cancels the transfer. */
  readonly wanted: () => boolean;
}

/** Resolves with an error message, or '' on success. Never rejects. */
export async function sendSnapshot(options: SendOptions): Promise<string> {
  let file: DiskFile;
  try {
    file = await options.disk.open(options.path, { create: false });
  } catch (error) {
    return `snapshot file: ${String(error)}`;
  }
  try {
    const { bytes } = options.begin;
    const tail = await readBytes(file, Math.max(0, bytes - CHECKSUM_BYTES), CHECKSUM_BYTES);
    const begin = { ...options.begin, checksum: tail.toString('hex') };
    return await new SnapshotSender(options, begin, file).outcome;
  } catch (error) {
    return `snapshot file: ${String(error)}`;
  } finally {
    await file.close();
  }
}

class SnapshotSender {
  readonly outcome: Promise<string>;
  readonly #options: SendOptions;
  readonly #begin: SnapshotBegin;
  readonly #file: DiskFile;
  readonly #dialer: Dialer;
  readonly #stallTimer: Timer;
  #resolveOutcome: (outcome: string) => void = () => {};
  #finished = false;
  /** Number of the connection in use; 0 if there is none. */
  #connectionId = 0;
  #connectionCount = 0;
  #stallReason = 'no connection';
  #ackedBytes = 0;
  #sent = 0;
  #reading = false;
  #endFrameSent = false;
  #progressAt: number;

  constructor(options: SendOptions, begin: SnapshotBegin, file: DiskFile) {
    const { to, self, net, check, clock } = options;
    this.#options = options;
    this.#begin = begin;
    this.#file = file;
    this.#progressAt = clock.monotonic();
    this.outcome = new Promise((resolve) => {
      this.#resolveOutcome = resolve;
    });
    this.#dialer = new Dialer({
      target: { nodeId: to.id, host: to.host, port: to.port },
      kind: 'bulk',
      self,
      check,
      net,
      clock,
      events: {
        onUp: () => this.#onConnected(),
        onDown: () => {
          this.#connectionId = 0;
          this.#sent = OFFSET_UNKNOWN;
          this.#stallReason = 'connection lost';
        },
        onRefused: ({ reason }) => this.#end(reason),
        onFault: (reason) => this.#end(reason),
        onFrame: (kind, body) => this.#receive(kind, body),
      },
    });
    this.#stallTimer = clock.every(STALL_MS_MAX / 10, () => this.#checkProgress());
  }

  #onConnected(): void {
    this.#connectionId = ++this.#connectionCount;
    this.#endFrameSent = false;
    this.#stallReason = 'the receiver is not responding';
    this.#sent = OFFSET_UNKNOWN;
    this.#dialer.send([encodeBegin(this.#begin)]);
  }

  #receive(kind: number, body: Buffer): void {
    if (kind === FrameKind.snapshotEnd) {
      this.#end(decodeSnapshotAck(body));
      return;
    }
    if (kind !== FrameKind.snapshotProgress) return;
    const offset = decodeProgress(body);
    const first = this.#sent === OFFSET_UNKNOWN;
    if (
      typeof offset === 'string' ||
      offset > this.#begin.bytes ||
      (!first && offset > this.#sent)
    ) {
      this.#end(typeof offset === 'string' ? offset : `progress to ${offset} is impossible`);
      return;
    }
    if (first) this.#sent = offset;
    this.#ackedBytes = offset;
    this.#progressAt = this.#options.clock.monotonic();
    void this.#fillWindow();
  }

  async #fillWindow(): Promise<void> {
    if (this.#reading) return;
    this.#reading = true;
    const { bytes } = this.#begin;
    const size = this.#options.chunkBytes;
    const window = (): number => Math.min(bytes, this.#ackedBytes + size * WINDOW_CHUNKS);
    try {
      while (!this.#finished && this.#sent < window()) {
        const connection = this.#connectionId;
        const offset = this.#sent;
        const chunk = await readBytes(this.#file, offset, Math.min(size, bytes - offset));
        if (chunk.length === 0) throw new Error(`the file ends at ${offset} of ${bytes} bytes`);
        // On a new connection the member says where to continue.
        if (connection !== this.#connectionId || this.#sent !== offset) continue;
        this.#dialer.send(encodeChunk(offset, chunk));
        this.#sent = offset + chunk.length;
      }
      if (this.#sent === bytes && !this.#endFrameSent && !this.#finished) {
        this.#endFrameSent = true;
        this.#dialer.send([encodeEnd()]);
      }
    } catch (error) {
      this.#end(`reading the snapshot: ${String(error)}`);
    } finally {
      this.#reading = false;
    }
  }

  #checkProgress(): void {
    if (!this.#options.wanted()) this.#end('the snapshot is no longer needed');
    if (this.#options.clock.monotonic() - this.#progressAt >= STALL_MS_MAX)
      this.#end(this.#stallReason);
  }

  #end(outcome: string): void {
    if (this.#finished) return;
    this.#finished = true;
    this.#stallTimer.cancel();
    this.#dialer.close();
    this.#resolveOutcome(outcome);
  }
}
