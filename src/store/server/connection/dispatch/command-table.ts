// Looks up a command by the raw bytes of its name. Each entry precomputes the flags that dispatch
// needs.

import type { Catalogue } from '../../../commands/catalogue.js';
import type { ClientTimes } from '../../../commands/client-times.js';
import type { KeySpecification } from '../../../commands/key-specifications.js';
import type { KeyWaitFactory } from '../../../commands/key-wait.js';
import type { Command, CommandFlag } from '../../../commands/spec.js';
import type { RequestDecoder } from '../../../resp/decoder.js';
import { NameTable } from '../../../resp/name-table.js';
import { type DispatchOptions, isServerCommand, type ServerCommand } from '../../command.js';
import type { CommandStats } from '../../monitoring/stats.js';

/** How dispatch treats a command: data commands go to the machine, at once or through the log. */
export type CommandRoute = 'read' | 'write' | DispatchOptions['route'];

export class CommandEntry {
  readonly name: string;
  readonly arity: number;
  readonly route: CommandRoute;
  readonly row: Command;
  /** Exactly one of `data` and `server` is set. */
  readonly data: Command | null;
  readonly server: ServerCommand | null;
  readonly immediate: boolean;
  readonly waits: KeyWaitFactory | null;
  readonly noAuth: boolean;
  readonly noMulti: boolean;
  /** A full store refuses every call. `apply` decides on the commands of consumers. */
  readonly denyOom: boolean;
  /** True if the command is refused on a full disk. See disk-shortage.ts for scripts. */
  readonly needsRoom: boolean;
  /** Suspended by CLIENT PAUSE WRITE. */
  readonly mayWrite: boolean;
  /** True for Redis write commands and for scripts that may write. */
  readonly writes: boolean;
  readonly fast: boolean;
  /** True for constant-time commands and pops, and for scripts, which report a long run. */
  readonly isQuick: boolean;
  readonly skipSlowlog: boolean;
  /** True for EVAL, FCALL and their variants. */
  readonly runsScript: boolean;
  /** True for pops, including blocking ones and XREADGROUP. */
  readonly isPop: boolean;
  /** True for pops, conditional writes and scripts, which can be reads (optimistic-reads.ts). */
  readonly mayOnlyRead: boolean;
  /** True if the command is audited, or can run other commands that are. */
  readonly mayBeAudited: boolean;
  /** True if the command changes the function libraries, which all shards share. */
  readonly changesFunctions: boolean;
  /** True if MONITOR shows the command. */
  readonly isShown: boolean;
  readonly whileSubscribed: boolean;
  /** True for data commands, EXEC and WATCH. */
  readonly usesData: boolean;
  /** True if a Cluster client sends the command to one primary, unless it has sent READONLY. */
  readonly isRouted: boolean;
  /** True if the command can run before the data is loaded. */
  readonly whileLoading: boolean;
  /** True if the command can run before the Raft group has started. */
  readonly withoutGroup: boolean;
  readonly times: ClientTimes | null;
  readonly level: number;
  /** A request may have keys of several slots. */
  readonly mayCrossSlots: boolean;
  /** Counts calls that may cross slots, for sampling in an unsharded cluster. */
  severalKeys = 0;
  readonly children: NameTable<CommandEntry> | null;
  /** Made at the first call, so that INFO lists only what was used. */
  stats: CommandStats | null = null;

  constructor(command: Command, children: NameTable<CommandEntry> | null) {
    const has = (flag: CommandFlag): boolean => command.flags.includes(flag);
    const server = isServerCommand(command) ? command : null;
    const logged = command.logged || has('write');
    this.row = command;
    this.name = command.name;
    this.arity = command.arity;
    this.route = server?.route ?? (logged ? 'write' : 'read');
    this.data = server === null ? command : null;
    this.server = server;
    this.waits = command.waits;
    this.immediate = server?.immediate === true;
    this.noAuth = has('no_auth');
    this.noMulti = has('no_multi');
    this.denyOom = command.isDenyOom && command.consumes === null;
    this.needsRoom = command.isDenyOom || command.logged;
    this.mayWrite = logged;
    this.writes = has('write') || (logged && has('skip_monitor'));
    this.fast = has('fast');
    this.skipSlowlog = has('skip_slowlog');
    this.runsScript = has('skip_monitor');
    this.isPop = command.pops || (logged && has('blocking'));
    const isCheap = this.fast || this.runsScript || this.isPop || command.complexity === 'O(1)';
    this.isQuick = server === null && isCheap;
    this.mayOnlyRead = this.runsScript || command.pops || command.condition !== null;
    this.mayBeAudited = command.audited || this.runsScript || this.route === 'exec';
    this.changesFunctions = server === null && command.changesCommon;
    this.isShown = !has('admin');
    this.whileSubscribed = server?.whileSubscribed === true;
    this.times = command.times;
    this.usesData = this.data !== null || this.route === 'exec' || this.route === 'watch';
    this.isRouted = this.usesData && (command.keys.length > 0 || has('pubsub'));
    const isFree = this.whileSubscribed || (has('loading') && !has('pubsub'));
    this.whileLoading = !this.usesData && isFree && server?.throughLog !== true;
    this.withoutGroup = server?.withoutGroup === true;
    this.level = command.level;
    const isSingle = ({ place }: KeySpecification): boolean =>
      place.type === 'range' && place.lastKey === 0;
    const hasSeveral = command.keys.length > 1 || !command.keys.every(isSingle);
    this.mayCrossSlots = hasSeveral || this.route === 'exec';
    this.children = children;
  }
}

export class CommandTable {
  readonly #table: NameTable<CommandEntry>;

  constructor(commands: Catalogue) {
    this.#table = new NameTable(
      commands.firstWords.map((command) => {
        const children = commands.childrenOf(command).map((child) => {
          const word = child.name.slice(command.name.length + 1);
          return [word, new CommandEntry(child, null)] as const;
        });
        const table = children.length === 0 ? null : new NameTable(children);
        return [command.name, new CommandEntry(command, table)];
      }),
    );
  }

  /** Looks up a top-level command that is known to exist. */
  named(name: string): CommandEntry {
    return this.#table.find(Buffer.from(name), 0, name.length)!;
  }

  /** The command of the request just decoded; null if it or its subcommand is unknown. */
  find(request: RequestDecoder): CommandEntry | null {
    const bytes = request.chunk;
    const entry = this.#table.find(bytes, request.argumentStart(0), request.argumentEnd(0));
    if (entry === null || entry.children === null || request.count === 1) return entry;
    return entry.children.find(bytes, request.argumentStart(1), request.argumentEnd(1));
  }
}
