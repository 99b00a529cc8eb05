// Draws a source, the part of it that is imported, and what its clients do in each phase.

import { keySlot } from '../../../src/base/protocol/key-slot.js';
import { Rng } from '../../../src/store/base/rng.js';
import {
  BETWEEN_DATABASES,
  EXPIRING,
  FAMILIES,
  FLUSHES,
  READS,
  SLOT_FLUSHES,
  UNSUPPORTED,
} from './commands.js';

/** Something that the manual allows to stop the import. */
export type Hazard = 'crossing' | 'slot flush' | 'unsupported command';

/** Commands for one connection. `$dump` and `$now+N` are filled in when they are sent. */
export interface Step {
  readonly db: number;
  readonly commands: readonly (readonly string[])[];
}

export interface DrawnPart {
  readonly sourceDb: number;
  readonly targetDb: number;
  readonly prefixes: readonly string[];
}

export interface Scenario {
  readonly isCluster: boolean;
  /** Null for the whole server. */
  readonly part: DrawnPart | null;
  readonly hazard: Hazard | null;
  readonly expiresActively: boolean;
  /** The delay of each request to the target, so that keys expire while their commands travel. */
  readonly lagMs: number;
  readonly beforeImport: readonly Step[];
  readonly duringCopy: readonly Step[];
  readonly duringReplication: readonly Step[];
  /** Reads of any keys, and writes outside the part. */
  readonly duringCutover: readonly Step[];
}

/** A database, and the prefixes of one application's keys in it. */
type Area = readonly [db: number, prefixes: readonly string[]];

const TYPES = ['string', 'list', 'set', 'hash', 'zset', 'stream', 'geo', 'hll'];
const PREFIXES = ['in:', 'jö[b]*:'];
const OTHER_PREFIXES = ['out:', 'in'];
/** In a cluster, the keys of one step share one of these hash tags. */
const TAGS = ['{x}', '{y}'];
const SCRIPT = 'for _, call in ipairs(cjson.decode(ARGV[1])) do redis.pcall(unpack(call)) end';

export function drawScenario(seed: number): Scenario {
  return new Drawing(seed).scenario();
}

class Drawing {
  readonly #rng: Rng;
  readonly #isCluster: boolean;
  readonly #part: DrawnPart | null;
  readonly #inside: readonly Area[];
  readonly #outside: readonly Area[];
  /** A few families get half of the commands, so that these build on each other. */
  readonly #favorites: readonly (readonly string[])[];

  constructor(seed: number) {
    this.#rng = new Rng(seed);
    this.#isCluster = this.#oneIn(4);
    this.#favorites = [this.#pick(FAMILIES), this.#pick(FAMILIES)];
    const sourceDb = this.#isCluster ? 0 : this.#pick([0, 1]);
    const everything = [...PREFIXES, ...OTHER_PREFIXES];
    const otherDatabases: Area[] = this.#isCluster ? [] : [[1 - sourceDb, everything]];
    const prefixes = this.#pick([null, [], PREFIXES.slice(0, 1), PREFIXES]);
    this.#part = prefixes && { sourceDb, targetDb: this.#pick([sourceDb, 5]), prefixes };
    const own: Area = [sourceDb, prefixes?.length ? prefixes : PREFIXES];
    const neighbors: Area[] = prefixes?.length ? [[sourceDb, OTHER_PREFIXES]] : [];
    this.#inside = prefixes === null ? [own, ...otherDatabases] : [own];
    this.#outside = prefixes === null ? [] : [...neighbors, ...otherDatabases];
  }

  scenario(): Scenario {
    const all = [...this.#inside, ...this.#inside, ...this.#outside];
    const writes = (count: number): Step[] =>
      Array.from({ length: count }, () => this.#write(this.#pick(all)));
    const hazard = this.#hazard();
    const expiring = Array.from({ length: 12 }, () => this.#step(this.#pick(all), EXPIRING));
    const outsideWrite = (): Step => this.#step(this.#pick(this.#outside), this.#pick(FAMILIES));
    return {
      isCluster: this.#isCluster,
      part: this.#part,
      hazard,
      expiresActively: !this.#oneIn(3),
      lagMs: this.#pick([0, 0, 60]),
      beforeImport: writes(120),
      duringCopy: writes(60),
      duringReplication: [...writes(160), ...this.#stepsOf(hazard), ...writes(20), ...expiring],
      duringCutover: Array.from({ length: 40 }, () =>
        this.#outside.length > 0 && this.#oneIn(2) ? outsideWrite() : this.#readOfBothSides(),
      ),
    };
  }

  #hazard(): Hazard | null {
    if (this.#isCluster && this.#oneIn(3)) return 'slot flush';
    if (this.#outside.length > 0 && this.#oneIn(8)) return 'crossing';
    return this.#oneIn(16) ? 'unsupported command' : null;
  }

  #stepsOf(hazard: Hazard | null): Step[] {
    const [db, prefixes] = this.#inside[0]!;
    const mixed: Area = [db, [...prefixes, ...OTHER_PREFIXES]];
    const draw = {
      crossing: () => this.#step(mixed, this.#pick([BETWEEN_DATABASES, ...FAMILIES])),
      'slot flush': () => this.#step(mixed, SLOT_FLUSHES),
      'unsupported command': () => this.#step([db, prefixes], UNSUPPORTED),
    };
    return hazard === null ? [] : Array.from({ length: 6 }, draw[hazard]);
  }

  #write(area: Area): Step {
    if (this.#oneIn(500)) return this.#step(area, FLUSHES, 1);
    if (this.#part === null && this.#oneIn(30)) return this.#step(area, BETWEEN_DATABASES);
    if (this.#oneIn(12)) return this.#readOfBothSides();
    return this.#step(area, this.#pick(this.#oneIn(2) ? this.#favorites : FAMILIES));
  }

  #readOfBothSides(): Step {
    const [db, prefixes] = this.#pick(this.#inside);
    return this.#step([db, [...prefixes, ...OTHER_PREFIXES]], READS, this.#pick([1, 6]));
  }

  /** One command, or several in a transaction or a script. */
  #step([db, prefixes]: Area, templates: readonly string[], size = this.#pick([1, 1, 1, 3])): Step {
    const tag = this.#isCluster ? this.#pick(TAGS) : '';
    const commands = Array.from({ length: size }, () =>
      this.#pick(templates)
        .split(' ')
        .map((word) => this.#fill(word, prefixes, tag)),
    );
    if (size === 1) return { db, commands };
    const json = JSON.stringify(commands);
    // JSON cannot carry the bytes of a dump.
    if (this.#oneIn(2) || json.includes('$dump'))
      return { db, commands: [['MULTI'], ...commands, ['EXEC']] };
    return { db, commands: [['EVAL', SCRIPT, '0', json]] };
  }

  #fill(word: string, prefixes: readonly string[], tag: string): string {
    if (!word.startsWith('$') || word === '$dump') return word;
    const name = word === '$any' ? this.#pick(TYPES) : word.slice(1);
    if (name === 'array' || TYPES.includes(name))
      return `${this.#pick(prefixes)}${tag}${name}${this.#pick(['', '', '2'])}`;
    const ms = this.#pick([1, 20, 100, 2500, 2500, 1e6]);
    const choices: Record<string, readonly (string | number)[]> = {
      value: ['1', '-7', 'x', '', 'ü'.repeat(40)],
      member: ['a', 'b', '7', 'm'.repeat(70)],
      score: [0, 1, -2, 0.1, 2.5],
      count: [0, 1, 2, 3],
      index: [-2, -1, 0, 1, 3],
      id: ['1-0', '1-1', '1-2', '1-3', '1-5'],
      ms: [1 + this.#rng.below(ms)],
      time: [`$now+${this.#rng.below(ms)}`, `$now+${this.#rng.below(ms)}`, 1],
      condition: ['NX', 'XX', 'GT', 'LT'],
      policy: ['KEEPREF', 'DELREF', 'ACKED'],
      db: [0, 1, 2],
      slot: [keySlot(tag)],
    };
    return String(this.#pick(choices[name]!));
  }

  #pick<Item>(items: readonly Item[]): Item {
    return items[this.#rng.below(items.length)]!;
  }

  #oneIn(count: number): boolean {
    return this.#rng.below(count) === 0;
  }
}
