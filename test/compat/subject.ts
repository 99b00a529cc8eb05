// Our side of a comparison: runs data commands on a Keyspace as the machine does, without log or
// sockets. SELECT, arity and unknown commands are handled here, since the server normally handles
// them.

import { Rng } from '../../src/store/base/rng.js';
import { arityMatches } from '../../src/store/commands/catalogue.js';
import { wrongArity } from '../../src/store/commands/errors.js';
import { MemoryBudget } from '../../src/store/commands/memory-budget.js';
import { dataCommands } from '../../src/store/commands/registry.js';
import { type Command, type CommandContext, FEATURE_LEVEL } from '../../src/store/commands/spec.js';
import { Keyspace } from '../../src/store/keyspace/keyspace.js';
import { DEFAULT_LIMITS, type PackingLimits } from '../../src/store/keyspace/packing-limits.js';
import { SubscriberTable } from '../../src/store/machine/subscriber-table.js';
import { ErrorReply, OK, type Reply } from '../../src/store/resp/reply.js';

export class Subject {
  /** Size limits of the compact encodings. Changes take effect at the next reset. */
  limits: Readonly<PackingLimits> = DEFAULT_LIMITS;
  keyspace = new Keyspace(this.limits);
  /** Replicated time of the next commands, ms. */
  now = Date.now();
  inScript = false;
  level = FEATURE_LEVEL;
  rng = new Rng(1);
  #db = 0;
  #index = 0;

  reset(): void {
    this.keyspace = new Keyspace(this.limits);
    this.#db = 0;
  }

  context(): CommandContext {
    return {
      keyspace: this.keyspace,
      db: this.keyspace.database(this.#db),
      now: this.now,
      clock: this.now,
      clocksAhead: 0,
      rng: this.rng,
      inScript: this.inScript,
      outOfMemory: false,
      memory: new MemoryBudget(this.keyspace),
      level: this.level,
      publish: () => 0,
      subscribers: new SubscriberTable(),
      stop: () => {},
      scripting: null,
      settings: null,
      users: null,
      permissions: null,
    };
  }

  /** Runs one command as if it were alone in its log entry. */
  execute(args: readonly string[]): Reply {
    this.keyspace.beginEntry(++this.#index);
    const word = (args[0] ?? '').toLowerCase();
    if (word === 'select') {
      this.#db = Number(args[1]);
      return OK;
    }
    const command = findCommand(args);
    if (command instanceof ErrorReply) return command;
    try {
      return command.run(this.context(), args);
    } catch (error) {
      if (error instanceof ErrorReply) return error;
      throw error;
    }
  }

  knows(args: readonly string[]): boolean {
    const word = args[0]!.toLowerCase();
    return word === 'select' || dataCommands.get(word) !== undefined;
  }
}

function findCommand(args: readonly string[]): Command | ErrorReply {
  const command = dataCommands.find(args);
  if (command !== null)
    return arityMatches(command, args.length) ? command : wrongArity(command.name);
  if (dataCommands.get(args[0]!) === undefined) {
    return new ErrorReply(`ERR unknown command '${args[0]}' (subject)`);
  }
  const help = `Try ${args[0]!.toUpperCase()} HELP.`;
  return new ErrorReply(`ERR unknown subcommand '${args[1]}'. ${help}`);
}
