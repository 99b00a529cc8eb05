// The scripts that EVALSHA can run. The cache is replicated state, so only the log changes its
// contents and its eviction order.

import { assert } from '../../../base/assert.js';
import { BOUNDED_STATE_LEVEL } from '../../../base/feature-levels.js';
import { keyOfMarker, MARKERS_MAX } from '../../../base/protocol/marker-scripts.js';
import { sha1Hex } from '../../base/sha1.js';
import { ErrorReply } from '../../resp/reply.js';
import { RecencyList } from './recency-list.js';
import { type CachedScript, parseHeader } from './shebang.js';

/** Generous, because a client cannot recover from NOSCRIPT inside a transaction. */
const EVICTABLE_MAX = 10_000;
const EVICTABLE_BYTES_MAX = 16 * 2 ** 20;
const LOADED_MAX = 50_000;
const LOADED_MB_MAX = 32;
/** V8 hashes longer strings by their length alone, so a Map would compare them one by one. */
const HASHED_LENGTH_MAX = 16_383;

const CACHE_FULL = new ErrorReply(
  `OOM SCRIPT LOAD keeps at most ${LOADED_MAX} scripts and ${LOADED_MB_MAX} MB; ` +
    'use EVAL, or free the cache with SCRIPT FLUSH',
);

function storedScript(body: string): CachedScript {
  const header = parseHeader(body);
  assert(typeof header !== 'string', 'a cached script has a valid header');
  return { sha: sha1Hex(body), body, header };
}

/** Scripts in insertion order, with their total size. */
class ScriptGroup {
  readonly scripts = new RecencyList<CachedScript>();
  bytes = 0;

  get size(): number {
    return this.scripts.size;
  }

  add(script: CachedScript): void {
    this.scripts.add(script);
    this.bytes += script.body.length;
  }

  delete(script: CachedScript): boolean {
    const existed = this.scripts.delete(script);
    if (existed) this.bytes -= script.body.length;
    return existed;
  }
}

export class ScriptCache {
  /** False below BOUNDED_STATE_LEVEL. */
  isBounded = false;
  /** False below MARKER_SCRIPTS_LEVEL. */
  keepsMarkers = false;
  /** Evictions by this process, for INFO. */
  evictions = 0;
  /** Grows by at least 1 from a script's last use to its eviction. Local to this process. */
  turnover = 0;
  readonly #bySha = new Map<string, CachedScript>();
  /** Saves EVAL from hashing the same body again. */
  readonly #byBody = new Map<string, CachedScript>();
  readonly #markerBodies = new Set<string>();
  /** Scripts cached before the cache had limits. Never evicted: any may be from SCRIPT LOAD. */
  #legacyScripts = new ScriptGroup();
  /** Scripts from SCRIPT LOAD, which are never evicted. */
  #pinnedScripts = new ScriptGroup();
  /** From EVAL, least recently used first. */
  #evictable = new ScriptGroup();
  #lastUsed: CachedScript | null = null;

  /** Replicated state: how many scripts at the end of `dump` are pinned, and how many evictable. */
  readonly groupSizes = {
    name: 'script-groups',
    since: BOUNDED_STATE_LEVEL,
    dump: () => [this.#pinnedScripts.size, this.#evictable.size],
    load: ([loaded = 0, evictable = 0]: readonly number[] = []): void => {
      const bounded = [...this.#legacyScripts.scripts].slice(
        this.#legacyScripts.size - loaded - evictable,
      );
      for (const [index, script] of bounded.entries()) {
        this.#legacyScripts.delete(script);
        (index < loaded ? this.#pinnedScripts : this.#evictable).add(script);
      }
    },
  };

  /** The scripts and their groups as one part, for a rollback. */
  readonly withGroups = {
    name: 'script-cache',
    dump: () => [this.dump(), this.groupSizes.dump()],
    load: ([bodies, sizes]: readonly [readonly string[], readonly number[]]): void => {
      this.load(bodies);
      this.groupSizes.load(sizes);
    },
  };

  get size(): number {
    return this.#bySha.size;
  }

  get bytes(): number {
    return this.#legacyScripts.bytes + this.#pinnedScripts.bytes + this.#evictable.bytes;
  }

  get legacy(): { readonly size: number; readonly bytes: number } {
    return this.#legacyScripts;
  }

  /** The share of its limits that SCRIPT LOAD has used, from 0 to 1. */
  get loadedShare(): number {
    const { size, bytes } = this.#pinnedScripts;
    return Math.max(size / LOADED_MAX, bytes / 2 ** 20 / LOADED_MB_MAX);
  }

  has(sha: string): boolean {
    return this.#bySha.has(sha);
  }

  find(sha: string): CachedScript | undefined {
    if (sha.length !== 40) return undefined;
    return this.#bySha.get(sha) ?? this.#bySha.get(sha.toLowerCase());
  }

  findBody(body: string): CachedScript | undefined {
    if (body.length <= HASHED_LENGTH_MAX) return this.#byBody.get(body);
    const script = this.#bySha.get(sha1Hex(body));
    return script?.body === body ? script : undefined;
  }

  /** Records a use by EVAL or EVALSHA, and caches the script if it is new. */
  use(script: CachedScript): void {
    if (script === this.#lastUsed) return;
    this.#lastUsed = script;
    this.turnover += Math.max(1 / EVICTABLE_MAX, script.body.length / EVICTABLE_BYTES_MAX);
    if (this.#evictable.scripts.touch(script) || this.has(script.sha)) return;
    this.#add(script, this.isBounded ? this.#evictable : this.#legacyScripts);
    this.#evict();
  }

  /** SCRIPT LOAD: caches the script until the next flush. Throws if there is no room. */
  pin(script: CachedScript): void {
    if (this.has(script.sha) && !this.#evictable.scripts.has(script)) return;
    if (this.isBounded && !this.#canPin(script)) throw CACHE_FULL;
    this.#evictable.delete(script);
    this.#add(script, this.isBounded ? this.#pinnedScripts : this.#legacyScripts);
  }

  /** The markers of the mail lists (base/protocol/marker-scripts.ts), in the order of `dump`. */
  markers(): CachedScript[] {
    const found = this.#scripts().filter(({ body }) => keyOfMarker(body) !== null);
    return found.slice(0, MARKERS_MAX);
  }

  /** The markers in the same order on every member, without visiting the other scripts. */
  sortedMarkers(): string[] {
    return [...this.#markerBodies].sort().slice(0, MARKERS_MAX);
  }

  /** Like pin(), but does nothing without room. It compiles nothing, so a script may flush. */
  addMarker(body: string): void {
    const marker = this.findBody(body) ?? storedScript(body);
    if (this.#canPin(marker)) this.pin(marker);
  }

  removeMarker(body: string): void {
    const marker = this.findBody(body);
    if (marker === undefined) return;
    for (const group of [this.#legacyScripts, this.#pinnedScripts, this.#evictable])
      group.delete(marker);
    this.#bySha.delete(marker.sha);
    this.#byBody.delete(body);
    this.#markerBodies.delete(body);
    if (this.#lastUsed === marker) this.#lastUsed = null;
  }

  /** SCRIPT FLUSH. */
  flush(): void {
    const kept = this.keepsMarkers ? this.markers() : [];
    this.#clear();
    for (const marker of kept) this.#add(marker, this.#pinnedScripts);
  }

  #clear(): void {
    this.#bySha.clear();
    this.#byBody.clear();
    this.#markerBodies.clear();
    this.#legacyScripts = new ScriptGroup();
    this.#pinnedScripts = new ScriptGroup();
    this.#evictable = new ScriptGroup();
    this.#lastUsed = null;
  }

  /** The bodies of all scripts, group by group. */
  dump(): readonly string[] {
    return this.#scripts().map(({ body }) => body);
  }

  /** Replaces all scripts. Load `groupSizes` next. */
  load(bodies: readonly string[]): void {
    this.#clear();
    for (const body of bodies) this.#add(storedScript(body), this.#legacyScripts);
  }

  #scripts(): CachedScript[] {
    const groups = [this.#legacyScripts, this.#pinnedScripts, this.#evictable];
    return groups.flatMap(({ scripts }) => [...scripts]);
  }

  #canPin({ body }: CachedScript): boolean {
    const { size, bytes } = this.#pinnedScripts;
    return size < LOADED_MAX && bytes + body.length <= LOADED_MB_MAX * 2 ** 20;
  }

  #add(script: CachedScript, group: ScriptGroup): void {
    group.add(script);
    this.#bySha.set(script.sha, script);
    if (keyOfMarker(script.body) !== null) this.#markerBodies.add(script.body);
    if (script.body.length <= HASHED_LENGTH_MAX) this.#byBody.set(script.body, script);
  }

  /** The newest script stays, whatever its size. */
  #evict(): void {
    const group = this.#evictable;
    for (const oldest of group.scripts) {
      const fits = group.size <= EVICTABLE_MAX && group.bytes <= EVICTABLE_BYTES_MAX;
      if (fits || group.size === 1) return;
      group.delete(oldest);
      if (this.keepsMarkers && keyOfMarker(oldest.body) !== null && this.#canPin(oldest)) {
        this.#pinnedScripts.add(oldest);
        continue;
      }
      this.#bySha.delete(oldest.sha);
      this.#byBody.delete(oldest.body);
      this.#markerBodies.delete(oldest.body);
      this.evictions++;
    }
  }
}
