// The cluster that receives an import. Each batch names the offset that it continues from, so it
// can be retried when its outcome is unknown, for example after a failover.

import { randomUUID } from 'node:crypto';
import { setTimeout as pause } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { reasonOf } from '../../base/errors.js';
import { type ErrorCode, hasErrorCode, isErrorReply } from '../../base/protocol/error-replies.js';
import { type InfoReply, keyCounts, parseInfo } from '../../base/protocol/info-reply.js';
import type { ImportStatus } from '../../store/commands/spec.js';
import type { DataSize } from '../../store/keyspace/data-size.js';
import { CliError, UnreachableError } from '../frame/errors.js';
import type { CommandWords, NodeClient } from '../frame/node-client.js';
import type { CliSession } from '../frame/session.js';
import { configNumber } from './info.js';
import { scanKeys } from './key-scan.js';
import { quoteKey, requestBytes, splitCommand } from './large-values.js';
import type { Part } from './part.js';
import type { KeyCommand } from './stream-parser.js';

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
const SCAN_COUNT = 10_000;
/** Stored instead of the replication ID, so that the next attempt makes a new copy. */
const DIVERGED_REPLICATION_ID = 'diverged';
const OUT_OF_MEMORY_MESSAGE =
  'the target is out of memory. Raise maxmemory or add memory and repeat the command, or delete ' +
  'the partial copy with --cancel';

export class ImportTarget {
  /** Negative between the batches of one `apply`: an import cannot resume from there. */
  offset = 0;
  /** The databases that the import owns. */
  databases: readonly number[] = [];
  /** Null if the whole source is imported. */
  readonly part: Part | null;
  readonly #session: CliSession;
  #importId = randomUUID() as string;
  #partialBatches = 0;
  /** The target's request limits. These defaults apply if the user may not run CONFIG GET. */
  #argumentMax = 32 * MB;
  #requestMax = 40 * MB;

  constructor(session: CliSession, part: Part | null = null) {
    this.part = part;
    this.#session = session;
  }

  /** The command with which an operator accepts the copy as it is. */
  get endCommand(): string {
    return `IMPORT END ${this.#importId} ${this.offset}`;
  }

  async status(): Promise<ImportStatus | null> {
    const status = JSON.parse(String(await this.ask(['IMPORT', 'STATUS']))) as ImportStatus | null;
    if (status?.prefixes === undefined) return status;
    // The reply was decoded as UTF-8, but prefixes are byte strings.
    return { ...status, prefixes: status.prefixes.map((text) => Buffer.from(text).latin1Slice()) };
  }

  async info(): Promise<InfoReply> {
    return parseInfo(await this.ask(['INFO']));
  }

  /** A connection that has just answered, from a node that has applied every batch. */
  async connection(): Promise<NodeClient> {
    await this.status();
    return this.#session.connected();
  }

  async withClient<Result>(work: (client: NodeClient) => Promise<Result>): Promise<Result> {
    return work(await this.connection());
  }

  /** Reads the target's limits, and returns the import that is under way. */
  async prepare(): Promise<ImportStatus | null> {
    this.#argumentMax = (await this.#readConfig('proto-max-bulk-len')) ?? this.#argumentMax;
    this.#requestMax = (await this.#readConfig('client-query-buffer-limit')) ?? this.#requestMax;
    return this.status();
  }

  /** Rejects unless the user can run this import. */
  async checkAccess(): Promise<void> {
    // No import has this ID, so the command only tests the user's permissions.
    await this.ask(['IMPORT', 'END', this.#importId, 0]).catch((error: Error) => {
      if (!hasErrorCode(error, 'IMPORTGONE')) throw error;
    });
  }

  /** Whether an import that is under way is an earlier attempt of this one. */
  isAttempt(status: ImportStatus, source: string): boolean {
    const { part } = this;
    if (status.source !== source) return false;
    if (part === null) return status.prefixes === undefined;
    return (
      status.databases[0] === part.targetDb && isDeepStrictEqual(status.prefixes, part.prefixes)
    );
  }

  /** The keys that the target has in the part, in pages. */
  keysOf({ targetDb, prefixes }: Part): AsyncGenerator<readonly Buffer[]> {
    const ask = async (words: CommandWords): Promise<unknown> => {
      const client = await this.connection();
      return (await Promise.all([client.ask(['SELECT', targetDb]), client.askBytes(words)]))[1];
    };
    return scanKeys(ask, prefixes, SCAN_COUNT);
  }

  /** The number of keys that the import owns. It stops at about `limit`. */
  async countKeys(databases = this.databases, limit = Infinity): Promise<number> {
    if (!this.part?.prefixes.length) {
      const counts = keyCounts([await this.info()]);
      return databases.reduce((sum, db) => sum + (counts.get(db) ?? 0), 0);
    }
    let count = 0;
    for await (const { length } of this.keysOf(this.part)) {
      count += length;
      if (count >= limit) break;
    }
    return count;
  }

  /**
   * Compares the size with the capacity, and rejects if the data does not fit. `replacesCopy`: the
   * memory in use may belong to an earlier copy, which will be deleted.
   */
  async checkMemory(size: DataSize, replacesCopy: boolean): Promise<string> {
    const info = await this.info();
    const diskUsed = replacesCopy ? 0 : Number(info.external_bytes ?? 0);
    const needed = size.memoryBytes(Math.max(0, Number(info.disk_hard_limit ?? 0) - diskUsed));
    const limit = Number(info.effective_maxmemory ?? info.maxmemory);
    const free = Math.max(0, limit - (replacesCopy ? 0 : Number(info.used_memory)));
    const need = `the data needs ${formatMegabytes(needed)}`;
    if (limit === 0) return need;
    const room = `the target has ${formatMegabytes(free)} free of its ${formatMegabytes(limit)} limit`;
    if (needed <= free) return `${need}, and ${room}`;
    throw new CliError(`${need}, but ${room}: raise maxmemory or add memory`);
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
    if (previous === null || (await this.countKeys(previous.databases, 1)) === 0) return;
    const { id, offset, source } = previous;
    throw new CliError(
      `${source} has lost its keys, so the earlier copy is kept. "IMPORT END ${id} ${offset}" ` +
        'opens a complete copy for writes, and --cancel deletes it',
    );
  }

  /** Deletes what an earlier attempt has copied. */
  async begin(source: string, databases: readonly number[]): Promise<void> {
    if (this.part === null)
      await this.ask(['IMPORT', 'BEGIN', this.#importId, source, ...databases]);
    else await this.#beginPart(source, this.part.targetDb, this.part.prefixes);
    this.offset = 0;
    this.databases = (await this.status())?.databases ?? [];
  }

  async #beginPart(source: string, db: number, prefixes: readonly string[]): Promise<void> {
    const replacesCopy = (await this.status()) !== null;
    await this.ask(['IMPORT', 'PART', this.#importId, source, db, ...prefixes.map(bytesOf)]);
    if (replacesCopy) await this.#purge();
  }

  async #purge(): Promise<void> {
    let cursor = 0;
    do cursor = Number(await this.ask(['IMPORT', 'PURGE', this.#importId, cursor]));
    while (cursor !== 0);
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
    const sendPartialBatch = async (): Promise<void> => {
      await this.#sendBatch(batch, -++this.#partialBatches, db);
      batch = [];
      bytes = 0;
    };
    for (const [index, whole] of commands) {
      if (whole[0] === 'FLUSHDB' && this.part?.prefixes.length) {
        await sendPartialBatch();
        await this.#purge();
        continue;
      }
      for (const args of requestBytes(whole) > batchMax ? splitCommand(whole) : [whole]) {
        this.checkSize([index, args]);
        const size = requestBytes(args) + COMMAND_BYTES;
        if (bytes > 0 && bytes + size > batchMax) await sendPartialBatch();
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

  /** Makes the next attempt start with a new copy. */
  markDiverged(): Promise<void> {
    return this.follow(DIVERGED_REPLICATION_ID, this.offset);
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
      if (keys === 0 || (await this.countKeys(this.databases, 1)) > 0) return true;
      throw new Error('the copied keys are gone: the import may have been cancelled');
    };
    await this.ask(['IMPORT', 'END', this.#importId, this.offset], isDone).catch((error: Error) => {
      throw wasRetried || !isErrorReply(error)
        ? new UnreachableError(reasonOf(error), true)
        : error;
    });
  }

  async cancel(): Promise<void> {
    const status = await this.status();
    if (status === null) throw new CliError('no import is under way');
    // IMPORT CANCEL would delete these keys in one step, during which other clients wait.
    if (status.prefixes?.length) {
      await this.#beginPart(status.source, status.databases[0]!, status.prefixes);
    }
    await this.ask(['IMPORT', 'CANCEL']);
  }

  /** Retries while the cluster is unavailable, unless `isDone` finds that an attempt succeeded. */
  ask(words: CommandWords, isDone = async (): Promise<boolean> => false): Promise<unknown> {
    return retrying(async (isRetry) =>
      isRetry && (await isDone()) ? null : this.#session.ask(words),
    );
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

/** Repeats `attempt` while the Helios cluster is unavailable. */
export async function retrying<Result>(
  attempt: (isRetry: boolean) => Promise<Result>,
): Promise<Result> {
  const until = Date.now() + RETRY_TIMEOUT_MS;
  for (let isRetry = false; ; isRetry = true) {
    try {
      return await attempt(isRetry);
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

/** The texts in the result are byte strings, as prefixes are. */
export async function readJson<Result>(session: CliSession, words: CommandWords): Promise<Result> {
  return JSON.parse((await session.askBytes(words))!.latin1Slice()) as Result;
}

export function bytesOf(text: string): Buffer {
  return Buffer.from(text, 'latin1');
}

function formatMegabytes(bytes: number): string {
  return `${(bytes / MB).toFixed(1)} MB`;
}
