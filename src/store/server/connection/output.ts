// Buffers a connection's replies and writes them once per turn. Commands pause while more than
// OUTPUT_HIGH bytes are unsent. The connection is closed above client-output-buffer-limit, or above
// OUTPUT_LIMIT if that is unlimited.

import type { Connection } from '../../../platform/net.js';
import { encodeLongList, encodeReply } from '../../resp/encoder.js';
import { OK, type Reply } from '../../resp/reply.js';
import { SharedPush } from '../../resp/shared-push.js';
import type { OutputLimit } from '../../settings/redis-kinds.js';
import type { Server } from '../server.js';

/**
 * Flush early at this many characters. At twice the size, V8 and malloc would each map new memory
 * for every write.
 */
const FLUSH_THRESHOLD_CHARS = 64 * 1024;
/** Writes of at least this many bytes count against the time slice. */
const LARGE_WRITE_BYTES = 64 * 1024;
/** High-water mark: commands pause above this many unsent bytes. */
const OUTPUT_HIGH = 1024 * 1024;
/** Fallback limit in bytes, where Redis has none by default. */
const OUTPUT_LIMIT = 256 * 1024 * 1024;

/** What Output needs from its connection. */
export interface OutputOwner {
  readonly server: Server;
  readonly protocol: 2 | 3;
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

export class Output {
  readonly #owner: OutputOwner;
  readonly #connection: Connection;
  #pendingText = '';
  /** Pushes that wait for the reply to the write that has caused them. */
  readonly #deferredPushes: (Reply | SharedPush)[] = [];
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
    return this.#pendingText.length + this.#connection.pendingBytes;
  }

  append(reply: Reply): void {
    try {
      const mayBeLong = typeof reply === 'object' && reply !== OK;
      const long = mayBeLong ? encodeLongList(reply, this.#owner.protocol) : null;
      if (long === null) this.#appendText(encodeReply(reply, this.#owner.protocol));
      else this.#appendBuffers(long);
    } catch (error) {
      this.#dropOversizedReply(error);
    }
  }

  appendShared(push: SharedPush): void {
    try {
      const encoded = push.encoded(this.#owner.protocol);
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
    const text = this.#pendingText;
    this.#pendingText = text + added;
    if (text === '') this.#owner.needsFlush();
    if (this.#pendingText.length >= FLUSH_THRESHOLD_CHARS) this.flush();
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
    const text = this.#pendingText;
    if (text === '') return;
    this.#pendingText = '';
    this.#write(text, text.length);
  }

  #write(data: string | readonly Buffer[], size: number): void {
    const { hard } = this.#bufferLimits();
    // As in Redis, output that exceeds the hard limit is not sent at all.
    if (hard > 0 && size + this.#connection.pendingBytes > hard) {
      this.#owner.disconnect(LIMIT_REASON);
      return;
    }
    this.#owner.server.stats.bytesOut += size;
    this.sentBytes += size;
    if (typeof data === 'string') this.#connection.write(data);
    else this.#connection.writev(data);
    if (size >= LARGE_WRITE_BYTES) this.#owner.chargeOutput(size);
    const pending = this.#connection.pendingBytes;
    if (pending <= OUTPUT_HIGH) return;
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
    this.#pendingText = '';
  }

  #bufferLimits(): OutputLimit {
    const { server, subscribed, isReplica } = this.#owner;
    const { normal, slave, pubsub } = server.settings.values.clientOutputBufferLimit;
    if (isReplica) return slave;
    return subscribed ? pubsub : normal;
  }
}
