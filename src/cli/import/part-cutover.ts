// The cutover of a part. The source's other applications keep writing, so it cannot be paused or
// fenced as a whole. The part's writers are fenced by their ACL users, or stopped by the operator.
// Either way, the target opens only once the stream has shown no write to the part for a while.

import { setTimeout as pause } from 'node:timers/promises';
import { keyPositions } from '../../store/commands/key-specifications.js';
import { dataCommands } from '../../store/commands/registry.js';
import { CliError } from '../frame/errors.js';
import { abandonCutover, type CutoverReport, compareRecentKeys, refuseCopy } from './cutover.js';
import { isExpiry } from './expiry.js';
import type { Feed } from './feed.js';
import { serverTime } from './info.js';
import type { ImportJob } from './job.js';
import { quoteKey } from './large-values.js';
import { addLibraries } from './libraries.js';
import type { Part } from './part.js';
import { type KeyCommand, UnfollowableError } from './stream-parser.js';
import { UserFence } from './user-fence.js';

const QUIET_MS = 2_000;
const POLL_MS = 50;

/** The cutover was cancelled, and the copy is still valid. */
export class ActiveWriterError extends CliError {}

export type BatchObserver = (commands: readonly KeyCommand[]) => Promise<void>;

export interface PartStream {
  readonly feeds: readonly Feed[];
  /** Applies everything that the primaries have executed so far. `observe` gets each batch first. */
  catchUp(observe?: BatchObserver): Promise<void>;
  /** Like `catchUp`, but applies nothing. */
  skip(observe: BatchObserver): Promise<void>;
}

export class PartCutover {
  readonly #job: ImportJob;
  readonly #part: Part;
  readonly #stream: PartStream;
  /** Describes the first write since the writers should have stopped. */
  #write: string | null = null;

  constructor(job: ImportJob, part: Part, stream: PartStream) {
    this.#job = job;
    this.#part = part;
    this.#stream = stream;
  }

  async run(): Promise<CutoverReport> {
    const { primaries, target, fencedUsers, print } = this.#job;
    await addLibraries(this.#job);
    const fences: UserFence[] = [];
    for (const source of primaries.sources) {
      for (const user of fencedUsers) fences.push(await UserFence.of(source, user));
    }
    // If the importer is killed, nothing else remembers the users' rules.
    for (const { undoHint } of fences) print(`Cutting over. ${undoHint}`);
    await this.#stream.catchUp();
    const begun = Date.now();
    let isEnding = false;
    let keys: number;
    try {
      for (const fence of fences) await fence.close();
      await this.#stream.catchUp();
      await this.#awaitQuiet();
      keys = await this.#verifyCopy();
      isEnding = true;
      await target.end(keys);
    } catch (error) {
      throw await abandonCutover(error, fences, isEnding);
    }
    const pauseMs = Date.now() - begun;
    const notes = ['The source keeps its copy of the keys. Point the application at Helios.'];
    await this.#stream.skip(this.#observe).catch((error: Error) => {
      if (error instanceof UnfollowableError) this.#write ??= 'a command that stops an import';
      notes.push(`The last check for writes on the source failed: ${error.message}`);
    });
    if (this.#write === null) return { keys, pauseMs, notes };
    notes.push(
      `The source executed ${this.#write} during the cutover, and Helios lacks that write.`,
    );
    return { keys, pauseMs, notes, hasLateWrite: true };
  }

  async #awaitQuiet(): Promise<void> {
    for (const until = Date.now() + QUIET_MS; Date.now() < until;) {
      await pause(POLL_MS);
      await this.#refuseWrites();
    }
  }

  async #refuseWrites(): Promise<void> {
    await this.#stream.catchUp(this.#observe);
    if (this.#write === null) return;
    throw new ActiveWriterError(
      `cutover cancelled: the source has just executed ${this.#write}. Stop that writer, or name ` +
        'its user with --fence-user',
    );
  }

  /** Returns the number of keys. Only a whole database can be counted on a source that is in use. */
  async #verifyCopy(): Promise<number> {
    const { primaries, target } = this.#job;
    const { sourceDb, prefixes } = this.#part;
    const countSource = async (): Promise<number> =>
      (await primaries.keyCounts()).get(sourceDb) ?? 0;
    await primaries.checkStable();
    // Keys go on expiring, so the target's count lies between two counts of the source.
    const most = await countSource();
    await this.#refuseWrites();
    const keys = await target.countKeys();
    const least = await countSource();
    const difference =
      prefixes.length === 0 && (keys > most || keys < least)
        ? `database ${sourceDb} has ${least} keys on the source and ${keys} here`
        : await compareRecentKeys(this.#stream.feeds, target);
    await this.#refuseWrites();
    return difference === null ? keys : refuseCopy(target, difference);
  }

  readonly #observe: BatchObserver = async (commands) => {
    if (this.#write !== null || commands.length === 0) return;
    const { primaries, target } = this.#job;
    const infos = await Promise.all(primaries.sources.map((source) => source.info()));
    const now = Math.max(...infos.map(serverTime));
    const client = await target.connection();
    await client.ask(['SELECT', this.#part.targetDb]);
    const expiries = await Promise.all(commands.map((command) => isExpiry(command, client, now)));
    const [, args] = commands.find((_, at) => !expiries[at]) ?? [];
    if (args === undefined) return;
    const [at = 1] = keyPositions(dataCommands.find(args)?.keys ?? [], args);
    this.#write = `${args[0]!.toUpperCase()} ${quoteKey(args[at] ?? '')}`;
  };
}
