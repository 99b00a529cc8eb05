// Follows what is applied and tells what came of it, for servers that are no members but hold the
// same data: replicas that speak Redis' protocol. Without them there is no recorder.

import { defaultEffects, propagateValues } from '../commands/effects.js';
import { keysOf } from '../commands/key-specifications.js';
import type { ChangedKey, Command, CommandContext, Deletion, Propagate } from '../commands/spec.js';
import type { Database } from '../keyspace/database.js';
import type { EventName, KeyspaceListener } from '../keyspace/events.js';
import type { Keyspace } from '../keyspace/keyspace.js';
import { work } from '../keyspace/work.js';
import { ErrorReply, type Reply } from '../resp/reply.js';

export interface ToldCommand {
  /** Of the database in which it has to run. */
  readonly db: number;
  readonly args: readonly string[];
}

/** Why a key is deleted that no client has asked to delete. */
export type DeletionCause = 'expire' | 'eviction' | 'server-del';

/** What it does must not change the state. */
export interface EffectsListener {
  /** The command for it. */
  deletionFor(cause: DeletionCause): Deletion;
  /** Commands that take effect together. */
  changed(commands: readonly ToldCommand[]): void;
  /** There are changes that no command tells. */
  lost(why: string): void;
}

export class EffectRecorder implements KeyspaceListener {
  readonly #keyspace: Keyspace;
  readonly #listener: EffectsListener;
  /** What the write that runs has done so far. */
  #told: ToldCommand[] = [];
  /** By the command that runs, or by none. */
  #keys: ChangedKey[] = [];
  /** Changes that are told, in the count of the keyspace. */
  #dirty = 0;
  #depth = 0;

  constructor(keyspace: Keyspace, listener: EffectsListener) {
    this.#keyspace = keyspace;
    this.#listener = listener;
    keyspace.addListener(this);
    keyspace.onFieldExpired = (db, key, field) => {
      this.#tell(['HDEL', key, field], keyspace.database(db));
    };
  }

  stop(): void {
    this.#keyspace.removeListener(this);
    this.#keyspace.onFieldExpired = null;
  }

  keyChanged(index: number, key: string, event: EventName): void {
    const db = this.#keyspace.database(index);
    if (event === 'expired' || event === 'evicted' || event === 'left') {
      const cause =
        event === 'expired' ? 'expire' : event === 'evicted' ? 'eviction' : 'server-del';
      this.#tell([this.#listener.deletionFor(cause), key], db);
      this.#dirty++;
    } else if (event === 'hexpired') {
      this.#dirty++;
    } else if (event !== 'new') {
      this.#keys.push({ db, key });
    }
  }

  databaseChanged(): void {
    if (this.#depth === 0) this.#listener.lost('the data of this node was replaced');
  }

  /** Runs a change of which followers need no new copy, although any key may have changed. */
  passOver(run: () => Reply): Reply {
    this.#depth++;
    const reply = run();
    this.#depth--;
    return reply;
  }

  /** Before a command of a write, also one of a script. */
  begin({ keys }: Command, { db, now }: CommandContext, args: readonly string[]): void {
    this.#depth++;
    this.#dirty = this.#keyspace.dirty;
    // Followers do not expire keys by themselves, so the command would find them there.
    for (const { at } of keysOf(keys, args)) {
      // The number of arguments has not been checked yet.
      const expireAt = at < args.length ? db.expireAt(args[at]!) : 0;
      if (expireAt === 0 || expireAt > now) continue;
      this.#tell([this.#listener.deletionFor('expire'), args[at]!], db);
    }
  }

  end(command: Command, context: CommandContext, args: readonly string[], reply: Reply): void {
    this.#depth--;
    const { keys, effects } = command;
    const isNews = effects !== null && keys.every(({ use }) => use === 'not_key');
    const tells = isNews
      ? !(reply instanceof ErrorReply)
      : this.#keyspace.dirty !== this.#dirty && !command.flags.includes('readonly');
    const changed = this.#keys;
    this.#keys = [];
    this.#dirty = this.#keyspace.dirty;
    if (!tells) return;
    const tell: Propagate = (told, db = context.db) => this.#tell(told, db);
    this.#guard(command.name, () => {
      const deletion = this.#listener.deletionFor('server-del');
      (effects ?? defaultEffects(command))({ context, args, reply, keys: changed, deletion }, tell);
    });
  }

  /** An entry has deleted what has expired. That need not happen together. */
  endExpiry(): void {
    for (const command of this.#told) this.#listener.changed([command]);
    this.#told = [];
  }

  /** A write has ended, or what an entry does before its first one. `now`: replicated time, ms. */
  endWrite(now: number): void {
    if (this.#keys.length > 0) {
      const changed = this.#keys;
      this.#keys = [];
      this.#guard('', () => propagateValues(changed, now, (args, db) => this.#tell(args, db!)));
    }
    if (this.#told.length === 0) return;
    this.#listener.changed(this.#told);
    this.#told = [];
  }

  #tell(args: readonly string[], db: Database): void {
    this.#told.push({ db: db.index, args });
  }

  /**
   * If it fails, the followers get all data again. What it reads costs a script nothing, since
   * other members have no followers.
   */
  #guard(name: string, run: () => void): void {
    const { units } = work;
    try {
      run();
    } catch (error) {
      const text = error instanceof ErrorReply ? error.text : String(error);
      this.#listener.lost(`a change by '${name}' cannot be told: ${text}`);
    }
    work.units = units;
  }
}
