// The keys on which each script has completed lately. When a script is suspended for all keys, its
// calls on these keys still run (suspensions.ts). This is replicated state, so only logged calls
// may change it.

import { KEYED_SUSPENSION_LEVEL } from '../../../base/feature-levels.js';
import { GENERATION_KEYS, KeyGeneration } from './key-generation.js';

const SCRIPTS_MAX = 128;

/** A script has two generations of keys, which costs less per call than an exact LRU order. */
interface Generations {
  recent: KeyGeneration;
  older: KeyGeneration;
}

type DumpedScript = readonly [name: string, recent: readonly string[], older: readonly string[]];

export class ScriptCompletions {
  readonly name = 'script-completions';
  readonly since = KEYED_SUSPENSION_LEVEL;
  /** By the name of the script, oldest first. */
  readonly #scripts = new Map<string, Generations>();

  has(script: string, key: string): boolean {
    const keys = this.#scripts.get(script);
    return keys !== undefined && (keys.recent.has(key) || keys.older.has(key));
  }

  add(script: string, key: string): void {
    const keys = this.#scripts.get(script) ?? this.#addScript(script);
    const { recent, older } = keys;
    recent.add(key);
    if (recent.size < GENERATION_KEYS) return;
    older.reset();
    keys.older = recent;
    keys.recent = older;
    // A script with many keys is in use, so it becomes the last one to be evicted.
    this.#scripts.delete(script);
    this.#scripts.set(script, keys);
  }

  delete(script: string, key: string): void {
    const keys = this.#scripts.get(script);
    keys?.recent.delete(key);
    keys?.older.delete(key);
  }

  dump(): readonly DumpedScript[] {
    return Array.from(this.#scripts, ([name, { recent, older }]) => [
      name,
      recent.keys(),
      older.keys(),
    ]);
  }

  load(scripts: readonly DumpedScript[] = []): void {
    this.#scripts.clear();
    for (const [name, recent, older] of scripts) {
      const keys = this.#addScript(name);
      keys.recent.reset(recent);
      keys.older.reset(older);
    }
  }

  #addScript(name: string): Generations {
    const keys =
      this.#scripts.size < SCRIPTS_MAX
        ? { recent: new KeyGeneration(), older: new KeyGeneration() }
        : this.#evictOldest();
    this.#scripts.set(name, keys);
    return keys;
  }

  /** Returns the emptied generations, because new ones are slow to allocate. */
  #evictOldest(): Generations {
    const [name, keys] = this.#scripts.entries().next().value!;
    this.#scripts.delete(name);
    keys.recent.reset();
    keys.older.reset();
    return keys;
  }
}
