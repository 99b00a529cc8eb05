// The cluster that receives an import. Each batch names the offset that it continues from, so it
// can be retried when its outcome is unknown, for example after a failover.

import { randomUUID } from 'node:crypto';
import { setTimeout as pause } from 'node:timers/promises';
import { type ErrorCode, hasErrorCode, isErrorReply } from '../../base/error-replies.js';
import { reasonOf } from '../../base/errors.js';
import { type InfoReply, keyCounts, parseInfo } from '../../base/info-reply.js';
import type { ImportStatus } from '../../store/commands/spec.js';
import type { DataSize } from '../../store/keyspace/data-size.js';
import { DATABASE_COUNT } from '../../store/keyspace/keyspace.js';
import { CliError, UnreachableError } from '../admin/errors.js';
import type { CommandWords, NodeClient } from '../admin/node-client.js';
import type { CliSession } from '../admin/session.js';
import { configNumber } from './info.js';
import { quoteKey, requestBytes, splitCommand } from './large-values.js';

export type KeyCommand = readonly [db: number, args: readonly string[]];

const RETRY_CODES: readonly ErrorCode[] = [
  'CLUSTERDOWN',
  'LOADING',
  'MASTERDOWN',
  'UNKNOWN',
  'BUSY',
  'TRYAGAIN',
  'IMPORTOFFSET',
];
const RETRY_MS = 100;
/** How long the cluster may be unavailable. */
const RETRY_TIMEOUT_MS = 60_000;
const MB = 2 ** 20;
const BATCH_BYTES_MAX = 2 * MB;
/** The overhead of IMPORT APPLY per request and per command. */
const HEADER_BYTES = 256;
const COMMAND_BYTES = 24;
const OUT_OF_MEMORY_MESSAGE =
  'the target is out of memory. Raise maxmemory or add memory and repeat the command, or delete ' +
  'the partial copy with --cancel';

export class ImportTarget {
  /** Negative between the batches of one `apply`: an import cannot resume from there. */
  offset = 0;
  /** The databases that the import owns. */
  databases: readonly number[] = [];
  readonly #session: CliSession;
  #importId = randomUUID() as string;
  #partialBatches = 0;
  /** The target's request limits. These defaults apply if the user may not run CONFIG GET. */
  #argumentMax = 32 * MB;
  #requestMax = 40 * MB;

  constructor(session: CliSession) {
    this.#session = session;
  }

  /** The command with which an operator accepts the copy as it is. */
  get endCommand(): string {
    return `IMPORT END ${this.#importId} ${this.offset}`;
  }

  async status(): Promise<ImportStatus | null> {
    return JSON.parse(String(await this.ask(['IMPORT', 'STATUS']))) as ImportStatus | null;
  }

  async info(): Promise<InfoReply> {
    return parseInfo(await this.ask(['INFO']));
  }

  /** A connection that has just answered, from a node that has applied every batch. */
  async connection(): Promise<NodeClient> {
    await this.status();
    return this.#session.connected();
  }

  /** Checks that an import can start, and changes nothing. Returns an interrupted import. */
  async prepare(source: string, databases: readonly number[]): Promise<ImportStatus | null> {
    const before = await this.status();
    if (before !== null && before.source !== source) {
      throw new CliError(
        `an import from ${before.source} is under way: finish it, or use --cancel`,
      );
    }
    // No import has this ID, so the command only tests the user's permissions.
    await this.ask(['IMPORT', 'END', this.#importId, 0]).catch((error: Error) => {
      if (!hasErrorCode(error, 'IMPORTGONE')) throw error;
    });
    const counts = keyCounts([await this.info()]);
    for (const db of databases) {
      if (db >= DATABASE_COUNT) {
        throw new CliError(`the source uses database ${db}; Helios has 0 to ${DATABASE_COUNT - 1}`);
      }
      if (counts.has(db) && !before?.databases.includes(db)) {
        throw new CliError(`database ${db} has ${counts.get(db)} keys here: it must be empty`);
      }
    }
    this.#argumentMax = (await this.#readConfig('proto-max-bulk-len')) ?? this.#argumentMax;
    this.#requestMax = (await this.#readConfig('client-query-buffer-limit')) ?? this.#requestMax;
    return before;
  }

  /** `replacesCopy`: the memory in use may belong to an earlier copy, which will be deleted. */
  async checkMemory(size: DataSize, replacesCopy: boolean): Promise<void> {
    const info = await this.info();
    const diskUsed = replacesCopy ? 0 : Number(info.external_bytes ?? 0);
    const needed = size.memoryBytes(Math.max(0, Number(info.disk_hard_limit ?? 0) - diskUsed));
    const limit = Number(info.effective_maxmemory ?? info.maxmemory);
    const free = Math.max(0, limit - (replacesCopy ? 0 : Number(info.used_memory)));
    if (limit === 0 || needed <= free) return;
    throw new CliError(
      `the data needs ${formatMegabytes(needed)}, but the target has ${formatMegabytes(free)} free of its ` +
        `${formatMegabytes(limit)} limit: raise maxmemory or add memory`,
    );
  }

  /** Throws if the target would reject the command for its size. */
  checkSize([db, args]: KeyCommand): void {
    const bytes = requestBytes(args) + HEADER_BYTES;
    if (bytes <= this.#requestMax && args.every(({ length }) => length <= this.#argumentMax))
      return;
    throw new CliError(
      `${args[0]} of the key ${quoteKey(args[1] ?? '')} in database ${db} cannot be split: raise ` +
        `proto-max-bulk-len and client-query-buffer-limit to ${Math.ceil(bytes / MB)}mb on every ` +
        'node, and repeat the command',
    );
  }

  /** Called when the source is empty: an earlier copy may be all that is left of its data. */
  async protectCopy(previous: ImportStatus | null): Promise<void> {
    const counts = keyCounts([await this.info()]);
    if (previous === null || !previous.databases.some((db) => counts.has(db))) return;
    const { id, offset, source } = previous;
    throw new CliError(
      `${source} has lost its keys, so the earlier copy is kept. "IMPORT END ${id} ${offset}" ` +
        'opens a complete copy for writes, and --cancel deletes it',
    );
  }

  async begin(source: string, databases: readonly number[]): Promise<void> {
    await this.ask(['IMPORT', 'BEGIN', this.#importId, source, ...databases]);
    this.offset = 0;
    this.databases = (await this.status())?.databases ?? [];
  }

  resume({ id, offset, databases }: ImportStatus): void {
    this.#importId = id;
    this.offset = offset;
    this.databases = databases;
  }

  /** Applies a batch of the initial copy. During that phase the offset is just a counter. */
  copy(commands: Iterable<KeyCommand>): Promise<void> {
    return this.apply(commands, this.offset + 1, 0);
  }

  loadLibraries(codes: readonly string[]): Promise<void> {
    const db = this.databases[0] ?? 0;
    return this.copy(codes.map((code) => [db, ['FUNCTION', 'LOAD', 'REPLACE', code]]));
  }

  /** Applies commands, after which the import is at offset `to` with `db` selected. */
  async apply(commands: Iterable<KeyCommand>, to: number, db: number): Promise<void> {
    const batchMax = Math.min(BATCH_BYTES_MAX, this.#argumentMax, this.#requestMax - HEADER_BYTES);
    let batch: KeyCommand[] = [];
    let bytes = 0;
    for (const [index, whole] of commands) {
      for (const args of requestBytes(whole) > batchMax ? splitCommand(whole) : [whole]) {
        this.checkSize([index, args]);
        const size = requestBytes(args) + COMMAND_BYTES;
        if (bytes > 0 && bytes + size > batchMax) {
          await this.#sendBatch(batch, -++this.#partialBatches, db);
          batch = [];
          bytes = 0;
        }
        batch.push([index, args]);
        bytes += size;
      }
    }
    await this.#sendBatch(batch, to, db);
  }

  async follow(stream: string, offset: number): Promise<void> {
    await this.ask(['IMPORT', 'FOLLOW', this.#importId, stream, offset]);
    this.offset = offset;
  }

  /**
   * Opens the databases for writes. `keys` is the size of the verified copy. Rejects with
   * UnreachableError if the outcome is unknown.
   */
  async end(keys: number): Promise<void> {
    let wasRetried = false;
    const isDone = async (): Promise<boolean> => {
      wasRetried = true;
      if ((await this.status()) !== null) return false;
      // IMPORT CANCEL also clears the status, but it deletes the copy.
      const counts = keyCounts([await this.info()]);
      if (keys === 0 || this.databases.some((db) => counts.has(db))) return true;
      throw new Error('the copied keys are gone: the import may have been cancelled');
    };
    await this.ask(['IMPORT', 'END', this.#importId, this.offset], isDone).catch((error: Error) => {
      throw wasRetried || !isErrorReply(error)
        ? new UnreachableError(reasonOf(error), true)
        : error;
    });
  }

  async cancel(): Promise<void> {
    await this.ask(['IMPORT', 'CANCEL']);
  }

  /** Retries while the cluster is unavailable, unless `isDone` finds that an attempt succeeded. */
  async ask(words: CommandWords, isDone = async (): Promise<boolean> => false): Promise<unknown> {
    const until = Date.now() + RETRY_TIMEOUT_MS;
    for (let attempt = 0; ; attempt++) {
      try {
        if (attempt > 0 && (await isDone())) return null;
        return await this.#session.ask(words);
      } catch (error) {
        const isTransient =
          error instanceof UnreachableError ||
          error instanceof CliError ||
          hasErrorCode(error, ...RETRY_CODES);
        if (!isTransient || Date.now() > until) throw error;
        await pause(RETRY_MS);
      }
    }
  }

  async #sendBatch(batch: readonly KeyCommand[], to: number, db: number): Promise<void> {
    const words = batch.flatMap(([at, args]) => [at, args.length, ...args.map(bytesOf)]);
    const isDone = async (): Promise<boolean> => (await this.status())?.offset === to;
    try {
      await this.ask(['IMPORT', 'APPLY', this.#importId, this.offset, to, db, ...words], isDone);
    } catch (error) {
      throw isErrorReply(error) && hasErrorCode(error, 'OOM')
        ? new CliError(OUT_OF_MEMORY_MESSAGE)
        : error;
    }
    this.offset = to;
  }

  async #readConfig(name: string): Promise<number | null> {
    try {
      return configNumber(await this.ask(['CONFIG', 'GET', name]));
    } catch (error) {
      if (isErrorReply(error)) return null;
      throw error;
    }
  }
}

function bytesOf(text: string): Buffer {
  return Buffer.from(text, 'latin1');
}

function formatMegabytes(bytes: number): string {
  return `${(bytes / MB).toFixed(1)} MB`;
}
