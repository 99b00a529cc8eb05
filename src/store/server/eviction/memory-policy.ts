// Applies maxmemory and the hard limit. When the data exceeds the lower of the two, the leader
// evicts keys through the log, so that all members drop the same keys. If nothing may be evicted,
// commands that need memory are refused. The limits apply to Keyspace.bytes, which is equal on all
// members, and not to the memory of the process.

import type { MemoryLimits } from '../../base/log-entry.js';
import type { Rng } from '../../base/rng.js';
import { EVICT } from '../../commands/eviction.js';
import { RESERVE_BYTES } from '../../commands/memory-budget.js';
import type { Database } from '../../keyspace/database.js';
import { KEY_BYTES } from '../../keyspace/memory.js';
import { NODE } from '../../machine/acl/users.js';
import type { Group } from '../../replica/group.js';
import { GarbageLimit } from '../gc/garbage-limit.js';
import { effectiveMaxmemory, processMemoryLimit } from '../info/memory-limit.js';
import { InternalWrite } from '../internal-write.js';
import type { Server } from '../server.js';
import type { Settings } from '../settings/settings.js';
import { AccessStamps } from './access-stamps.js';
import { evictionClasses, evictionScope } from './evictable-keys.js';
import { KeptMemoryEstimator } from './kept-memory.js';
import { SharedReads } from './shared-reads.js';
import { type Victim, type VictimRules, VictimSelector } from './victims.js';
import { WriteBackpressure } from './write-backpressure.js';

/** Eviction follows the write that needs it, so the data may exceed its limit by this share. */
const OVERSHOOT_SHARE = 1 / 16;

export class MemoryPolicy {
  readonly #server: Server;
  readonly #group: Group;
  readonly #settings: Settings;
  readonly #accessStamps: AccessStamps;
  readonly #sharedReads: SharedReads;
  readonly #keptMemory: KeptMemoryEstimator;
  /** For cache keys, and then for counters. */
  readonly #selectors: readonly VictimSelector[];
  /** The first selector that has found evictable keys. */
  #victimSelector: VictimSelector;
  readonly #backpressure: WriteBackpressure;
  readonly #garbageLimit: GarbageLimit;
  /** Bytes of the keys whose eviction is in the log and not applied yet. */
  #evictingBytes = 0;
  #limits: MemoryLimits = { refuseAbove: 0, hard: 0 };
  /** The last hard limit that the data fitted within. */
  #lastLimitMet = 0;
  /** What decided which keys are evictable when the selectors were last asked. */
  #evictabilityBasis = '';

  constructor(server: Server, rng: Rng) {
    this.#server = server;
    this.#group = server.group;
    this.#settings = server.settings;
    this.#accessStamps = new AccessStamps(rng);
    this.#sharedReads = new SharedReads(server, this.#accessStamps);
    this.#keptMemory = new KeptMemoryEstimator(server, rng);
    this.#selectors = ['cache', 'counter'].map(
      (wanted) =>
        new VictimSelector(rng, (database) => {
          const classOf = evictionClasses(server.group.machine, database);
          return (key) => classOf(key) === wanted;
        }),
    );
    this.#victimSelector = this.#selectors[0]!;
    this.#backpressure = new WriteBackpressure(server);
    const { instruments, clock } = server;
    this.#garbageLimit = new GarbageLimit(instruments.process, clock, processMemoryLimit(server));
    const { keyspace } = server.group.machine;
    keyspace.markAccess = this.#accessStamps.mark;
    keyspace.readAccess = this.#accessStamps.read;
    keyspace.restoreAccess = this.#accessStamps.place;
    server.group.machine.on('memoryPressure', (bytes) =>
      this.#garbageLimit.makeRoom(bytes, keyspace.bytes),
    );
    this.reload();
    this.tick();
  }

  /** Reads the settings again; the new limit applies to the next command. */
  reload(): void {
    const { maxmemoryPolicy, maxmemorySamples, lfuLogFactor, lfuDecayTime } = this.#settings.values;
    this.#accessStamps.rules = {
      lfu: maxmemoryPolicy.endsWith('-lfu'),
      logFactor: lfuLogFactor,
      decayMinutes: lfuDecayTime,
    };
    const isRandom = maxmemoryPolicy.endsWith('-random');
    const rules: VictimRules = {
      samples: isRandom ? 1 : maxmemorySamples,
      volatile: this.#isVolatilePolicy,
      score: (table, slot) => {
        if (isRandom) return 0;
        if (maxmemoryPolicy === 'volatile-ttl') return -table.expireAt(slot);
        return this.#accessStamps.evictionScore(table.accessAt(slot));
      },
    };
    for (const selector of this.#selectors) selector.rules = rules;
    this.#backpressure.restart();
    this.#keptMemory.tick();
    this.check();
  }

  /** Updates the stamps, their clock and the kept memory; to be called at least once a second. */
  tick(): void {
    this.#accessStamps.seconds = Math.floor(this.#group.now() / 1000);
    this.#sharedReads.poll();
    this.#keptMemory.tick();
  }

  /** To be called after entries were applied. */
  check(): void {
    const { keyspace } = this.#group.machine;
    const { hardLimit } = this.#group.capacities;
    const limit = effectiveMaxmemory(this.#server);
    const { bytes } = keyspace;
    if (bytes <= hardLimit && !this.#server.readiness.loading) this.#lastLimitMet = hardLimit;
    // The store is full when it has no room for another key.
    const excess = bytes + KEY_BYTES - limit;
    const mayEvict = this.#mayEvict(bytes);
    const databases = mayEvict && excess > 0 ? this.#evictableDatabases() : [];
    this.#group.entries.outOfMemory = (excess > 0 && databases.length === 0) || keyspace.isFull;
    const withOvershoot = limit + Math.max(RESERVE_BYTES, Math.floor(limit * OVERSHOOT_SHARE));
    this.#setLimits(mayEvict ? Math.max(hardLimit, withOvershoot) : limit, hardLimit);
    // Evictions enter the log ahead of the writes that backpressure releases.
    if (databases.length > 0) this.#makeRoom(databases, excess - this.#evictingBytes);
    this.#backpressure.update(excess, limit, databases.length > 0);
    this.#garbageLimit.check(bytes, limit);
  }

  /** Call after local reads, which produce garbage without applying an entry. */
  checkGarbage(): void {
    this.#garbageLimit.check(this.#group.machine.keyspace.bytes, effectiveMaxmemory(this.#server));
  }

  /** A hard limit that has dropped below the data, as on a smaller machine, evicts nothing. */
  #mayEvict(bytes: number): boolean {
    if (evictionScope(this.#server) === 'none') return false;
    const { maxmemory } = this.#settings.values;
    const { hardLimit } = this.#group.capacities;
    // The same holds for a disk limit that has dropped far below the mail queue.
    const spilled = bytes - this.#group.machine.keyspace.total.memoryBytes(Infinity);
    if (spilled > Math.min(maxmemory, hardLimit) + RESERVE_BYTES) return false;
    if (maxmemory <= hardLimit || bytes <= hardLimit * (1 + OVERSHOOT_SHARE)) return true;
    return hardLimit === this.#lastLimitMet || hardLimit === this.#group.machine.lastHardLimit;
  }

  #setLimits(refuseAbove: number, hard: number): void {
    const disk = this.#group.machine.keyspace.diskLimit;
    const old = this.#limits;
    if (refuseAbove === old.refuseAbove && hard === old.hard && disk === old.disk) return;
    this.#limits = { refuseAbove, hard, disk };
    this.#group.entries.memoryLimits = this.#limits;
    this.#group.machine.limitReads(this.#limits);
  }

  #makeRoom(databases: readonly Database[], missing: number): void {
    if (missing <= 0 || !this.#group.leads || this.#group.refusal() !== null) return;
    this.#sharedReads.poll();
    const victims = this.#victimSelector.choose(databases, missing);
    for (const database of databases) {
      const here = victims.filter((victim) => victim.database === database);
      if (here.length > 0) this.#evict(database, here);
    }
  }

  get #isVolatilePolicy(): boolean {
    return this.#settings.values.maxmemoryPolicy.startsWith('volatile-');
  }

  #evictableDatabases(): readonly Database[] {
    const { databases, isElsewhere } = this.#group.machine.keyspace;
    const candidates = databases.filter(
      ({ isImporting, volatileSize, size }) =>
        !isImporting && (this.#isVolatilePolicy ? volatileSize : size) > 0,
    );
    const { version } = this.#group.machine.settings.keyRules;
    const hasImport = databases.some((database) => database.hasImport);
    const basis = `${version} ${this.#isVolatilePolicy} ${isElsewhere === null} ${hasImport}`;
    if (basis !== this.#evictabilityBasis) for (const each of this.#selectors) each.reconsider();
    this.#evictabilityBasis = basis;
    for (const selector of this.#selectors) {
      this.#victimSelector = selector;
      const found = selector.evictable(candidates);
      if (found.length > 0) return found;
    }
    return [];
  }

  #evict({ index }: Database, victims: readonly Victim[]): void {
    const keys = victims.map(({ key }) => key);
    const bytes = victims.reduce((sum, victim) => sum + victim.bytes, 0);
    this.#evictingBytes += bytes;
    const selector = this.#victimSelector;
    const onEnd = (): void => {
      this.#evictingBytes -= bytes;
      selector.release(victims);
    };
    this.#group.write(new InternalWrite([EVICT, ...keys], index, NODE, onEnd));
  }
}
