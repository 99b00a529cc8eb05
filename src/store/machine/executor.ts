// Runs one command against the keyspace: a logged write, a local read or a script's redis.call.

import { AssertionError } from '../../base/assert.js';
import { BASE_LEVEL } from '../../base/feature-levels.js';
import { Rng } from '../base/rng.js';
import { UnreadableValueError } from '../base/value-storage.js';
import { arityMatches } from '../commands/catalogue.js';
import { wrongArity } from '../commands/errors.js';
import { MemoryBudget } from '../commands/memory-budget.js';
import type {
  Command,
  CommandContext,
  ExportHost,
  FeedHost,
  ImportHost,
  LegacyAccounting,
  Permissions,
  PopObserver,
  Publish,
  ScriptHost,
  SettingsHost,
  SubscriberView,
  TransferHost,
  UsersHost,
} from '../commands/spec.js';
import type { Database } from '../keyspace/database.js';
import type { Keyspace } from '../keyspace/keyspace.js';
import { ErrorReply, type Reply } from '../resp/reply.js';
import { SubscriberTable } from './subscriber-table.js';

/** The context of the entry or read that is running; one object, reset for each. */
export class ExecutionContext implements CommandContext {
  readonly keyspace: Keyspace;
  db: Database;
  now = 0;
  clock = 0;
  clocksAhead = 0;
  inScript = false;
  outOfMemory = false;
  readonly memory: MemoryBudget;
  level = BASE_LEVEL;
  legacyAccounting: LegacyAccounting | null = null;
  publish: Publish = () => 0;
  subscribers: SubscriberView = new SubscriberTable();
  stop: (ms: number) => void = () => {};
  permissions: Permissions | null = null;
  readonly scripting: ScriptHost | null;
  readonly settings: SettingsHost | null;
  readonly users: UsersHost | null;
  readonly imports?: ImportHost;
  exports?: ExportHost;
  transfers?: TransferHost;
  feeds?: FeedHost;
  onPop: PopObserver | null = null;
  #seed = 0;
  #rng: Rng | null = null;

  constructor(
    keyspace: Keyspace,
    scripting: ScriptHost | null = null,
    settings: SettingsHost | null = null,
    users: UsersHost | null = null,
    imports?: ImportHost,
  ) {
    this.keyspace = keyspace;
    this.memory = new MemoryBudget(keyspace);
    this.scripting = scripting;
    this.settings = settings;
    this.users = users;
    if (imports !== undefined) this.imports = imports;
    this.db = keyspace.database(0);
  }

  /** Made on first use: most entries need no random numbers. */
  get rng(): Rng {
    this.#rng ??= new Rng(this.#seed);
    return this.#rng;
  }

  begin(now: number, clock: number, seed: number, db: number): void {
    this.db = this.keyspace.database(db);
    this.now = now;
    this.clock = clock;
    this.inScript = false;
    this.#seed = seed;
    this.#rng = null;
  }
}

/**
 * Runs a command and turns exceptions into replies. An unexpected exception is reported to `onBug`
 * instead of being rethrown, because it would crash every member on the same entry.
 */
export function execute(
  command: Command,
  context: CommandContext,
  args: readonly string[],
  onBug: (command: string, error: unknown) => void,
): Reply {
  if (!arityMatches(command, args.length)) return wrongArity(command.name);
  context.memory.beginCommand();
  try {
    return command.run(context, args);
  } catch (error) {
    if (error instanceof ErrorReply) return error;
    if (error instanceof AssertionError || error instanceof UnreadableValueError) throw error;
    onBug(command.name, error);
    return new ErrorReply(`ERR internal error in '${command.name}', see the server log`);
  }
}
