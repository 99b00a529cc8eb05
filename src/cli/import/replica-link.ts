// The replica's side of the replication protocol: the handshake, PSYNC, the RDB transfer, the
// command stream, and keepalives in both directions.

import { open } from 'node:fs/promises';
import { connect as connectTcp, isIP, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { reasonOf } from '../../base/errors.js';
import { formatEndpoint } from '../../config/endpoint.js';
import { encodeCommand } from '../../store/resp/request.js';
import { CliError } from '../frame/errors.js';
import type { NodeAddress, NodeCredentials } from '../frame/node-client.js';
import { SCAN_HINT } from './source.js';
import { tempFileError } from './spool.js';

/** Shorter than the lowest repl-timeout, one second. */
const KEEPALIVE_MS = 250;
const LINE_BYTES_MAX = 64 * 1024;
const EMPTY: Buffer = Buffer.alloc(0);

export interface ReplicationPosition {
  /** The replication ID. */
  readonly stream: string;
  readonly offset: number;
}

export interface SyncStart extends ReplicationPosition {
  /** True if an RDB file precedes the stream. */
  readonly isFull: boolean;
}

export class ReplicaLink {
  readonly #address: string;
  readonly #credentials: NodeCredentials;
  readonly #timeoutMs: number;
  readonly #socket: Socket;
  readonly #chunks: AsyncIterator<Buffer>;
  #unreadBytes = EMPTY;
  #pingTimer: NodeJS.Timeout | undefined;
  /** A newline until the RDB file has arrived, then the last acknowledgement. */
  #keepalive: Buffer = Buffer.from('\n');

  /** `timeoutMs`: how long the primary may be silent. */
  constructor(at: NodeAddress, access: NodeCredentials, timeoutMs: number) {
    const { tls } = access;
    this.#address = formatEndpoint(at);
    this.#credentials = access;
    this.#timeoutMs = timeoutMs;
    this.#socket =
      tls === null
        ? connectTcp(at.port, at.host)
        : connectTls({ ...tls, ...at, ...(isIP(at.host) > 0 ? {} : { servername: at.host }) });
    // Errors are reported by the next read.
    this.#socket.setNoDelay().on('error', () => {});
    this.#chunks = this.#socket[Symbol.asyncIterator]() as AsyncIterator<Buffer>;
  }

  /** Requests the stream after `known`, or a full synchronization. */
  async synchronize(known: ReplicationPosition | null): Promise<SyncStart> {
    const { username, password } = this.#credentials;
    if (username !== '') await this.#sendOrThrow(['AUTH', username, password]);
    else if (password !== '') await this.#sendOrThrow(['AUTH', password]);
    await this.#sendOrThrow(['PING']);
    await this.#sendOrThrow(['REPLCONF', 'capa', 'eof', 'capa', 'psync2']);
    // Valkey sends hash field expiries only to replicas that report version 9. Redis rejects the
    // option, which is harmless.
    await this.#send(['REPLCONF', 'version', '9.0.0']);
    const next = known === null ? ['?', '-1'] : [known.stream, String(known.offset + 1)];
    const [word, stream, offset] = (await this.#sendOrThrow(['PSYNC', ...next])).split(' ');
    this.#pingTimer = setInterval(() => this.#socket.write(this.#keepalive), KEEPALIVE_MS).unref();
    if (word === '+CONTINUE' && known !== null) {
      return { stream: stream ?? known.stream, offset: known.offset, isFull: false };
    }
    if (word !== '+FULLRESYNC') throw new CliError(`${this.#address} answered PSYNC with ${word}`);
    return { stream: stream!, offset: Number(offset), isFull: true };
  }

  /** Saves the RDB file. `onBytes` gets the size of each part. */
  async save(path: string, onBytes: (bytes: number) => void): Promise<void> {
    const header = await this.#readLine();
    const [, size, marker] = /^\$(?:(\d+)|EOF:(.{40}))$/.exec(header) ?? [];
    if (size === undefined && marker === undefined) {
      throw new CliError(`${this.#address} sent no snapshot: ${header}`);
    }
    const fail = (error: Error): never => {
      throw tempFileError(path, error);
    };
    const file = await open(path, 'w', 0o600).catch(fail);
    try {
      const parts =
        marker === undefined ? this.#readExactly(Number(size)) : this.#readUntil(marker);
      for await (const part of parts) {
        await file.writeFile(part).catch(fail);
        onBytes(part.length);
      }
    } finally {
      await file.close();
    }
    // After a diskless transfer, the primary starts the stream on the first acknowledgement.
    this.acknowledge(0);
  }

  /** Reads the next chunk of the stream. Rejects when the connection is lost. */
  async next(): Promise<Buffer> {
    const rest = this.#unreadBytes;
    this.#unreadBytes = EMPTY;
    return rest.length > 0 ? rest : this.#readChunk();
  }

  /** Reports that everything up to `offset` is committed on the target. */
  acknowledge(offset: number): void {
    this.#keepalive = encodeCommand(['REPLCONF', 'ACK', String(offset)]);
    this.#socket.write(this.#keepalive);
  }

  close(): void {
    clearInterval(this.#pingTimer);
    this.#socket.destroy();
  }

  async *#readExactly(size: number): AsyncGenerator<Buffer> {
    for (let left = size; left > 0;) {
      const chunk = await this.next();
      const part = chunk.subarray(0, left);
      this.#unreadBytes = chunk.subarray(part.length);
      left -= part.length;
      yield part;
    }
  }

  /** A diskless transfer ends with a random marker, which may span two chunks. */
  async *#readUntil(marker: string): AsyncGenerator<Buffer> {
    for (let tail = EMPTY; ;) {
      const bytes = Buffer.concat([tail, await this.next()]);
      const end = bytes.indexOf(marker, 0, 'latin1');
      if (end >= 0) {
        this.#unreadBytes = bytes.subarray(end + marker.length);
        yield bytes.subarray(0, end);
        return;
      }
      tail = bytes.subarray(-marker.length);
      yield bytes.subarray(0, bytes.length - tail.length);
    }
  }

  async #readChunk(): Promise<Buffer> {
    const timer = setTimeout(() => this.#socket.destroy(new Error('timed out')), this.#timeoutMs);
    try {
      const { done, value } = await this.#chunks.next();
      if (done === true) throw new Error('closed by the source; see its log');
      return value;
    } catch (error) {
      throw new CliError(
        `lost the replication link to ${this.#address} (${reasonOf(error)}). ` +
          'Repeat the command to resume',
      );
    } finally {
      clearTimeout(timer);
    }
  }

  #send(words: readonly string[]): Promise<string> {
    // Passwords are sent as UTF-8, as on the control connection.
    this.#socket.write(encodeCommand(words.map((word) => Buffer.from(word).latin1Slice())));
    return this.#readLine();
  }

  async #sendOrThrow(words: readonly string[]): Promise<string> {
    const line = await this.#send(words);
    if (!line.startsWith('-')) return line;
    const advice = `Replication needs +ping +replconf +psync. ${SCAN_HINT}`;
    throw new CliError(`${this.#address} refuses ${words[0]}: ${line.slice(1)}\n${advice}`);
  }

  /** The next line, skipping the keepalive newlines that a primary sends while it saves. */
  async #readLine(): Promise<string> {
    for (;;) {
      const end = this.#unreadBytes.indexOf(10);
      if (end >= 0) {
        const line = this.#unreadBytes.latin1Slice(0, end).replace(/\r$/, '');
        this.#unreadBytes = this.#unreadBytes.subarray(end + 1);
        if (line !== '') return line;
      } else if (this.#unreadBytes.length > LINE_BYTES_MAX) {
        throw new CliError(`${this.#address} does not speak the replication protocol`);
      } else {
        this.#unreadBytes = Buffer.concat([this.#unreadBytes, await this.#readChunk()]);
      }
    }
  }
}
