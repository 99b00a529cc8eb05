// One Redis or Valkey replica of this node. It receives an RDB file and then the command stream,
// which is buffered during the transfer.

import { splitHostPort } from '../../../base/addresses/host-port.js';
import type { Clock } from '../../../platform/time/clock.js';
import { waitUntil } from '../../platform/wait-until.js';
import type { KeyFile } from '../../replica/group.js';
import { ErrorReply, SimpleString } from '../../resp/reply.js';
import type { Client } from '../client.js';
import type { ReplicaStatus } from '../server.js';

/** The RDB chunk size, and the number of unsent bytes at which the transfer pauses. */
const CHUNK_BYTES = 256 * 1024;
const UNSENT_BYTES_MAX = 1024 * 1024;

/** A replica has applied a write, or has also synced it to its AOF. */
export type ReplicaStage = 'applied' | 'synced';

export interface ReplicaOptions {
  /** REPLCONF listening-port and ip-address. */
  port: number;
  address: string;
  /** True with the psync2 capability, which allows a replication ID in +CONTINUE. */
  supportsPsync2: boolean;
  /** Valkey 9 or newer. */
  isValkey: boolean;
  /** Set by REPLCONF rdb-only: the replica wants no command stream. */
  wantsFileOnly: boolean;
  /** What the RDB file contains (REPLCONF rdb-filter-only). */
  contents: 'all' | 'functions' | 'nothing';
}

export class RedisReplica implements ReplicaStatus {
  readonly client: Client;
  readonly options: Readonly<ReplicaOptions>;
  readonly #clock: Clock;
  state: ReplicaStatus['state'] = 'wait_bgsave';
  /** The stream offset of its last acknowledgement, or the one at which it started. */
  offset = 0;
  /** The offsets of its last acknowledgement; 0 before the first. */
  acknowledged: Readonly<Record<ReplicaStage, number>> = { applied: 0, synced: 0 };
  /** True once the connection is closed or closing. */
  gone = false;
  /** Monotonic time of its last acknowledgement or keepalive, ms. */
  heardAt: number;
  /** `client.activity.receivedBytes` at the last liveness check. */
  #receivedBytes = 0;
  readonly #usesPsync: boolean;
  /** Stream data buffered during the RDB transfer; null before and after it. */
  #bufferedStream: Buffer[] | null = null;
  #bufferedBytes = 0;

  /** Only a PSYNC replica is told the offset at which its RDB file was taken. */
  constructor(client: Client, options: ReplicaOptions, clock: Clock, usesPsync: boolean) {
    this.client = client;
    this.options = options;
    this.#clock = clock;
    this.#usesPsync = usesPsync;
    this.heardAt = clock.monotonic();
  }

  get host(): string {
    const { address } = this.options;
    return address || splitHostPort(this.client.remote).host;
  }

  get port(): number {
    return this.options.port;
  }

  get lagSeconds(): number {
    return Math.floor((this.#clock.monotonic() - this.heardAt) / 1000);
  }

  /**
   * Any input counts as a keepalive: a replica sends only newlines while it loads the RDB file.
   * Clients of the older SYNC command never acknowledge, so they never time out.
   */
  hasTimedOut(now: number, timeoutMs: number): boolean {
    if (this.client.activity.receivedBytes > this.#receivedBytes) this.heardAt = now;
    this.#receivedBytes = this.client.activity.receivedBytes;
    return this.state === 'online' && this.#usesPsync && now - this.heardAt > timeoutMs;
  }

  /** Starts a full resync whose RDB file corresponds to `offset`. */
  begin(id: string, offset: number): void {
    this.offset = offset;
    this.#bufferedStream = [];
    if (this.#usesPsync) this.client.push(new SimpleString(`FULLRESYNC ${id} ${offset}`));
  }

  /** Performs a partial resync by sending the `missing` bytes after `offset`. */
  resume(id: string, offset: number, missing: readonly Buffer[]): void {
    const { client, options } = this;
    this.offset = offset;
    this.state = 'online';
    client.push(new SimpleString(options.supportsPsync2 ? `CONTINUE ${id}` : 'CONTINUE'));
    client.sendBytes(missing);
  }

  /** Sends stream data, or buffers up to `heldMax` bytes (0: no limit) during the RDB transfer. */
  send(parts: readonly Buffer[], heldMax: number): void {
    if (this.state === 'online') {
      this.client.sendBytes(parts);
      return;
    }
    if (this.#bufferedStream === null) return;
    this.#bufferedStream.push(...parts);
    this.#addBufferedBytes(parts.reduce((sum, { length }) => sum + length, 0));
    if (heldMax === 0 || this.#bufferedBytes <= heldMax) return;
    this.client.disconnect(
      'is a replica, and more was written during its full copy than client-output-buffer-limit allows',
    );
  }

  /** Sends the RDB file and the buffered stream. Disconnects after a stall of `timeoutMs`. */
  async copy(file: KeyFile, timeoutMs: number): Promise<void> {
    const { client } = this;
    this.state = 'send_bulk';
    client.sendBytes([Buffer.from(`$${file.bytes}\r\n`)]);
    for (let at = 0; at < file.bytes && !this.gone;) {
      const chunk = await file.read(at, CHUNK_BYTES);
      at += chunk.length;
      client.sendBytes([chunk]);
      let unsent = client.outputBytes;
      while (unsent > UNSENT_BYTES_MAX && !this.gone) {
        const before = unsent;
        await waitUntil(this.#clock, timeoutMs, () => this.gone || client.outputBytes < before);
        unsent = client.outputBytes;
        if (unsent === before) client.disconnect('is a replica that is not reading its RDB file');
      }
    }
    if (this.gone) return;
    if (this.options.wantsFileOnly) {
      client.close('soon');
      return;
    }
    this.state = 'online';
    this.heardAt = this.#clock.monotonic();
    client.sendBytes(this.#bufferedStream!);
    this.#bufferedStream = null;
    this.#addBufferedBytes(-this.#bufferedBytes);
  }

  #addBufferedBytes(bytes: number): void {
    this.#bufferedBytes += bytes;
    this.client.chargeMemory(bytes);
  }

  /** Aborts a full resync with an error, which the replica logs. */
  fail(why: string): void {
    this.gone = true;
    this.client.push(new ErrorReply(`ERR no copy of the data: ${why}`));
    this.client.close('soon');
  }
}
