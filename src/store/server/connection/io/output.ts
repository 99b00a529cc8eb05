// Buffers a connection's replies and writes them once per turn. Commands pause while more than
// OUTPUT_HIGH bytes are unsent, or earlier if client memory is scarce. The connection is closed
// above client-output-buffer-limit, or above OUTPUT_LIMIT if that is unlimited.

import { assert } from '../../../../base/assert.js';
import { putLatin1 } from '../../../../base/text/latin1.js';
import type { Connection } from '../../../../platform/network/net.js';
import { elementsOf, encodeLongReply, encodeReply, headerOf } from '../../../resp/encoder.js';
import { EncodedList, LONG_REPLY_BYTES, OK, type Reply } from '../../../resp/reply.js';
import { SharedPush } from '../../../resp/shared-push.js';
import type { WireBuffer } from '../../../resp/wire-buffer.js';
import type { OutputLimit } from '../../../settings/redis-kinds.js';
import type { Server } from '../../server.js';

/**
 * Flush early at this many characters. At twice the size, V8 and malloc would each map new memory
 * for every write.
 */
const FLUSH_THRESHOLD_CHARS = 64 * 1024;
/** Writes of at least this many bytes count against the time slice. */
const LARGE_WRITE_BYTES = 64 * 1024;
/** High-water mark: commands pause above this many unsent bytes. */
const OUTPUT_HIGH = 1024 * 1024;
/** The mark while client memory is scarce. It exceeds a socket's own, so a drain event follows. */
const SCARCE_OUTPUT_HIGH = 128 * 1024;
/** Fallback limit in bytes, where Redis has none by default. */
const OUTPUT_LIMIT = 256 * 1024 * 1024;

/** What Output needs from its connection. */
export interface OutputOwner {
  readonly server: Server & { readonly isClientMemoryScarce: boolean };
  readonly replyMode: { readonly protocol: 2 | 3 };
  readonly closed: boolean;
  readonly subscribed: boolean;
  readonly isReplica: boolean;
  /** Asks for a call of `flush` at the end of the turn. */
  needsFlush(): void;
  /** Charges a large write to the time slice. */
  chargeOutput(bytes: number): void;
  /** No more commands may run until the connection has drained. */
  holdOutput(): void;
  /** Closes the connection immediately, and logs `why`. */
  disconnect(why: string): void;
}

const LIMIT_REASON = 'is not reading its replies: see client-output-buffer-limit';

/** Replies of these sizes go through `staging`. As text they would be copied three times. */
const STAGED_BYTES_MIN = 512;
const STAGED_BYTES_MAX = 64 * 1024;
const CURSOR_DIGITS_MAX = 20;
/** Holds the start of one connection's pending output. The RESP3 form of a list may be longer. */
const staging = Buffer.allocUnsafeSlow(FLUSH_THRESHOLD_CHARS + 2 * STAGED_BYTES_MAX);
let stagingOwner: Output | null = null;

export class Output {
  readonly #owner: OutputOwner;
  readonly #connection: Connection;
  /** The bytes in `staging`, which precede #pendingText. */
  #stagedBytes = 0;
  #pendingText = '';
  /** Pushes that wait for the reply to the write that has caused them. */
  readonly #deferredPushes: (Reply | SharedPush)[] = [];
  /** The writes that wait for `resume`; null unless the output is paused. */
  #paused: { readonly parts: Buffer[]; bytes: number } | null = null;
  /** Total bytes written to the connection. */
  sentBytes = 0;
  /** ms since 1970 at which the soft limit was first seen exceeded; 0 while it is not. */
  #softLimitSince = 0;

  constructor(owner: OutputOwner, connection: Connection) {
    this.#owner = owner;
    this.#connection = connection;
  }

  /** Bytes of replies not yet accepted by the kernel. */
  get bytes(): number {
    return this.#bufferedBytes + this.#connection.pendingBytes;
  }

  /** The number of bytes of all replies so far, whether written or buffered. */
  get offset(): number {
    return this.sentBytes + this.#bufferedBytes;
  }

  get #bufferedBytes(): number {
    return this.#stagedBytes + this.#pendingText.length + (this.#paused?.bytes ?? 0);
  }

  /** Keeps the buffered output, and all later output, from the socket. */
  pause(): void {
    this.#paused ??= { parts: [], bytes: 0 };
    if (this.#stagedBytes === 0) return;
    this.#pendingText = staging.latin1Slice(0, this.#stagedBytes) + this.#pendingText;
    this.#releaseStaging();
  }

  resume(): void {
    assert(this.#paused !== null, 'only paused output resumes');
    const { parts, bytes } = this.#paused;
    this.#paused = null;
    if (bytes > 0) this.#write(parts, bytes);
  }

  append(reply: Reply): void {
    try {
      if (typeof reply === 'object' && reply !== OK) {
        this.#appendObject(reply);
      } else if (typeof reply === 'string' && this.#mayStage(reply.length)) {
        this.#stage(`$${reply.length}\r\n`, reply, '\r\n');
      } else if (typeof reply === 'string' && reply.length >= LONG_REPLY_BYTES) {
        this.#appendLongString(reply);
      } else {
        this.#appendText(encodeReply(reply, this.#owner.replyMode.protocol));
      }
    } catch (error) {
      this.#dropOversizedReply(error);
    }
  }

  #appendObject(reply: Reply): void {
    const { protocol } = this.#owner.replyMode;
    // The scan commands reply with a cursor and a list.
    const isPage = Array.isArray(reply) && reply.length === 2 && isCursor(reply[0]);
    const list: Reply = isPage ? reply[1] : reply;
    if (list instanceof EncodedList && this.#mayStage(list.wire.length)) {
      const cursor = isPage ? `*2\r\n${encodeReply(reply[0], protocol)}` : '';
      this.#stage(cursor + headerOf(list, protocol), elementsOf(list, protocol), '');
      return;
    }
    this.#appendUnstaged(reply);
  }

  #appendUnstaged(reply: Reply): void {
    const { protocol } = this.#owner.replyMode;
    const long = encodeLongReply(reply, protocol);
    if (long === null) this.#appendText(encodeReply(reply, protocol));
    else this.#appendBuffers(long);
  }

  /** Passes the string on as it is, so that the connection can send it without a copy. */
  #appendLongString(text: string): void {
    if (this.#paused !== null) {
      this.#appendUnstaged(text);
      return;
    }
    this.flush();
    const parts = [`$${text.length}\r\n`, text, '\r\n'];
    const size = parts.reduce((sum, { length }) => sum + length, 0);
    if (!this.#admit(size)) return;
    for (const part of parts) this.#connection.write(part);
    this.#applyBackpressure(size);
  }

  #mayStage(bytes: number): boolean {
    if (bytes < STAGED_BYTES_MIN || bytes > STAGED_BYTES_MAX || this.#paused !== null) return false;
    return this.#stagedBytes > 0 || this.#connection.canTryWrite === true;
  }

  #stage(header: string, body: string | WireBuffer, trailer: string): void {
    while (stagingOwner !== null && stagingOwner !== this) stagingOwner.flush();
    if (this.#isEmpty) this.#owner.needsFlush();
    stagingOwner = this;
    this.#stageText(this.#pendingText);
    this.#pendingText = '';
    this.#stageText(header);
    if (typeof body === 'string') {
      this.#stageText(body);
    } else {
      const { length } = body;
      body.moveTo(staging, this.#stagedBytes);
      this.#stagedBytes += length;
    }
    this.#stageText(trailer);
    if (this.#stagedBytes >= FLUSH_THRESHOLD_CHARS) this.flush();
  }

  #stageText(text: string): void {
    putLatin1(staging, this.#stagedBytes, text);
    this.#stagedBytes += text.length;
  }

  get #isEmpty(): boolean {
    return this.#stagedBytes === 0 && this.#pendingText === '';
  }

  appendShared(push: SharedPush): void {
    try {
      const encoded = push.encoded(this.#owner.replyMode.protocol);
      if (typeof encoded === 'string') this.#appendText(encoded);
      else this.#appendBuffers([encoded]);
    } catch (error) {
      this.#dropOversizedReply(error);
    }
  }

  hold(push: Reply | SharedPush): void {
    this.#deferredPushes.push(push);
  }

  appendHeld(): void {
    if (this.#deferredPushes.length === 0) return;
    for (const push of this.#deferredPushes.splice(0)) {
      if (this.#owner.closed) return;
      if (push instanceof SharedPush) this.appendShared(push);
      else this.append(push);
    }
  }

  /** Disconnects a client whose reply exceeds V8's maximum string length. */
  #dropOversizedReply(error: unknown): void {
    if (!(error instanceof RangeError)) throw error;
    this.#owner.disconnect('has asked for a reply of more than 512 MB');
  }

  #appendText(added: string): void {
    const wasEmpty = this.#isEmpty;
    this.#pendingText += added;
    if (wasEmpty) this.#owner.needsFlush();
    if (this.#stagedBytes + this.#pendingText.length >= FLUSH_THRESHOLD_CHARS) this.flush();
  }

  appendBytes(parts: readonly Buffer[]): void {
    if (parts.length > 0) this.#appendBuffers(parts);
  }

  #appendBuffers(parts: readonly Buffer[]): void {
    this.flush();
    const size = parts.reduce((sum, { length }) => sum + length, 0);
    this.#write(parts, size);
  }

  /** Hands the replies to the socket. */
  flush(): void {
    if (this.#stagedBytes > 0) this.#flushStaged();
    const text = this.#pendingText;
    if (text === '') return;
    this.#pendingText = '';
    this.#write(text, text.length);
  }

  /**
   * Like flush(), but the kernel holds back the last byte until the connection ends, and sends it
   * with the FIN. A client that has its whole reply then also knows that it must reconnect.
   */
  flushBeforeEnd(): void {
    const lastByte = this.#pendingText.slice(-1);
    this.#pendingText = this.#pendingText.slice(0, -1);
    this.#connection.coalesceWrites?.();
    this.flush();
    if (lastByte !== '' && !this.#owner.closed) this.#write(lastByte, 1);
  }

  #flushStaged(): void {
    assert(stagingOwner === this, "a connection never sends another one's staged replies");
    if (this.#stagedBytes + this.#pendingText.length <= staging.length) {
      this.#stageText(this.#pendingText);
      this.#pendingText = '';
    }
    const size = this.#stagedBytes;
    this.#releaseStaging();
    if (!this.#admit(size)) return;
    const sent = this.#connection.tryWrite!(staging, size);
    if (sent < size) this.#connection.write(staging.latin1Slice(sent, size));
    this.#applyBackpressure(size);
  }

  #releaseStaging(): void {
    this.#stagedBytes = 0;
    if (stagingOwner === this) stagingOwner = null;
  }

  #write(data: string | readonly Buffer[], size: number): void {
    if (this.#paused !== null) {
      const parts = typeof data === 'string' ? [Buffer.from(data, 'latin1')] : data;
      for (const part of parts) this.#paused.parts.push(part);
      this.#paused.bytes += size;
      return;
    }
    if (!this.#admit(size)) return;
    if (typeof data === 'string') this.#connection.write(data);
    else this.#connection.writev(data);
    this.#applyBackpressure(size);
  }

  /** Counts a write. As in Redis, output that exceeds the hard limit is not sent at all. */
  #admit(size: number): boolean {
    const { hard } = this.#bufferLimits();
    if (hard > 0 && size + this.#connection.pendingBytes > hard) {
      this.#owner.disconnect(LIMIT_REASON);
      return false;
    }
    this.#owner.server.stats.bytesOut += size;
    this.sentBytes += size;
    return true;
  }

  /** Call after a write of `size` bytes. */
  #applyBackpressure(size: number): void {
    if (size >= LARGE_WRITE_BYTES) this.#owner.chargeOutput(size);
    const pending = this.#connection.pendingBytes;
    if (pending <= SCARCE_OUTPUT_HIGH) return;
    if (pending <= OUTPUT_HIGH && !this.#owner.server.isClientMemoryScarce) return;
    this.#owner.holdOutput();
    // Without a configured limit, one reply may have any size, but a backlog of several may not.
    if (pending > OUTPUT_LIMIT && pending > size) this.#owner.disconnect(LIMIT_REASON);
  }

  /** To be called once a second. `now`: ms since 1970. */
  check(now: number): void {
    const pending = this.#connection.pendingBytes;
    const { soft, softSeconds } = this.#bufferLimits();
    if (soft === 0 || pending <= soft) this.#softLimitSince = 0;
    else if (this.#softLimitSince === 0) this.#softLimitSince = now;
    else if (now - this.#softLimitSince >= softSeconds * 1000) this.#owner.disconnect(LIMIT_REASON);
  }

  clear(): void {
    this.#releaseStaging();
    this.#pendingText = '';
  }

  #bufferLimits(): OutputLimit {
    const { server, subscribed, isReplica } = this.#owner;
    const { normal, slave, pubsub } = server.settings.values.clientOutputBufferLimit;
    if (isReplica) return slave;
    return subscribed ? pubsub : normal;
  }
}

function isCursor(reply: Reply): boolean {
  return typeof reply === 'string' && reply.length <= CURSOR_DIGITS_MAX;
}
