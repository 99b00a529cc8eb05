// The replicated function libraries. Snapshots store only their source code, from which the
// functions are registered again. Every change is atomic.

import { assert } from '../../../base/assert.js';
import {
  BASE_LEVEL,
  BOUNDED_STATE_LEVEL,
  FULL_STRING_HASH_LEVEL,
  FUNCTION_INDEX_LEVEL,
  FUNCTIONS_LEVEL,
  LIBRARY_FUEL_LEVEL,
} from '../../../base/feature-levels.js';
import { splitQuoted } from '../../base/quoted-words.js';
import { sha1Hex } from '../../base/sha1.js';
import { LibraryEngine } from '../../lua/library-engine.js';
import type { LuaInterpreter, LuaVm } from '../../lua/lua-vm.js';
import { ErrorReply, type Reply } from '../../resp/reply.js';
import { restoreLibraries } from '../../storage/rdb/dump.js';
import type { CommandContext, FunctionHost, FunctionLibrary, RestorePolicy } from '../spec.js';
import { errorText } from './conversion.js';
import { redisLibrary } from './redis-api.js';
import { checkRights, type ScriptRun } from './script-run.js';
import { rightsOf, type ScriptRights } from './shebang.js';

interface Library extends FunctionLibrary {
  /** The bytecode cache key, and the source code after the shebang. */
  readonly program: { readonly name: string; readonly code: string };
  readonly loadFuel: number;
  /** Selects the engine that runs the library. */
  readonly engineLevel: number;
}

/** The feature levels at which the engine has changed, newest first. */
const ENGINE_LEVELS = [LIBRARY_FUEL_LEVEL, FULL_STRING_HASH_LEVEL, BASE_LEVEL];

interface FunctionEntry {
  readonly library: Library;
  readonly name: string;
  readonly rights: ScriptRights;
}

/** Limits for all libraries together, each with what one library contributes. */
const LIBRARY_LIMITS: readonly {
  text: string;
  max: number;
  of: (library: Library) => number;
}[] = [
  { text: '5000 libraries', max: 5000, of: () => 1 },
  { text: '50000 functions', max: 50_000, of: ({ functions }) => functions.length },
  { text: '32 MB of functions', max: 32 * 2 ** 20, of: libraryBytes },
];

export class FunctionLibraries implements FunctionHost {
  /** The name of this part of the replicated state. */
  readonly name = 'functions';
  readonly since = FUNCTIONS_LEVEL;
  /** In the order in which they were loaded. */
  readonly #libraries = new Map<string, Library>();
  /** By name in lower case. */
  readonly #functions = new Map<string, FunctionEntry>();
  readonly #interpreter: LuaInterpreter;
  readonly #scriptRun: ScriptRun;
  /** What all libraries together contribute to each of LIBRARY_LIMITS. */
  readonly #totals = LIBRARY_LIMITS.map(() => 0);
  #sourceBytes = 0;
  /** Null after a change. */
  #digest: string | null = null;
  #engines = new Map<number, LibraryEngine>();
  #engineLevel = BASE_LEVEL;
  #hasExactIndex = false;
  #enforcesLimits = false;
  /** True if a function name is registered twice. The library that was loaded last provides it. */
  #hasDuplicates = false;

  constructor(interpreter: LuaInterpreter, run: ScriptRun) {
    this.#interpreter = interpreter;
    this.#scriptRun = run;
  }

  /** The feature level of the cluster. Reaching FUNCTION_INDEX_LEVEL recovers dropped functions. */
  set level(level: number) {
    this.#enforcesLimits = level >= BOUNDED_STATE_LEVEL;
    this.#hasExactIndex = level >= FUNCTION_INDEX_LEVEL;
    if (this.#hasExactIndex) this.#rebuildIndex();
    const engineLevel = ENGINE_LEVELS.find((each) => each <= level) ?? BASE_LEVEL;
    if (engineLevel !== this.#engineLevel) this.#changeEngine(engineLevel);
  }

  /** Loads the libraries again, so that they cost the same fuel as on a member that restarts. */
  #changeEngine(level: number): void {
    const codes = this.dump();
    const rises = level > this.#engineLevel;
    this.#engineLevel = level;
    this.#engines.clear();
    this.#clear();
    // The level falls only when a snapshot is loaded, and that brings its own libraries.
    if (rises) this.load(codes);
  }

  #ensureEngine(level: number): LibraryEngine {
    const known = this.#engines.get(level);
    if (known !== undefined) return known;
    this.#scriptRun.onEngineStart();
    const redis = (vm: LuaVm) => redisLibrary(vm, this.#scriptRun, level);
    const engine = new LibraryEngine(this.#interpreter, [redis], level);
    this.#engines.set(level, engine);
    return engine;
  }

  #forgetImages(): void {
    for (const engine of this.#engines.values()) engine.forgetImages();
  }

  /** Memory used by the Lua heap; 0 until the engine starts. */
  get engineBytes(): number {
    return [...this.#engines.values()].reduce((sum, { vm }) => sum + vm.usedBytes, 0);
  }

  /** Memory used by source code and compiled bytecode. */
  get codeBytes(): number {
    return [...this.#engines.values()].reduce(
      (sum, { imageBytes }) => sum + imageBytes,
      this.bytes,
    );
  }

  /** Size of the source code. */
  get bytes(): number {
    return this.#sourceBytes;
  }

  get libraryCount(): number {
    return this.#libraries.size;
  }

  get libraries(): readonly FunctionLibrary[] {
    return [...this.#libraries.values()];
  }

  /** A checksum of the libraries and their order. */
  get digest(): string {
    this.#digest ??= sha1Hex(
      [...this.#libraries.values()].map(({ program }) => program.name).join(),
    );
    return this.#digest;
  }

  get functionCount(): number {
    return this.#functions.size;
  }

  /** The name of the library that has exactly this code; null if none has. */
  nameOfCode(code: string): string | null {
    return this.libraries.find((library) => library.code === code)?.name ?? null;
  }

  /** True if every library of a FUNCTION DUMP payload is loaded, with the same code. */
  hasAllOf(payload: string): boolean {
    const codes = restoreLibraries(payload);
    const loaded = new Set(this.dump());
    return typeof codes !== 'string' && codes.every((code) => loaded.has(code));
  }

  rightsOf(functionName: string): ScriptRights | null {
    return this.#functions.get(functionName.toLowerCase())?.rights ?? null;
  }

  /** Throws if the library is invalid, exists without `replace`, or reuses a function name. */
  add(code: string, replace: boolean): string {
    const { name, body } = parseShebang(code);
    if (!replace && this.#libraries.has(name)) throw errorReply(`Library '${name}' already exists`);
    const library = this.#compile(name, code, body, this.#engineLevel);
    this.#checkLimits([library], 'replace');
    this.#install([library]);
    return name;
  }

  restore(codes: readonly string[], policy: RestorePolicy): void {
    const libraries = this.#compileAll(codes);
    this.#checkLimits(libraries, policy);
    if (policy === 'flush') this.#clear();
    if (policy === 'append') {
      const known = libraries.find(({ name }) => this.#libraries.has(name));
      if (known !== undefined) throw errorReply(`Library ${known.name} already exists`);
    }
    this.#install(libraries);
  }

  delete(name: string): boolean {
    const existed = this.#removeLibrary(name);
    if (this.#hasExactIndex && this.#hasDuplicates) this.#rebuildIndex();
    return existed;
  }

  /** The name must be free. */
  #addLibrary(library: Library): void {
    this.#libraries.set(library.name, library);
    this.#adjustTotals(library, 1);
  }

  #adjustTotals(library: Library, sign: 1 | -1): void {
    for (const [at, { of }] of LIBRARY_LIMITS.entries()) this.#totals[at]! += sign * of(library);
    this.#sourceBytes += sign * library.code.length;
    this.#digest = null;
  }

  #removeLibrary(name: string): boolean {
    const library = this.#libraries.get(name);
    if (library === undefined) return false;
    this.#libraries.delete(name);
    this.#adjustTotals(library, -1);
    for (const each of library.functions) this.#functions.delete(each.name.toLowerCase());
    return true;
  }

  flush(): void {
    this.#clear();
    this.#forgetImages();
  }

  /** Returns each library's source code, as latin1. */
  dump(): readonly string[] {
    return this.libraries.map(({ code }) => code);
  }

  load(codes: readonly string[] = []): void {
    const problem = this.replaceAll(codes);
    assert(problem === null, `stored libraries can be loaded: ${problem?.text}`);
  }

  /**
   * Replaces all libraries with those of a dump, or returns an error and changes nothing. Duplicate
   * function names are accepted, because 0.3.0 can store them.
   */
  replaceAll(codes: readonly string[]): ErrorReply | null {
    this.#forgetImages();
    try {
      const libraries = codes.map((code) => {
        const { name, body } = parseShebang(code);
        const known = this.#libraries.get(name);
        return known?.code === code ? known : this.#compileStored(name, code, body);
      });
      this.#clear();
      const byName = new Map(libraries.map((library) => [library.name, library]));
      for (const library of byName.values()) this.#addLibrary(library);
      this.#rebuildIndex();
      return null;
    } catch (error) {
      if (error instanceof ErrorReply) return error;
      throw error;
    }
  }

  run(
    context: CommandContext,
    functionName: string,
    keys: readonly string[],
    args: readonly string[],
    readOnly: boolean,
  ): Reply {
    const callable = this.#functions.get(functionName.toLowerCase());
    assert(callable !== undefined, 'the function exists');
    const { library, name, rights } = callable;
    const version = library.program.name;
    const runnable = { name, version, isCached: true, rights, readOnly, keys, args };
    this.#scriptRun.checkSuspension(context, runnable);
    checkRights(context, rights, readOnly);
    const engine = this.#ensureEngine(library.engineLevel);
    this.#scriptRun.budget.enterLibrary(library.name, library.loadFuel);
    return this.#scriptRun.run(context, engine, runnable, (fuel, handlers) =>
      engine.run(library.program, name, { keys, args, fuel }, handlers),
    );
  }

  /** Libraries from an earlier version may exceed a limit. They can change, but not grow. */
  #checkLimits(added: readonly Library[], policy: RestorePolicy): void {
    if (!this.#enforcesLimits) return;
    const replaced = added.flatMap(({ name }) => this.#libraries.get(name) ?? []);
    for (const [at, { text, max, of }] of LIBRARY_LIMITS.entries()) {
      const total = (libraries: readonly Library[]): number =>
        libraries.reduce((sum, library) => sum + of(library), 0);
      const before = this.#totals[at]!;
      const kept = policy === 'flush' ? 0 : before - total(replaced);
      if (kept + total(added) <= Math.max(max, before)) continue;
      throw new ErrorReply(`OOM a cluster holds at most ${text}; use FUNCTION DELETE to make room`);
    }
  }

  #clear(): void {
    this.#libraries.clear();
    this.#functions.clear();
    this.#totals.fill(0);
    this.#sourceBytes = 0;
    this.#digest = null;
  }

  #rebuildIndex(): void {
    this.#functions.clear();
    let registered = 0;
    for (const library of this.#libraries.values()) {
      this.#indexFunctions(library);
      registered += library.functions.length;
    }
    this.#hasDuplicates = registered > this.#functions.size;
  }

  #indexFunctions(library: Library): void {
    for (const { name, flags } of library.functions) {
      this.#functions.set(name.toLowerCase(), { library, name, rights: rightsOf(flags) });
    }
  }

  /** Throws if a library is invalid, or conflicts with another one in `codes`. */
  #compileAll(codes: readonly string[]): readonly Library[] {
    const compiled = new FunctionLibraries(this.#interpreter, this.#scriptRun);
    compiled.#engines = this.#engines;
    compiled.#engineLevel = this.#engineLevel;
    for (const code of codes) compiled.add(code, false);
    return [...compiled.#libraries.values()];
  }

  /** A stored library that does not load in the current engine keeps an earlier one. */
  #compileStored(name: string, code: string, body: string, level = this.#engineLevel): Library {
    try {
      return this.#compile(name, code, body, level);
    } catch (error) {
      const earlier = ENGINE_LEVELS.find((each) => each < level);
      if (!(error instanceof ErrorReply) || earlier === undefined) throw error;
      return this.#compileStored(name, code, body, earlier);
    }
  }

  #compile(name: string, code: string, body: string, engineLevel: number): Library {
    const program = { name: sha1Hex(code), code: body };
    const engine = this.#ensureEngine(engineLevel);
    const functions = this.#scriptRun.budget.meterLoad(engine, () =>
      engine.load(program.name, body),
    );
    if (typeof functions === 'string') throw errorReply(functions);
    if (functions.length === 0) throw errorReply('No functions registered');
    return { name, code, functions, program, loadFuel: engine.lastLoadFuel, engineLevel };
  }

  /** Adds libraries in place of those with the same names. */
  #install(libraries: readonly Library[]): void {
    const names = new Set(libraries.map(({ name }) => name));
    for (const { name } of libraries.flatMap(({ functions }) => functions)) {
      const known = this.#functions.get(name.toLowerCase());
      if (known !== undefined && !names.has(known.library.name)) {
        throw errorReply(`Function ${name} already exists`);
      }
    }
    if (this.#hasExactIndex) for (const name of names) this.#removeLibrary(name);
    for (const library of libraries) {
      this.#removeLibrary(library.name);
      this.#addLibrary(library);
      this.#indexFunctions(library);
    }
    if (this.#hasExactIndex && this.#hasDuplicates) this.#rebuildIndex();
  }
}

/** Names and descriptions count too, because a short library can generate long ones. */
function libraryBytes({ code, functions }: Library): number {
  let bytes = code.length;
  for (const { name, description } of functions) bytes += name.length + (description?.length ?? 0);
  return bytes;
}

function errorReply(text: string): ErrorReply {
  return new ErrorReply(errorText(`ERR ${text}`));
}

/** Parses the shebang line, `#!lua name=counters`. `body` starts at its newline. */
function parseShebang(code: string): { name: string; body: string } {
  if (!code.startsWith('#!')) throw errorReply('Missing library metadata');
  const end = code.indexOf('\n');
  const words = end < 0 ? null : splitQuoted(code.slice(0, end));
  if (words === null) throw errorReply('Invalid library metadata');
  const [engine, ...options] = words;
  let name: string | null = null;
  for (const option of options) {
    if (!/^name=/i.test(option)) throw errorReply(`Invalid metadata value given: ${option}`);
    if (name !== null) {
      throw errorReply('Invalid metadata value, name argument was given multiple times');
    }
    name = option.slice('name='.length);
  }
  if (name === null) throw errorReply('Library name was not given');
  if (!/^\w+$/.test(name)) {
    throw errorReply(
      'Library names can only contain letters, numbers, or underscores(_) and must be at least ' +
        'one character long',
    );
  }
  const language = engine!.slice(2);
  if (language.toLowerCase() !== 'lua') throw errorReply(`Engine '${language}' not found`);
  return { name, body: code.slice(end) };
}
