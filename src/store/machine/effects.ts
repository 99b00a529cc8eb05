// Turns applied writes into commands for Redis replicas. It runs only while there are replicas.
//
// The default effect is the request itself. A command that depends on time or randomness declares
// its `effects`.

import { defaultEffects, propagateValues } from '../commands/effects.js';
import { keysOf } from '../commands/key-specifications.js';
import type { ChangedKey, Command, CommandContext, Deletion, Propagate } from '../commands/spec.js';
import type { Database } from '../keyspace/database.js';
import type { EventName, KeyspaceListener } from '../keyspace/events.js';
import type { Keyspace } from '../keyspace/keyspace.js';
import { work } from '../keyspace/work.js';
import { ErrorReply, type Reply } from '../resp/reply.js';

export interface PropagatedCommand {
  /** The database in which the command runs. */
  readonly db: number;
  readonly args: readonly string[];
}

/** Why the server deleted a key on its own. */
export type DeletionCause = 'expire' | 'eviction' | 'server-del';

/** A listener must not change the replicated state. */
export interface EffectsListener {
  /** Chooses DEL or UNLINK. */
  deletionFor(cause: DeletionCause): Deletion;
  /** Receives commands that must be applied atomically. */
  changed(commands: readonly PropagatedCommand[]): void;
  /** A change cannot be expressed as commands, so replicas need a full resync. */
  lost(why: string): void;
}

/** A script's commands may take this much more than the data. Beyond it, replicas resync. */
const PENDING_BYTES_MIN = 64 * 2 ** 20;
/** The heap that an argument takes besides its characters, with its share of the command. */
const ARGUMENT_BYTES = 64;

export class EffectRecorder implements KeyspaceListener {
  readonly seesUncommitted = true;
  readonly #keyspace: Keyspace;
  readonly #listener: EffectsListener;
  #pendingCommands: PropagatedCommand[] = [];
  /** The estimated memory of the commands of a script or transaction. */
  #pendingBytes = 0;
  #hasOverflowed = false;
  /** Keys changed by the current command, or outside any command. */
  #changedKeys: ChangedKey[] = [];
  /** The value of `keyspace.dirty` up to which changes have been propagated. */
  #propagatedChangeCount = 0;
  #commandDepth = 0;
  #isPaused = false;

  constructor(keyspace: Keyspace, listener: EffectsListener) {
    this.#keyspace = keyspace;
    this.#listener = listener;
    keyspace.addListener(this);
    keyspace.onFieldExpired = (db, key, field) => {
      this.propagate(['HDEL', key, field], keyspace.database(db));
    };
  }

  stop(): void {
    this.#keyspace.removeListener(this);
    this.#keyspace.onFieldExpired = null;
  }

  keyChanged(index: number, key: string, event: EventName): void {
    if (this.#isPaused) return;
    const db = this.#keyspace.database(index);
    if (event === 'expired' || event === 'evicted' || event === 'left') {
      const cause =
        event === 'expired' ? 'expire' : event === 'evicted' ? 'eviction' : 'server-del';
      this.propagate([this.#listener.deletionFor(cause), key], db);
      this.#propagatedChangeCount++;
    } else if (event === 'hexpired') {
      this.#propagatedChangeCount++;
    } else if (event !== 'new') {
      this.#changedKeys.push({ db, key });
    }
  }

  databaseChanged(): void {
    if (this.#commandDepth === 0) this.#listener.lost('the data of this node was replaced');
  }

  /** Runs a change that may affect any key, without forcing a full resync. */
  withoutResync(run: () => Reply): Reply {
    this.#commandDepth++;
    const reply = run();
    this.#commandDepth--;
    return reply;
  }

  /** Call before each command of a write, including commands in scripts. */
  begin({ keys }: Command, { db, now }: CommandContext, args: readonly string[]): void {
    this.#commandDepth++;
    this.#propagatedChangeCount = this.#keyspace.dirty;
    // Replicas do not expire keys themselves, so delete expired keys there first.
    for (const { at } of keysOf(keys, args)) {
      // The number of arguments has not been checked yet.
      const expireAt = at < args.length ? db.expireAt(args[at]!) : 0;
      if (expireAt === 0 || expireAt > now) continue;
      this.propagate([this.#listener.deletionFor('expire'), args[at]!], db);
    }
  }

  end(command: Command, context: CommandContext, args: readonly string[], reply: Reply): void {
    this.#commandDepth--;
    const { keys, effects } = command;
    const isKeyless = effects !== null && keys.every(({ use }) => use === 'not_key');
    const propagates = isKeyless
      ? !(reply instanceof ErrorReply)
      : this.#keyspace.dirty !== this.#propagatedChangeCount && !command.flags.includes('readonly');
    const changed = this.#changedKeys;
    this.#changedKeys = [];
    this.#propagatedChangeCount = this.#keyspace.dirty;
    if (!propagates) return;
    const propagate: Propagate = (propagated, db = context.db) => this.propagate(propagated, db);
    this.#runOrResync(command.name, () => {
      const deletion = this.#listener.deletionFor('server-del');
      (effects ?? defaultEffects(command))(
        { context, args, reply, keys: changed, deletion },
        propagate,
      );
    });
  }

  /** Propagates an entry's expirations one by one, since they need not be atomic. */
  endExpiry(): void {
    for (const command of this.#pendingCommands) this.#listener.changed([command]);
    this.#pendingCommands = [];
  }

  /** Flushes the effects of a write, or of the start of an entry. `now` is replicated time. */
  endWrite(now: number): void {
    if (this.#changedKeys.length > 0) {
      const changed = this.#changedKeys;
      this.#changedKeys = [];
      this.propagateKeys(changed, now);
    }
    if (this.#hasOverflowed) this.#listener.lost('a script or transaction has too many effects');
    this.#hasOverflowed = false;
    this.#pendingBytes = 0;
    if (this.#pendingCommands.length === 0) return;
    this.#listener.changed(this.#pendingCommands);
    this.#pendingCommands = [];
  }

  /** Forgets the effects of a write that was rolled back. */
  discardWrite(): void {
    this.#changedKeys = [];
    this.#pendingCommands = [];
    this.#hasOverflowed = false;
  }

  /** Ignores changes until `resume`, because the caller propagates them. Call between commands. */
  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    this.#propagatedChangeCount = this.#keyspace.dirty;
  }

  /** Propagates the current values of the keys. */
  propagateKeys(keys: readonly ChangedKey[], now: number): void {
    this.#runOrResync('', () =>
      propagateValues(keys, now, (args, db) => this.propagate(args, db!)),
    );
  }

  propagate(args: readonly string[], db: Database): void {
    if (this.#hasOverflowed) return;
    this.#pendingCommands.push({ db: db.index, args });
    if (!this.#keyspace.savepoint.isOpen) return;
    for (const arg of args) this.#pendingBytes += ARGUMENT_BYTES + arg.length;
    if (this.#pendingBytes <= PENDING_BYTES_MIN + this.#keyspace.totalBytes) return;
    this.#hasOverflowed = true;
    this.#pendingCommands = [];
  }

  /** A failure forces a full resync. The work is not counted, since other members skip it. */
  #runOrResync(name: string, run: () => void): void {
    const { units } = work;
    try {
      run();
    } catch (error) {
      const text = error instanceof ErrorReply ? error.text : String(error);
      this.#listener.lost(`a change by '${name}' cannot be propagated: ${text}`);
    }
    work.units = units;
  }
}
