// The replicated state of a live import: its databases and its progress. Until the cutover, these
// databases are read-only for clients, and only the source expires their keys.

import { BASE_LEVEL, CHECKED_IMPORT_LEVEL, IMPORT_LEVEL } from '../../base/feature-levels.js';
import type { Catalogue } from '../commands/catalogue.js';
import type { ImportedCommand, ImportHost, ImportStatus } from '../commands/spec.js';
import type { Database } from '../keyspace/database.js';
import type { Keyspace } from '../keyspace/keyspace.js';
import { ErrorReply, OK, type Reply } from '../resp/reply.js';
import type { StatePart } from './parts.js';
import { footprintAt } from './replay/footprints.js';

type RunImportedCommand = (args: readonly string[], db: number) => Reply;

/** The stream id during the initial copy, when offsets count batches. */
const INITIAL_COPY = 'copy';

const NO_SUCH_IMPORT = new ErrorReply(
  'IMPORTGONE there is no such import: it has ended, or another began',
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

  constructor(keyspace: Keyspace, commands: Catalogue, run: RunImportedCommand) {
    this.#keyspace = keyspace;
    this.#commands = commands;
    this.#runCommand = run;
  }

  /** Reserves every empty database, in case the source starts to use more of them. */
  begin(id: string, source: string, needed: readonly number[]): Reply {
    const before = this.status;
    if (before !== null && before.source !== source) {
      return new ErrorReply(`ERR an import from ${before.source} is under way: end or cancel it`);
    }
    const own = before?.databases ?? [];
    const isFree = ({ index, size }: Database): boolean => size === 0 || own.includes(index);
    const free = this.#keyspace.databases.filter(isFree).map(({ index }) => index);
    const used = needed.find((index) => !free.includes(index));
    if (used !== undefined) {
      const size = this.#keyspace.databases[used]?.size;
      const why = size === undefined ? 'does not exist here' : `has ${size} keys here`;
      return new ErrorReply(`ERR database ${used} ${why}: it must be empty to take an import`);
    }
    this.#flushDatabases();
    this.load({ id, source, stream: INITIAL_COPY, offset: 0, db: 0, databases: free, fault: '' });
    return OK;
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
    this.#setImporting(false);
    const failed = this.#executeBatch(commands, status);
    this.#setImporting(true);
    if (failed !== null) {
      const fault = `the import has to begin anew: ${failed}`;
      this.status = { ...status, fault };
      return new ErrorReply(`ERR ${fault}`);
    }
    this.status = { ...status, ...to };
    return OK;
  }

  /** Why the command cannot run here; null if it can. */
  #rejectionReason({ args, db }: ImportedCommand, { databases }: ImportStatus): string | null {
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
    return used === undefined ? null : `${name} is for database ${used}, which is in use here`;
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
    if (this.status === null) return NO_SUCH_IMPORT;
    this.#flushDatabases();
    this.load(null);
    return OK;
  }

  dump(): ImportStatus | null {
    return this.status;
  }

  load(status: ImportStatus | null | undefined): void {
    this.#setImporting(false);
    this.status = status ?? null;
    this.#setImporting(true);
  }

  #flushDatabases(): void {
    const databases = this.status?.databases ?? [];
    this.#keyspace.flush(databases.map((index) => this.#keyspace.database(index)));
  }

  #setImporting(isImporting: boolean): void {
    for (const index of this.status?.databases ?? []) {
      this.#keyspace.database(index).isImporting = isImporting;
    }
  }
}
