// Replays the committed log sequentially, independently of store/machine/machine.ts: it has its own
// keyspace and decides itself which writes are repeats. Its replies are the ones that clients
// should have received.

import { FULL_STORE_LEVEL, PINNED_WATCHES_LEVEL } from '../../../src/base/feature-levels.js';
import type { LogRecord, OriginRun } from '../../../src/store/base/log-entry.js';
import { keyspaceDigest } from '../../../src/store/commands/digest.js';
import { EVICT, evict } from '../../../src/store/commands/eviction.js';
import { noPermission, noPermissionInExec } from '../../../src/store/commands/permissions.js';
import { Scripting } from '../../../src/store/commands/scripting/runtime.js';
import type { Execute } from '../../../src/store/commands/scripting/script-run.js';
import { Keyspace } from '../../../src/store/keyspace/keyspace.js';
import { KEY_BYTES } from '../../../src/store/keyspace/memory.js';
import { LuaInterpreter } from '../../../src/store/lua/lua-vm.js';
import { type User, Users } from '../../../src/store/machine/acl/users.js';
import { ClusterSettings } from '../../../src/store/machine/cluster-settings.js';
import { ExecutionContext, execute } from '../../../src/store/machine/executor.js';
import type { Machine } from '../../../src/store/machine/machine.js';
import { KeptPops } from '../../../src/store/machine/pops/kept-pops.js';
import { PoppedKeyEvents } from '../../../src/store/machine/pops/popped-keys.js';
import { POPS_COMMAND, PopSettlement } from '../../../src/store/machine/pops/settlement.js';
import { SUBSCRIBERS_COMMAND } from '../../../src/store/machine/subscriber-table.js';
import { encodeReply } from '../../../src/store/resp/encoder.js';
import { ErrorReply, NULL_ARRAY, OK, type Reply } from '../../../src/store/resp/reply.js';
import { nextCommand } from '../../../src/store/resp/request.js';
import { allCommands } from '../../../src/store/server/commands/registry.js';

/** One write of a client as found in the log. */
export interface ReplayedWrite {
  readonly identity: string;
  /** False for a repeat and for a write after a gap: these have no effect. */
  readonly ran: boolean;
  /** The sending user; null for internal writes and deleted users. */
  readonly user: string | null;
  /** RESP2 bytes. */
  readonly reply: string;
}

const RECLAIM_PER_ENTRY = 256;
const OOM = "OOM command not allowed when used memory > 'maxmemory'.";
const NO_USER = new ErrorReply('NOPERM The user of this connection no longer exists');
const ABORTED = 'EXECABORT Transaction discarded because of';

export class Replay {
  /** These settings affect the order of collection members. */
  readonly #shared = new ClusterSettings();
  readonly keyspace = new Keyspace(this.#shared.limits);
  readonly users = new Users(allCommands, this.#shared.history, (key) =>
    this.#shared.keyRules.declares('reserved', key),
  );
  time = 0;
  index = 0;
  /** True in a single-node cluster, where reads can observe a time between two entries. */
  isAlone = false;
  /** Called with the unit's identity before it takes effect. */
  onBefore: (identity: string) => void = () => {};
  onWrite: (unit: ReplayedWrite) => void = () => {};
  readonly #context: ExecutionContext;
  readonly #reading: ExecutionContext;
  readonly #lastSeq = new Map<string, { incarnation: number; seq: number }>();
  #payload: Buffer = Buffer.alloc(0);
  #at = 0;
  #db = 0;
  #level = 0;
  /** Reports each return as a write of its own. */
  readonly #settlement = new PopSettlement({
    kept: new KeptPops(new PoppedKeyEvents(this.keyspace, () => this.time)),
    slots: { keyspace: this.keyspace, map: null, self: '', isFrozen: () => false },
    level: () => this.#level,
    now: () => this.time,
    run: (_db, args) => {
      const reply = this.#execute(args, null, false);
      this.onWrite({ identity: args.join(' '), ran: true, user: null, reply: '' });
      return reply;
    },
  });

  constructor(luaBinary: Uint8Array | null) {
    const scripting = luaBinary === null ? null : makeScripting(luaBinary);
    const set = (pairs: readonly string[]): Reply => this.#shared.set(pairs);
    const settings = { ...this.#shared.readOnly, set };
    this.#context = new ExecutionContext(this.keyspace, scripting, settings, this.users);
    this.#reading = new ExecutionContext(this.keyspace, scripting);
  }

  apply(record: LogRecord): void {
    this.index = record.index;
    this.time = Math.max(this.time, record.time);
    this.keyspace.beginEntry(record.index);
    this.keyspace.deleteExpired(this.time, RECLAIM_PER_ENTRY);
    const { payload } = record;
    this.#payload = Buffer.from(payload.buffer, payload.byteOffset, payload.byteLength);
    if (record.kind === 'config') {
      const { settings, roster } = JSON.parse(String(this.#payload));
      this.#shared.level = roster.level;
      this.#shared.set(settings ?? []);
      this.#level = roster.level;
      this.#context.level = roster.level;
      this.users.level = roster.level;
      this.keyspace.touches.pinsKeys = roster.level >= PINNED_WATCHES_LEVEL;
      this.isAlone = roster.members.length === 1;
    }
    if (record.kind !== 'batch') return;
    this.#at = 0;
    this.#db = 0;
    this.#context.begin(this.time, this.time, record.seed, 0);
    const limit = record.memoryLimits?.refuseAbove ?? Number.POSITIVE_INFINITY;
    for (const run of record.runs) {
      for (let i = 0; i < run.count; i++) {
        this.#context.outOfMemory = record.outOfMemory || this.keyspace.bytes + KEY_BYTES > limit;
        this.#applyWrite(run, run.firstSeq + i);
      }
    }
  }

  /** The reply to a read at this point of the log; '' if the user is not allowed to read this. */
  read(args: readonly string[], userName: string): string {
    const user = this.users.find(userName);
    const isDenied = user?.permissions?.denial(allCommands.find(args)!, args) != null;
    if (user === undefined || isDenied) return '';
    this.#reading.begin(this.time, this.time, 0, 0);
    return encodeReply(
      execute(allCommands.find(args)!, this.#reading, args, () => {}),
      2,
    );
  }

  /** True if the member's keys, settings and users equal those of the replay. */
  isStateOf(machine: Machine): boolean {
    const { parts } = machine.dumpState();
    const settings = parts['helios-part-settings'];
    const users = parts['helios-part-users'];
    const shared = JSON.stringify([settings, users]);
    const isSame = shared === JSON.stringify([this.#shared.dump(), this.users.dump()]);
    return isSame && digestOf(machine.keyspace) === digestOf(this.keyspace);
  }

  #applyWrite(run: OriginRun, seq: number): void {
    const commands = this.#commands();
    const ran = this.#admit(run, seq);
    // No script of the simulator uses the number of subscribers.
    if (commands[0]![0] === SUBSCRIBERS_COMMAND) return;
    if (commands[0]![0] === POPS_COMMAND) {
      if (ran) this.#settlement.apply(commands[0]!, run, seq, this.#context.db);
      return;
    }
    const guard = run.watchIndex > 0 ? commands.shift()! : null;
    const transaction = isCommand(commands[0]!, 'multi');
    const body = transaction ? commands.slice(1, -1) : commands;
    const identity = body.map((args) => args.join(' ')).join('\n');
    this.onBefore(ran ? identity : '');
    const holds = guard === null || !this.#touched(guard, run.watchIndex);
    const refused = this.#context.outOfMemory && body.some((args) => this.#needsMemory(args));
    const author = this.users.authorOf(run);
    const isGone = author?.deleted === true;
    const runs = ran && holds && !refused && !isGone;
    const replies = body.map((args): Reply => {
      if (!isCommand(args, 'select')) return runs ? this.#execute(args, author, transaction) : null;
      this.#select(args);
      return OK;
    });
    let reply = transaction ? replies : replies[0]!;
    if (isGone) reply = NO_USER;
    else if (!holds) reply = NULL_ARRAY;
    else if (refused) reply = new ErrorReply(transaction ? `${ABORTED}: ${OOM}` : OOM);
    const user = author === null || isGone ? null : author.name;
    this.onWrite({ identity, ran, user, reply: encodeReply(reply, 2) });
  }

  /** No run fills a store so far that it refuses the commands of consumers. */
  #needsMemory(args: readonly string[]): boolean {
    const command = allCommands.find(args);
    if (command?.isDenyOom !== true) return false;
    return this.#level < FULL_STORE_LEVEL || !command.consumes?.(this.#context, args);
  }

  /** The commands of the next unit: a single one, or WATCH, MULTI ... EXEC. Skips SELECT. */
  #commands(): string[][] {
    const commands: string[][] = [];
    for (;;) {
      const args = this.#next();
      const outside = !commands.some((each) => isCommand(each, 'multi'));
      if (outside && isCommand(args, 'select')) {
        this.#select(args);
        continue;
      }
      commands.push(args);
      if (isCommand(args, 'exec')) return commands;
      if (outside && !isCommand(args, 'multi') && !isCommand(args, 'watch')) return commands;
    }
  }

  #next(): string[] {
    const { args, end } = nextCommand(this.#payload, this.#at);
    this.#at = end;
    return [...args];
  }

  #select(args: readonly string[]): void {
    this.#db = Number(args[1]);
    this.#context.db = this.keyspace.database(this.#db);
  }

  #admit({ node, incarnation }: OriginRun, seq: number): boolean {
    const known = this.#lastSeq.get(node);
    if (known !== undefined && incarnation < known.incarnation) return false;
    const last = known?.incarnation === incarnation ? known.seq : 0;
    if (seq === last + 1) this.#lastSeq.set(node, { incarnation, seq });
    else if (last === 0) this.#lastSeq.set(node, { incarnation, seq: 0 });
    return seq === last + 1;
  }

  #touched(guard: readonly string[], since: number): boolean {
    const { touches } = this.keyspace;
    return !touches.admit(this.#db, guard.slice(1), since, this.index);
  }

  #execute(args: readonly string[], author: User | null, inExec: boolean): Reply {
    if (args[0] === EVICT) return evict(this.#context, args);
    const command = allCommands.find(args)!;
    const permissions = author?.permissions ?? null;
    const denial = permissions?.denial(command, args) ?? null;
    if (denial !== null) {
      return inExec ? noPermissionInExec(denial) : noPermission(permissions!, command, denial);
    }
    return execute(command, this.#context, args, (name, error) => {
      throw new Error(`bug in ${name}: ${String(error)}`);
    });
  }
}

function digestOf(keyspace: Keyspace): string {
  return Buffer.from(keyspaceDigest(keyspace)).toString('hex');
}

function makeScripting(luaBinary: Uint8Array): Scripting {
  const run: Execute = (command, context, args) => execute(command, context, args, () => {});
  return new Scripting(LuaInterpreter.of(luaBinary), allCommands, run, {
    luaTimeLimit: 5000,
    luaTimeLimitMin: 1000,
  });
}

function isCommand(args: readonly string[], lower: string): boolean {
  return args[0]!.toLowerCase() === lower;
}
