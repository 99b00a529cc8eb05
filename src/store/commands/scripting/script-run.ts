// Runs one script or function, checking and metering the commands that it calls. As in Redis,
// earlier writes remain if it fails by its own error. If a limit of Helios ends it, which happens
// at the same step on every member, it returns a StopReply and the state machine rolls it back.

import { assert } from '../../../base/assert.js';
import {
  ACL_LOOKUP_LEVEL,
  ATOMIC_IMPORT_REFUSAL_LEVEL,
  ATOMIC_SCRIPTS_LEVEL,
  FULL_STORE_LEVEL,
  KEYED_SUSPENSION_LEVEL,
  SAFE_FINALIZERS_LEVEL,
  SCRIPT_SUSPENSION_LEVEL,
} from '../../../base/feature-levels.js';
import { WORK_PER_MS, work } from '../../keyspace/work.js';
import type { LuaEngine, RunHandlers, StopReason } from '../../lua/lua-engine.js';
import { type LuaVm, OutOfFuel, OutOfMemory } from '../../lua/lua-vm.js';
import { ErrorReply, type Reply } from '../../resp/reply.js';
import { arityMatches, type Catalogue } from '../catalogue.js';
import { cText, ImportingReply, NOT_FROM_SCRIPTS, OUT_OF_MEMORY, StopReply } from '../errors.js';
import { isBookkeeping, needsMemory } from '../full-store.js';
import { denialInScript, noPermissionInScript } from '../permissions.js';
import type { Command, CommandContext, DeniedCall } from '../spec.js';
import { ScriptCompletions } from './completions.js';
import { errorText, type RespVersion, replyOf } from './conversion.js';
import { OptimisticRun } from './optimistic-run.js';
import type { ScriptCalls } from './redis-api.js';
import { ScriptBudget, type ScriptLimits } from './script-budget.js';
import type { ScriptRights } from './shebang.js';
import { keyLabel, type ScriptIdentity, ScriptSuspensions } from './suspensions.js';

/** Runs a command; errors are replies. */
export type Execute = (command: Command, context: CommandContext, args: readonly string[]) => Reply;

/** A script counts as long-running after this many milliseconds' worth of fuel. */
const LONG_SCRIPT_MS = 50;
/** A stopped script gets a strike only if it had this share of its transaction's budget. */
const WHOLE_BUDGET_SHARE = 0.9;
const STALLS_MAX = 10;

const UNKNOWN_COMMAND = new ErrorReply('ERR Unknown Redis command called from script');
const WRONG_ARITY = new ErrorReply('ERR Wrong number of args calling Redis command from script');
const READ_ONLY = new ErrorReply('ERR Write commands are not allowed from read-only scripts.');
const WRITE_FLAG_IN_RO_CALL = new ErrorReply(
  'ERR Can not execute a script with write flag using *_ro command.',
);

/** Whether a script that ran as a read failed because it tried to write. */
export function wouldWrite(reply: Reply): boolean {
  if (!(reply instanceof ErrorReply)) return false;
  return reply.text.startsWith(READ_ONLY.text) || reply.text === WRITE_FLAG_IN_RO_CALL.text;
}

const STOP_MESSAGES: Readonly<Record<StopReason, string>> = {
  fuel: 'ERR script did more than busy-reply-threshold allows and was stopped',
  depth: 'ERR script matched a pattern with too many parts and was stopped',
  memory: 'OOM script exceeded its memory reserve and was stopped',
  fault: 'ERR script was stopped by a fault of the interpreter',
};

/** A script or function call. */
export interface Runnable extends ScriptIdentity {
  readonly rights: ScriptRights;
  /** From EVAL_RO, EVALSHA_RO or FCALL_RO. */
  readonly readOnly: boolean;
  readonly keys: readonly string[];
  readonly args: readonly string[];
}

/** Recognizes the scripts of the libraries. `firstKey` is empty for a script without keys. */
export interface ScriptExemptions {
  mayUseReserve(db: number, firstKey: string): boolean;
  isNeverSuspended(db: number, firstKey: string): boolean;
}

/** A script that has used a whole budget, while all other clients waited. */
export interface ScriptStall {
  readonly name: string;
  readonly user: string;
  /** Unix ms. */
  readonly at: number;
  readonly wasStopped: boolean;
}

export class ScriptRun implements ScriptCalls {
  resp: RespVersion = 2;
  /** The state machine sets this. */
  exemptions: ScriptExemptions = { mayUseReserve: () => false, isNeverSuspended: () => false };
  /** Called before the engine for scripts or functions starts. It must not change the state. */
  onEngineStart: () => void = () => {};
  /** Called once in each long script. It must not change the state. */
  onLong: () => void = () => {};
  /** The name of the caller; empty if it is unknown. */
  userOf: (context: CommandContext) => string = () => '';
  /** The last stall of each recent script. This is not part of the replicated state. */
  stalls: readonly ScriptStall[] = [];
  /** Called when the user of a script may not run one of its commands. */
  onDenied: (...denied: DeniedCall) => void = () => {};
  /** Optional observer, called before each command that a script runs. */
  onCall: ((command: Command, args: readonly string[], db: number) => void) | null = null;
  /** Called with the reply of each command that a script has run. */
  onReply: (command: Command, reply: Reply, args: readonly string[], db: number) => void = () => {};
  readonly budget: ScriptBudget;
  /** Part of the replicated state, like `suspensions`. */
  readonly completions = new ScriptCompletions();
  readonly suspensions: ScriptSuspensions;
  /** For runs outside the log, and entries below SCRIPT_SUSPENSION_LEVEL. `apply` ignores them. */
  readonly localSuspensions: ScriptSuspensions;
  readonly #commands: Catalogue;
  readonly #execute: Execute;
  #vm: LuaVm | null = null;
  #context: CommandContext | null = null;
  #script: Runnable | null = null;
  /** The database and the fuel with which the script has started. */
  #startDb = 0;
  #startFuel = 0;
  #optimistic: OptimisticRun | null = null;
  #readOnly = false;
  /** Commands that need memory are refused until the script has made a write that needs none. */
  #outOfMemory = false;
  #hasKeptBooks = false;
  /** Far past the hard limit, a script that grows the data is undone. */
  #mayNotGrow = false;
  /** Below this much remaining fuel, the script is long-running and may get a top-up. */
  #longRunningFuelThreshold = 0;
  #isLongRunning = false;
  #isAnnounced = false;
  /** Whether the script has written since its last refuelling. */
  #hasWritten = false;
  /** Whether one of the script's commands was refused for its memory. */
  #wasRefused = false;
  /** The refusal that the script has met in an import, even if it has caught the error. */
  #importRefusal: ImportingReply | null = null;

  constructor(commands: Catalogue, execute: Execute, limits: ScriptLimits) {
    this.#commands = commands;
    this.#execute = execute;
    this.budget = new ScriptBudget(limits);
    this.suspensions = new ScriptSuspensions(this.budget, this.completions);
    this.localSuspensions = new ScriptSuspensions(this.budget, this.completions);
  }

  get isOptimistic(): boolean {
    return this.#optimistic !== null;
  }

  /** Runs a script as an optimistic read. Returns undefined if it fails or needs the log. */
  runOptimistically(read: () => Reply): Reply | undefined {
    const optimistic = new OptimisticRun();
    this.#optimistic = optimistic;
    try {
      const reply = read();
      if (optimistic.needsLog || reply instanceof ErrorReply) return undefined;
      for (const { command, error } of optimistic.calls) this.onReply(command, error, [], 0);
      return reply;
    } finally {
      this.#optimistic = null;
    }
  }

  /** Throws if the script is suspended. Call it before `run`, and before caching the script. */
  checkSuspension({ clock, db, memory }: CommandContext, script: Runnable): void {
    const { suspensions, localSuspensions } = this;
    const hasLocalStrikes = memory.isLocal && localSuspensions.hasStrikes(clock);
    if (!(hasLocalStrikes || suspensions.hasStrikes(clock))) return;
    if (this.exemptions.isNeverSuspended(db.index, script.keys[0] ?? '')) return;
    const key = keyLabel(db.index, script.keys[0]);
    const refusal =
      suspensions.refusal(script, key, clock) ??
      (hasLocalStrikes ? localSuspensions.refusal(script, key, clock) : null);
    if (refusal !== null) throw refusal;
    // A stopped optimistic read runs again through the log, so a suspect goes there at once.
    if (
      this.isOptimistic &&
      (suspensions.suspects(script, clock) || localSuspensions.suspects(script, clock))
    )
      throw READ_ONLY;
  }

  #strike(
    { level, memory, clock }: CommandContext,
    script: Runnable,
    db: number,
    isForMemory: boolean,
  ): void {
    if (this.#optimistic?.needsLog) return;
    const key = keyLabel(db, script.keys[0]);
    const earnedMs = this.budget.earnedMs(this.#vm!.fuel);
    if (this.exemptions.isNeverSuspended(db, script.keys[0] ?? '')) {
      if (level < ATOMIC_SCRIPTS_LEVEL) return;
      const suspensions = memory.isLocal ? this.localSuspensions : this.suspensions;
      suspensions.denyOvertime({ script, key, earnedMs }, clock);
    } else if (memory.isLocal || level < SCRIPT_SUSPENSION_LEVEL) {
      this.localSuspensions.strike({ script, key, earnedMs }, clock);
    } else if (level < KEYED_SUSPENSION_LEVEL) {
      this.suspensions.strike({ script, key: undefined, earnedMs }, clock);
    } else {
      this.suspensions.strike({ script, key, earnedMs, isForMemory }, clock);
      this.completions.delete(script.name, key);
    }
  }

  /** An optimistic read that is stopped runs again through the log. */
  #mayRunLong({ clock, memory }: CommandContext, script: Runnable): boolean {
    if (this.isOptimistic || !this.suspensions.allowsOvertime(script, clock)) return false;
    return !memory.isLocal || this.localSuspensions.allowsOvertime(script, clock);
  }

  #noteCompletion({ level, memory }: CommandContext, script: Runnable, db: number): void {
    if (memory.isLocal || level < KEYED_SUSPENSION_LEVEL || !script.isCached) return;
    this.completions.add(script.name, keyLabel(db, script.keys[0]));
  }

  /** `start` runs the code on `engine` with the given fuel. */
  run(
    context: CommandContext,
    engine: LuaEngine,
    script: Runnable,
    start: (fuel: number, handlers: RunHandlers<Reply>) => Reply,
  ): Reply {
    assert(this.#context === null, 'a script does not run inside a script');
    const { rights, readOnly, keys, args } = script;
    const { vm } = engine;
    const { db, memory } = context;
    const { budget } = this;
    if (budget.admit(context.level)) this.#isLongRunning = this.#isAnnounced = false;
    if (context.level >= ATOMIC_SCRIPTS_LEVEL)
      budget.allowOvertime(this.#mayRunLong(context, script));
    budget.noteDataSize(context.keyspace.totalBytes);
    const { fuel, extraFuel } = budget;
    const before = work.units;
    this.#longRunningFuelThreshold = budget.full - LONG_SCRIPT_MS * WORK_PER_MS;
    this.#hasWritten = false;
    this.#wasRefused = false;
    this.#importRefusal = null;
    memory.allowFor(keys);
    memory.allowFor(args);
    engine.copyBytesMax = memory.scriptCopyBytesMax;
    engine.dataBytesMax = memory.dataBytesMax;
    vm.protectsScratch = context.level >= SAFE_FINALIZERS_LEVEL;
    vm.onLongRun = this.#announce;
    this.#vm = vm;
    this.#context = context;
    this.#script = script;
    this.#startDb = db.index;
    this.#startFuel = fuel;
    this.#readOnly = readOnly || rights.noWrites;
    this.#outOfMemory = context.outOfMemory && !rights.allowOom;
    this.#hasKeptBooks = false;
    this.#mayNotGrow =
      memory.isForQueuesOnly && !this.exemptions.mayUseReserve(db.index, keys[0] ?? '');
    const bytesBefore = context.keyspace.bytes;
    this.resp = 2;
    engine.random.startFrom(() => context.rng.uint32());
    context.inScript = true;
    try {
      const result = start(fuel, this.#handlers);
      if (this.#importRefusal !== null && context.level >= ATOMIC_IMPORT_REFUSAL_LEVEL) {
        return new StopReply((this.#importRefusal as ImportingReply).text);
      }
      const hasGrown = this.#mayNotGrow && context.keyspace.bytes > bytesBefore;
      if (hasGrown && context.level >= FULL_STORE_LEVEL) return OUT_OF_MEMORY;
      if (!(result instanceof ErrorReply && context.keyspace.savepoint.isOpen)) return result;
      // Lua code can catch these errors. If it fails after one, it is not the script's own fault.
      if (result instanceof StopReply) return result;
      if (vm.wasOutOfMemory) return this.#stop('memory');
      return this.#wasRefused ? new StopReply(result.text) : result;
    } finally {
      budget.fuel = vm.fuel;
      if (budget.fuel < this.#longRunningFuelThreshold) this.#noteLongRun();
      work.units = before + fuel + extraFuel - budget.extraFuel - budget.fuel;
      if (work.units - before >= budget.regular) this.#noteStall(context, script);
      context.db = db;
      context.inScript = false;
      this.#context = null;
      this.#script = null;
      if (vm.isOversized) memory.noteAllocation(engine.shrink());
    }
  }

  readonly #handlers: RunHandlers<Reply> = {
    value: (state) => {
      const context = this.#context!;
      const reply = replyOf(this.#vm!, state, this.resp, context.level);
      this.#noteCompletion(context, this.#script!, this.#startDb);
      return reply;
    },
    failure: (state) => errorReplyOf(this.#vm!, state, this.#script!.name),
    stopped: (reason) => this.#stop(reason),
  };

  #stop(reason: StopReason): Reply {
    const context = this.#context!;
    const script = this.#script!;
    const isExhausted =
      reason === 'fuel' && this.#startFuel >= WHOLE_BUDGET_SHARE * this.budget.regular;
    // A rollback frees the memory again, so a client could repeat such a script forever.
    const isWasteful =
      reason !== 'fuel' &&
      context.keyspace.savepoint.isOpen &&
      (this.#isLongRunning || this.#vm!.fuel < this.#longRunningFuelThreshold);
    if (isExhausted || isWasteful)
      this.#strike(context, script, this.#startDb, reason === 'memory');
    const outcome =
      context.level >= ATOMIC_SCRIPTS_LEVEL ? 'it changed nothing' : 'what it wrote before stays';
    return new StopReply(`${STOP_MESSAGES[reason]}; ${outcome}. script: ${script.name}`);
  }

  /** redis.call: checks the command against what this script may do, and runs it. */
  call(args: readonly string[]): Reply {
    const context = this.#context!;
    const command = this.#commands.find(args);
    if (command === null || command.level > context.level) return UNKNOWN_COMMAND;
    if (!arityMatches(command, args.length)) return WRONG_ARITY;
    if (command.isNoScript) return NOT_FROM_SCRIPTS;
    const denial = denialInScript(context, command, args);
    const optimistic = this.#optimistic;
    if (optimistic !== null) {
      // The script has caught the refusal and continues, so stop it in a way that it cannot catch.
      if (optimistic.needsLog) throw new OutOfFuel();
      optimistic.needsLog = denial !== null;
      if (!optimistic.admits(command, args, context)) return READ_ONLY;
    }
    if (denial !== null) {
      this.onDenied(context.permissions!, command, args, denial);
      return noPermissionInScript(context.permissions!, command, denial);
    }
    if (command.isWrite || command.logged) {
      if (this.#readOnly) return READ_ONLY;
      if (context.memory.isUndoTooLarge) throw new OutOfMemory();
    }
    if (command.isWrite) {
      if (!this.#admitWrite(context, command, args)) return OUT_OF_MEMORY;
      if (command.isDenyOom && context.memory.isSpent) throw new OutOfMemory();
      this.#hasWritten = true;
    }
    this.onCall?.(command, args, context.db.index);
    context.memory.beginCall();
    const { units, surcharges } = work;
    const reply = this.#execute(command, context, args);
    if (reply instanceof StopReply) this.#wasRefused = true;
    else if (reply instanceof ImportingReply) this.#importRefusal = reply;
    if (optimistic === null) this.onReply(command, reply, args, context.db.index);
    else optimistic.noteReply(command, reply);
    const vm = this.#vm!;
    vm.charge(work.units - units);
    vm.surcharge(work.surcharges - surcharges);
    if (vm.fuel < this.#longRunningFuelThreshold) this.#refuel(vm);
    return reply;
  }

  /** As in Redis, a write that needs no memory lets the rest of the script through. */
  #admitWrite(context: CommandContext, command: Command, args: readonly string[]): boolean {
    if (this.#mayNotGrow && context.level < FULL_STORE_LEVEL) return false;
    if (!this.#outOfMemory || !needsMemory(context, command, args)) {
      this.#outOfMemory = false;
      return true;
    }
    if (isBookkeeping(context, command, args)) {
      this.#hasKeptBooks = true;
      return true;
    }
    // If the script now fails, its bookkeeping is undone.
    if (this.#hasKeptBooks) this.#wasRefused = true;
    return false;
  }

  #noteLongRun(): void {
    this.#announce();
    this.#isLongRunning = true;
  }

  readonly #announce = (): void => {
    if (!this.#isAnnounced) this.onLong();
    this.#isAnnounced = true;
  };

  #noteStall(context: CommandContext, { name }: Runnable): void {
    const wasStopped = this.budget.fuel < 0;
    const stall = { name, user: this.userOf(context), at: context.clock, wasStopped };
    this.stalls = [...this.stalls.filter((old) => old.name !== name), stall].slice(-STALLS_MAX);
  }

  #refuel(vm: LuaVm): void {
    this.#noteLongRun();
    if (!this.#hasWritten) return;
    this.#hasWritten = false;
    const { budget } = this;
    vm.addFuel(budget.topUp(vm.fuel, this.#context!.keyspace.totalBytes));
    if (budget.extraFuel === 0) this.#longRunningFuelThreshold = Number.NEGATIVE_INFINITY;
  }

  mayCall(args: readonly string[]): boolean | null {
    const command = this.#commands.find(args);
    const context = this.#context!;
    if (command === null || command.level > Math.max(context.level, ACL_LOOKUP_LEVEL)) return null;
    return denialInScript(context, command, args) === null;
  }
}

/** Throws if the script's flags forbid a read-only call, or a call while memory is full. */
export function checkRights(
  context: CommandContext,
  rights: ScriptRights,
  readOnly: boolean,
): void {
  if (readOnly && !rights.compatible && !rights.noWrites) throw WRITE_FLAG_IN_RO_CALL;
  if (context.outOfMemory && !rights.compatible && !rights.allowOom) throw OUT_OF_MEMORY;
}

/** The reply for the error object on top of the stack. */
function errorReplyOf(vm: LuaVm, state: number, name: string): Reply {
  const plain = vm.toText(state, -1);
  if (plain !== null) {
    return new ErrorReply(errorText(`ERR Error running script ${name}, ${plain.slice(0, 100)}`));
  }
  const text = fieldText(vm, state, 'err') ?? 'ERR script failed without a message';
  const source = fieldText(vm, state, 'source');
  const line = fieldText(vm, state, 'line');
  const place = source === null || line === null ? '' : ` script: ${name}, on ${source}:${line}.`;
  return new ErrorReply(errorText(`${text}${place}`));
}

function fieldText(vm: LuaVm, state: number, field: string): string | null {
  vm.rawGetField(state, -1, field);
  const text = vm.toText(state, -1);
  vm.lua.lua_settop(state, -2);
  return text === null ? null : cText(text);
}
