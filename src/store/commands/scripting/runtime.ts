// Compiles and runs scripts, and owns the script cache and the function libraries.

import {
  BASE_LEVEL,
  BOUNDED_STATE_LEVEL,
  MARKER_SCRIPTS_LEVEL,
} from '../../../base/feature-levels.js';
import { sha1Hex } from '../../base/sha1.js';
import type { LuaInterpreter } from '../../lua/lua-vm.js';
import { ScriptEngine } from '../../lua/script-engine.js';
import { ErrorReply, type Reply } from '../../resp/reply.js';
import type { Catalogue } from '../catalogue.js';
import type { CommandContext, ScriptHost } from '../spec.js';
import { errorText } from './conversion.js';
import { FunctionLibraries } from './function-libraries.js';
import { evalFunctions, redisLibrary } from './redis-api.js';
import type { ScriptLimits } from './script-budget.js';
import { ScriptCache } from './script-cache.js';
import { checkRights, type Execute, ScriptRun } from './script-run.js';
import { type CachedScript, parseHeader, type ScriptRights } from './shebang.js';

const COMPILE_FAILED = 'ERR Error compiling script (new function): ';

export class Scripting implements ScriptHost {
  /** The name of this part of the replicated state. */
  readonly name = 'scripts';
  readonly cache = new ScriptCache();
  readonly #interpreter: LuaInterpreter;
  readonly commands: Catalogue;
  /** The state of the current script or function call. Only one runs at a time. */
  readonly running: ScriptRun;
  readonly functions: FunctionLibraries;
  #engine: ScriptEngine | null = null;
  #featureLevel = BASE_LEVEL;

  constructor(
    interpreter: LuaInterpreter,
    commands: Catalogue,
    execute: Execute,
    limits: ScriptLimits,
  ) {
    this.#interpreter = interpreter;
    this.commands = commands;
    this.running = new ScriptRun(commands, execute, limits);
    this.functions = new FunctionLibraries(interpreter, this.running);
  }

  /** Starts the engine on first use, which saves a fifth of the node's start-up CPU time. */
  #ensureEngine(): ScriptEngine {
    if (this.#engine !== null) return this.#engine;
    this.running.onEngineStart();
    this.#engine = new ScriptEngine(
      this.#interpreter,
      [(vm) => redisLibrary(vm, this.running, this.#featureLevel, evalFunctions)],
      this.#featureLevel,
    );
    return this.#engine;
  }

  /** Replaces the interpreter when the feature level changes. */
  set level(level: number) {
    if (level !== this.#featureLevel) this.#engine = null;
    this.#featureLevel = level;
    this.cache.isBounded = level >= BOUNDED_STATE_LEVEL;
    this.cache.keepsMarkers = level >= MARKER_SCRIPTS_LEVEL;
    this.functions.level = level;
  }

  /** Memory used by the Lua heap; 0 until the engine starts. */
  get engineBytes(): number {
    return this.#engine?.vm.usedBytes ?? 0;
  }

  /** Memory used by source code and compiled bytecode. */
  get codeBytes(): number {
    return this.cache.bytes + (this.#engine?.imageBytes ?? 0);
  }

  /** Compiles a script without caching it. Throws if it does not compile. */
  prepare(body: string): CachedScript {
    const known = this.cache.findBody(body);
    if (known !== undefined) return known;
    const header = parseHeader(body);
    if (typeof header === 'string') throw new ErrorReply(errorText(`ERR ${header}`));
    const script = { sha: sha1Hex(body), body, header };
    const image = this.#ensureEngine().compile(script.sha, body.slice(header.length));
    if (typeof image !== 'string') return script;
    throw new ErrorReply(errorText(`${COMPILE_FAILED}${image}`));
  }

  flush(): void {
    this.cache.flush();
    this.#engine?.forgetImages();
  }

  dump(): readonly string[] {
    return this.cache.dump();
  }

  load(bodies: readonly string[]): void {
    this.#engine?.forgetImages();
    this.cache.load(bodies);
    // Start the engine now, while no client is waiting.
    if (bodies.length > 0) this.#ensureEngine();
  }

  /** Whether `args` runs a script or function whose flags say that it needs memory. */
  needsMemory(args: readonly string[]): boolean {
    const rights = this.rightsOf(args);
    return rights !== null && !rights.compatible && !rights.allowOom;
  }

  /** Whether `args` runs a script or function whose flags say that it does not write. */
  isReadOnly(args: readonly string[]): boolean {
    return this.rightsOf(args)?.noWrites === true;
  }

  /** The flags of the script or function that `args` calls; null if there is no such script. */
  rightsOf([name, script = '']: readonly string[]): ScriptRights | null {
    const word = name!.toLowerCase();
    if (word === 'fcall') return this.functions.rightsOf(script);
    if (word === 'evalsha') return this.cache.find(script)?.header ?? null;
    const header = word === 'eval' ? parseHeader(script) : '';
    return typeof header === 'string' ? null : header;
  }

  run(
    context: CommandContext,
    script: CachedScript,
    keys: readonly string[],
    args: readonly string[],
    readOnly: boolean,
  ): Reply {
    const { sha: name, header: rights, body } = script;
    const isCached = this.cache.has(name);
    const runnable = { name, version: '', isCached, rights, readOnly, keys, args };
    this.running.checkSuspension(context, runnable);
    // An optimistic read runs on one node, so it must leave the cache unchanged.
    if (!readOnly && !this.running.isOptimistic) this.cache.use(script);
    checkRights(context, rights, readOnly);
    const engine = this.#ensureEngine();
    const image = engine.compile(name, body.slice(rights.length));
    if (typeof image === 'string') throw new ErrorReply(errorText(`${COMPILE_FAILED}${image}`));
    return this.running.run(context, engine, runnable, (fuel, handlers) =>
      engine.run(image, { keys, args, fuel }, handlers),
    );
  }
}
