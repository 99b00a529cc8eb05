// The work that Lua code may do, counted in interpreter steps (fuel). All scripts, function calls
// and library loads of one transaction share one budget.

import { FUEL_RESERVE_LEVEL, SHARED_BUDGET_LEVEL } from '../../../base/feature-levels.js';
import { WORK_PER_MS, work } from '../../keyspace/work.js';
import { ErrorReply } from '../../resp/reply.js';

export interface ScriptLimits {
  /** `busy-reply-threshold`: the work allowed without a write, in equivalent milliseconds. */
  readonly luaTimeLimit: number;
  /** The lower bound that applies to `luaTimeLimit`. */
  readonly luaTimeLimitMin: number;
}

/** The interpreter's meter has 32 bits. */
const FUEL_MAX = 2 ** 31 - 1;
export const BUDGET_MS_MAX = Math.floor(FUEL_MAX / WORK_PER_MS);

const BUDGET_EXHAUSTED = new ErrorReply(
  'ERR Lua code in this request has already done more than busy-reply-threshold allows; ' +
    'the command was not executed',
);

export class ScriptBudget {
  /** The fuel of a full budget. */
  full = 0;
  /** Remaining fuel. */
  fuel = 0;
  /** Remaining extra fuel for scripts that keep writing. */
  reserve = 0;
  /** Called before Lua code starts on a new budget. It must not change the state. */
  onStart: () => void = () => {};
  readonly #limits: ScriptLimits;
  #isSharedBudget = false;
  #isFilled = false;
  /** The library that the transaction called last; empty for none. */
  #lastLibraryName = '';

  constructor(limits: ScriptLimits) {
    this.#limits = limits;
  }

  /** The configured budget, in ms of work. */
  get ms(): number {
    return Math.max(this.#limits.luaTimeLimit, this.#limits.luaTimeLimitMin);
  }

  /** All Lua code shares one budget until `end`. */
  begin(): void {
    this.#isSharedBudget = true;
    this.#isFilled = false;
    this.#lastLibraryName = '';
  }

  end(): void {
    this.#isSharedBudget = false;
  }

  /** Called before Lua code runs. Returns true if the budget is new, and throws if it is spent. */
  admit(level: number): boolean {
    if (this.#isSharedBudget && this.#isFilled) {
      if (this.fuel <= 0) throw BUDGET_EXHAUSTED;
      return false;
    }
    this.#refill(level);
    this.onStart();
    return true;
  }

  /** Runs `load` and charges the fuel it used. Loading a snapshot has no budget and never fails. */
  meterLoad<T>(engine: { readonly lastLoadFuel: number }, load: () => T): T {
    if (!this.#isSharedBudget) return load();
    this.admit(SHARED_BUDGET_LEVEL);
    const result = load();
    this.fuel -= engine.lastLoadFuel;
    work.units += engine.lastLoadFuel;
    return result;
  }

  /**
   * A call reloads its library if another one has displaced it from the cache. Caches differ
   * between members, so a transaction pays for a load whenever it switches libraries.
   */
  enterLibrary(name: string, loadFuel: number): void {
    if (!this.#isSharedBudget) return;
    if (this.#lastLibraryName !== '' && this.#lastLibraryName !== name) this.fuel -= loadFuel;
    this.#lastLibraryName = name;
  }

  /**
   * Redis lets a script continue past the threshold, so people set it low as an early warning. A
   * low value must not stop their scripts. Scripts that keep writing get half as much again; one
   * that writes nothing for that long is probably in an endless loop.
   */
  #refill(level: number): void {
    const ms = level < FUEL_RESERVE_LEVEL ? this.#limits.luaTimeLimit : this.ms;
    this.full = Math.min(ms * WORK_PER_MS, FUEL_MAX);
    this.fuel = this.full;
    this.reserve =
      level < FUEL_RESERVE_LEVEL ? 0 : Math.min(Math.floor(this.full / 2), FUEL_MAX - this.full);
    this.#isFilled = true;
  }
}
