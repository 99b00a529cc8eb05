// Replicates one primary: downloads its snapshot, spools its stream to disk, and hands out the
// commands for the target.

import { keysOf } from '../../store/commands/key-specifications.js';
import { dataCommands } from '../../store/commands/registry.js';
import type { ImportStatus } from '../../store/commands/spec.js';
import type { DatabaseKey } from './comparison.js';
import type { Part } from './part.js';
import { ReplicaLink, type SyncStart } from './replica-link.js';
import type { Source } from './source.js';
import { Spool } from './spool.js';
import type { KeyCommand } from './stream-parser.js';
import { StreamParser } from './stream-parser.js';
import { changesOf, type SourceRole, translate } from './translate.js';

/** The number of recently changed keys that are remembered for the cutover comparison. */
const RECENT_KEYS_MAX = 2_000;
const TIMEOUT_SECONDS_MIN = 60;
const TIMER_MS_MAX = 2 ** 31 - 1;

export class Feed {
  readonly source: Source;
  readonly rdbPath: string;
  readonly #role: SourceRole;
  readonly #link: ReplicaLink;
  readonly #spool: Spool;
  #parser = new StreamParser(0, 0);
  /** Oldest first. */
  readonly #recentKeys = new Map<string, DatabaseKey>();

  private constructor(
    source: Source,
    role: SourceRole,
    rdbPath: string,
    link: ReplicaLink,
    spool: Spool,
  ) {
    this.source = source;
    this.#role = role;
    this.rdbPath = rdbPath;
    this.#link = link;
    this.#spool = spool;
  }

  /** `prefix` is the path prefix of the feed's temporary files. */
  static async open(source: Source, role: SourceRole, prefix: string): Promise<Feed> {
    const pingSeconds = await source.setting('repl-ping-replica-period');
    const timeoutMs = Math.min(TIMER_MS_MAX, 1000 * Math.max(TIMEOUT_SECONDS_MIN, 3 * pingSeconds));
    const spool = await Spool.create(`${prefix}.stream`);
    const link = new ReplicaLink(source.at, source.access, timeoutMs);
    return new Feed(source, role, `${prefix}.rdb`, link, spool);
  }

  /** The replication offset after the commands that `read` has returned. */
  get offset(): number {
    return this.#parser.offset;
  }

  get db(): number {
    return this.#parser.db;
  }

  get hasBacklog(): boolean {
    return this.#spool.hasUnread;
  }

  /** Newest first. */
  get recentKeys(): readonly DatabaseKey[] {
    return [...this.#recentKeys.values()].reverse();
  }

  /** Resumes after `known` if the primary can; otherwise downloads a snapshot to `rdbPath`. */
  async start(
    known: ImportStatus | null,
    part: Part | null,
    onBytes: (bytes: number) => void,
  ): Promise<SyncStart> {
    const start = await this.#link.synchronize(known);
    if (start.isFull) await this.#link.save(this.rdbPath, onBytes);
    const db = start.isFull ? 0 : known!.db;
    this.#parser = new StreamParser(start.offset, db, (unit) => {
      const changes = changesOf(unit);
      return part?.select(changes) ?? changes;
    });
    void this.#spoolStream();
    return start;
  }

  /** The next commands for the target's `databases`. Waits up to `waitMs` for input. */
  async read(waitMs: number, databases: readonly number[]): Promise<readonly KeyCommand[]> {
    const commands = this.#parser
      .push(await this.#spool.read(waitMs))
      .flatMap((command) => translate(command, this.#role, databases));
    this.#rememberKeys(commands);
    return commands;
  }

  /** To be called once the target has committed everything that `read` returned. */
  acknowledge(): void {
    this.#link.acknowledge(this.offset);
  }

  async close(): Promise<void> {
    this.#link.close();
    await this.#spool.close();
  }

  async #spoolStream(): Promise<void> {
    try {
      for (;;) await this.#spool.write(await this.#link.next());
    } catch (error) {
      this.#spool.fail(error);
    }
  }

  #rememberKeys(commands: readonly KeyCommand[]): void {
    for (const [db, args] of commands) {
      for (const { at } of keysOf(dataCommands.find(args)?.keys ?? [], args)) {
        const name = `${db} ${args[at]}`;
        this.#recentKeys.delete(name);
        this.#recentKeys.set(name, { db, key: args[at]! });
      }
    }
    for (const name of this.#recentKeys.keys()) {
      if (this.#recentKeys.size <= RECENT_KEYS_MAX) break;
      this.#recentKeys.delete(name);
    }
  }
}
