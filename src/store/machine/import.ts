// The replicated state of a live import: its databases and its progress. Until the cutover, these
// databases are read-only for clients, and only the source expires their keys.
//
// The import of a part owns one database, or only the keys with certain prefixes in it. No such key
// exists when it begins, clients cannot create one, and it writes no other. So it can tell its own
// keys by their names, and deletes only those.

import { BASE_LEVEL, CHECKED_IMPORT_LEVEL, IMPORT_LEVEL } from '../../base/feature-levels.js';
import type { Catalogue } from '../commands/catalogue.js';
import { IMPORT_IN_PROGRESS, KEY_IS_EXPORTED, KEY_IS_IMPORTED } from '../commands/errors.js';
import { keyPositions } from '../commands/key-specifications.js';
import type { Args, Command, ImportedCommand, ImportHost, ImportStatus } from '../commands/spec.js';
import { type Database, hasAnyPrefix } from '../keyspace/database.js';
import { overlaps } from '../keyspace/key-part.js';
import type { Keyspace } from '../keyspace/keyspace.js';
import { ErrorReply, OK, type Reply } from '../resp/reply.js';
import type { StatePart } from './parts.js';
import { footprintAt } from './replay/footprints.js';

type RunImportedCommand = (args: readonly string[], db: number) => Reply;

/** The stream id during the initial copy, when offsets count batches. */
const INITIAL_COPY = 'copy';

/** The table slots that one PURGE visits. Deleting their keys takes a few milliseconds. */
const PURGED_SLOTS = 5_000;

const NO_SUCH_IMPORT = new ErrorReply(
  'IMPORTGONE there is no such import: it has ended, or another began',
);
const PART_IS_EXPORTED = new ErrorReply(
  'ERR an export keeps keys of this part read-only: see helios-cli doctor',
);

export class Import implements ImportHost, StatePart {
  readonly name = 'import';
  readonly since = IMPORT_LEVEL;
  status: ImportStatus | null = null;
  /** The feature level of the cluster. */
  level = BASE_LEVEL;
  readonly #keyspace: Keyspace;
  readonly #commands: Catalogue;
  readonly #runCommand: RunImportedCommand;
  /** True while the import's own commands run. */
  #isWriting = false;

  constructor(keyspace: Keyspace, commands: Catalogue, run: RunImportedCommand) {
    this.#keyspace = keyspace;
    this.#commands = commands;
    this.#runCommand = run;
  }

  /** The error for a client's command on a database that has read-only keys; null if it may run. */
  refusalOf({ isWrite, keys }: Command, args: Args, db: Database): ErrorReply | null {
    if (!isWrite || keys.length === 0 || this.#isWriting) return null;
    if (db.isImporting) return IMPORT_IN_PROGRESS;
    // The number of arguments has not been checked yet.
    const used = keyPositions(keys, args).flatMap((at) => args[at] ?? []);
    if (used.some((key) => db.isImported(key))) return KEY_IS_IMPORTED;
    return used.some((key) => db.isExported(key)) ? KEY_IS_EXPORTED : null;
  }

  /** Reserves every empty database, in case the source starts to use more of them. */
  begin(id: string, source: string, needed: readonly number[]): Reply {
    const before = this.status;
    if (before !== null && (before.source !== source || before.prefixes !== undefined)) {
      return underWay(before);
    }
    const own = before?.databases ?? [];
    const isFree = ({ index, size, hasReadOnlyKeys }: Database): boolean =>
      (size === 0 && !hasReadOnlyKeys) || own.includes(index);
    const free = this.#keyspace.databases.filter(isFree).map(({ index }) => index);
    const used = needed.find((index) => !free.includes(index));
    if (used !== undefined) {
      if (this.#keyspace.databases[used]?.hasReadOnlyKeys) return PART_IS_EXPORTED;
      const size = this.#keyspace.databases[used]?.size;
      const why = size === undefined ? 'does not exist here' : `has ${size} keys here`;
      return new ErrorReply(`ERR database ${used} ${why}: it must be empty to take an import`);
    }
    this.#flushDatabases();
    this.load({ id, source, stream: INITIAL_COPY, offset: 0, db: 0, databases: free, fault: '' });
    return OK;
  }

  /** Repeated for the same part, it flushes a whole database, but leaves prefixes to `purge`. */
  beginPart(id: string, source: string, db: Database, prefixes: readonly string[]): Reply {
    const before = this.status;
    if (before === null) {
      const exported = { db: db.index, prefixes: db.exportedPrefixes };
      if (db.hasReadOnlyKeys && overlaps(exported, { db: db.index, prefixes })) {
        return PART_IS_EXPORTED;
      }
      const key = firstKeyOf(db, prefixes);
      if (key !== null) {
        return new ErrorReply(`ERR the key ${quote(key)} exists in database ${db.index}`);
      }
    } else {
      const isSameRange = JSON.stringify(before.prefixes) === JSON.stringify(prefixes);
      if (before.source !== source || before.databases[0] !== db.index || !isSameRange) {
        return underWay(before);
      }
      if (prefixes.length === 0) this.#flushDatabases();
    }
    const databases = [db.index];
    this.load({
      id,
      source,
      stream: INITIAL_COPY,
      offset: 0,
      db: 0,
      databases,
      prefixes,
      fault: '',
    });
    return OK;
  }

  /** Deletes imported keys in steps, so that other clients do not wait. Cursor 0 is the end. */
  purge(id: string, cursor: number): Reply {
    if (this.status?.id !== id) return NO_SUCH_IMPORT;
    return this.#purgeFrom(cursor, this.status);
  }

  #purgeFrom(cursor: number, { databases, prefixes = [] }: ImportStatus): number {
    if (prefixes.length === 0) return 0;
    const db = databases[0]!;
    return deleteKeysFrom(this.#keyspace.database(db), prefixes, cursor, (args) =>
      this.#write(() => this.#runCommand(args, db)),
    );
  }

  apply(
    id: string,
    from: number,
    to: Pick<ImportStatus, 'offset' | 'db'>,
    commands: readonly ImportedCommand[],
  ): Reply {
    const { status } = this;
    if (status?.id !== id) return NO_SUCH_IMPORT;
    if (status.fault !== '') return new ErrorReply(`ERR ${status.fault}`);
    if (status.offset !== from) {
      return new ErrorReply(`IMPORTOFFSET the import is at ${status.offset}, not at ${from}`);
    }
    const failed = this.#write(() => this.#executeBatch(commands, status));
    if (failed !== null) {
      const fault = `the import has to begin anew: ${failed}`;
      this.status = { ...status, fault };
      return new ErrorReply(`ERR ${fault}`);
    }
    this.status = { ...status, ...to };
    return OK;
  }

  /** Why the command cannot run here; null if it can. */
  #rejectionReason({ args, db }: ImportedCommand, status: ImportStatus): string | null {
    const { databases, prefixes } = status;
    const name = `'${args[0]!.slice(0, 128)}'`;
    const command = this.#commands.find(args);
    if (command === null || command.level > this.level) {
      return `Helios does not have the command ${name}`;
    }
    const { flags } = command;
    const isChange = flags.includes('write') ? !flags.includes('admin') : flags.includes('pubsub');
    if (!isChange) return `${name} is no change that can be taken over`;
    const footprint = footprintAt(command, this.level);
    const others = this.level < CHECKED_IMPORT_LEVEL ? [] : (footprint.databases?.(args, db) ?? []);
    const used = [db, ...others].find((index) => !databases.includes(index));
    if (used !== undefined) return `${name} is for database ${used}, which is in use here`;
    return prefixes === undefined ? null : reasonOutsidePart(command, args, prefixes);
  }

  /** Stops at the first failing command and returns its error; null on success. */
  #executeBatch(commands: readonly ImportedCommand[], status: ImportStatus): string | null {
    for (const command of commands) {
      const refusal = this.#rejectionReason(command, status);
      if (refusal !== null) return refusal;
      const { args, db } = command;
      const reply = this.#runCommand(args, db);
      if (reply instanceof ErrorReply) return `'${args[0]!.slice(0, 128)}' failed: ${reply.text}`;
    }
    return null;
  }

  follow(id: string, stream: string, offset: number): Reply {
    if (this.status?.id !== id) return NO_SUCH_IMPORT;
    this.status = { ...this.status, stream, offset };
    return OK;
  }

  end(id: string, offset: number): Reply {
    if (this.status?.id !== id) return NO_SUCH_IMPORT;
    if (this.status.offset !== offset || this.status.stream === INITIAL_COPY) {
      return new ErrorReply(
        `IMPORTOFFSET the import is at ${this.status.offset}, not at ${offset}`,
      );
    }
    this.load(null);
    return OK;
  }

  cancel(): Reply {
    const { status } = this;
    if (status === null) return NO_SUCH_IMPORT;
    if (status.prefixes?.length) {
      let cursor = 0;
      do cursor = this.#purgeFrom(cursor, status);
      while (cursor !== 0);
    } else {
      this.#flushDatabases();
    }
    this.load(null);
    return OK;
  }

  dump(): ImportStatus | null {
    return this.status;
  }

  load(status: ImportStatus | null | undefined): void {
    this.#setImporting(false);
    this.#setPrefixes([]);
    this.status = status ?? null;
    this.#setImporting(true);
    this.#setPrefixes(status?.prefixes ?? []);
  }

  #write<Result>(work: () => Result): Result {
    this.#isWriting = true;
    this.#setImporting(false);
    try {
      return work();
    } finally {
      this.#setImporting(true);
      this.#isWriting = false;
    }
  }

  #setPrefixes(prefixes: readonly string[]): void {
    if (!this.status?.prefixes?.length) return;
    const database = this.#keyspace.database(this.status.databases[0]!);
    database.importedPrefixes = prefixes;
    database.resumeExpiry();
  }

  #flushDatabases(): void {
    const databases = this.status?.databases ?? [];
    this.#keyspace.flush(databases.map((index) => this.#keyspace.database(index)));
  }

  #setImporting(isImporting: boolean): void {
    if (this.status?.prefixes?.length) return;
    for (const index of this.status?.databases ?? []) {
      this.#keyspace.database(index).isImporting = isImporting;
    }
  }
}

/** One step of deleting the keys with the prefixes. Returns the next cursor, or 0 at the end. */
export function deleteKeysFrom(
  { table }: Database,
  prefixes: readonly string[],
  cursor: number,
  run: (args: readonly string[]) => Reply,
): number {
  const end = Math.min(cursor + PURGED_SLOTS, table.slotCount);
  const keys: string[] = [];
  for (let slot = cursor; slot < end; slot++) {
    const key = table.isUsed(slot) ? table.keyAt(slot)! : null;
    if (key !== null && hasAnyPrefix(key, prefixes)) keys.push(key);
  }
  if (keys.length > 0) run(['DEL', ...keys]);
  return end < table.slotCount ? end : 0;
}

function underWay({ source }: ImportStatus): ErrorReply {
  return new ErrorReply(`ERR an import from ${source} is under way: end or cancel it`);
}

function quote(key: string): string {
  return `"${key.slice(0, 128)}"`;
}

/** Includes expired keys, which the import would revive. No prefixes stand for all keys. */
function firstKeyOf({ table }: Database, prefixes: readonly string[]): string | null {
  for (const slot of table.slots()) {
    const key = table.keyAt(slot)!;
    if (prefixes.length === 0 || hasAnyPrefix(key, prefixes)) return key;
  }
  return null;
}

/** Why a command would change something outside the part; null if it would not. */
function reasonOutsidePart(
  { name, keys }: Command,
  args: Args,
  prefixes: readonly string[],
): string | null {
  const used = keyPositions(keys, args).map((at) => args[at] ?? '');
  if (used.length === 0) {
    return name === 'flushdb' && prefixes.length === 0
      ? null
      : `'${name}' affects more than a part`;
  }
  if (prefixes.length === 0) return null;
  const foreign = used.find((key) => !hasAnyPrefix(key, prefixes));
  return foreign === undefined ? null : `the key ${quote(foreign)} is outside the imported part`;
}
