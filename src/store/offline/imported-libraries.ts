// Imports function libraries from an RDB file, or from FUNCTION commands in an append-only file. A
// library that fails to load is skipped.

import type { FunctionHost } from '../commands/spec.js';
import { ErrorReply } from '../resp/reply.js';
import { restoreLibraries } from '../storage/rdb/dump.js';

export class ImportedLibraries {
  readonly #functions: FunctionHost | null;
  /** Maps each skipped library to the reason. */
  readonly #skipped = new Map<string, string>();

  /** `functions`: null without an interpreter. */
  constructor(functions: FunctionHost | null) {
    this.#functions = functions;
  }

  /** The skipped libraries, each as `name: reason`. */
  get skipped(): readonly string[] {
    return [...this.#skipped].map(([name, why]) => `${name}: ${why}`);
  }

  add(code: string): void {
    const name = libraryNameOf(code);
    this.#skipped.delete(name);
    try {
      this.#functions?.add(code, true);
      if (this.#functions === null) this.#skipped.set(name, 'there is no Lua interpreter');
    } catch (error) {
      if (!(error instanceof ErrorReply)) throw error;
      this.#functions?.delete(name);
      this.#skipped.set(name, error.text);
    }
  }

  /** Replays a FUNCTION command. */
  run(args: readonly string[]): void {
    const what = args[1]?.toLowerCase();
    if (what === 'flush' || (what === 'restore' && /^flush$/i.test(args[3] ?? ''))) this.#flush();
    if (what === 'delete') this.#delete(args[2] ?? '');
    if (what === 'load') this.add(args.at(-1)!);
    if (what !== 'restore') return;
    const codes = restoreLibraries(args[2] ?? '');
    if (typeof codes === 'string') {
      this.#skipped.set('?', codes);
      return;
    }
    // Delete all replaced libraries first: a function may have moved from one to another.
    for (const code of codes) this.#delete(libraryNameOf(code));
    for (const code of codes) this.add(code);
  }

  #flush(): void {
    this.#functions?.flush();
    this.#skipped.clear();
  }

  #delete(name: string): void {
    this.#functions?.delete(name);
    this.#skipped.delete(name);
  }
}

/** The first line of a library's code has its name: `#!lua name=counters`. */
function libraryNameOf(code: string): string {
  return /^#![^\n]*\sname=([^\s]+)/.exec(code)?.[1] ?? '?';
}
