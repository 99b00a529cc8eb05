// The work that Lua code may do, counted in interpreter steps (fuel). All scripts, function calls
// and library loads of one transaction share one budget.
//
// Valkey does more than ten budgets of work in twice the time of one, and a stopped script has
// wasted all its work. So a script may go into overtime, unless it has been stopped lately
// (suspensions.ts): an endless script then stalls the cluster for that long only once.

import {
  EARNED_FUEL_LEVEL,
  FUEL_RESERVE_LEVEL,
  SHARED_BUDGET_LEVEL,
} from '../../../base/feature-levels.js';
import { WORK_PER_MS, work } from '../../keyspace/work.js';
import { StopReply } from '../errors.js';

export interface ScriptLimits {
  /** `busy-reply-threshold`: the work allowed without a write, in equivalent milliseconds. */
  readonly luaTimeLimit: number;
  /** The lower bound that applies to `luaTimeLimit`. */
  readonly luaTimeLimitMin: number;
}

/** The most fuel without overtime. */
const FUEL_MAX = 2 ** 31 - 1;
export const BUDGET_MS_MAX = Math.floor(FUEL_MAX / WORK_PER_MS);
/** The most work of one transaction, in budgets, with the reserve and all earned fuel. */
const BUDGETS_MAX = 4;
/**
 * With the default budget, this is what the scripts that are cheapest for their fuel use in ten
 * seconds of Valkey's time: loops of function calls, or of GET.
 */
const OVERTIME_BUDGETS = 14;

const BUDGET_EXHAUSTED = new StopReply(
  'ERR Lua code in this request has already done more than busy-reply-threshold allows; ' +
    'the command was not executed',
);

export class ScriptBudget {
  /** The fuel of a full budget, with its overtime. */
  full = 0;
  /** Remaining fuel. */
  fuel = 0;
  /** The part of `full` that is overtime. */
  #overtime = 0;
  /** Remaining extra fuel for scripts that keep writing. */
  #reserve = 0;
  /** Remaining extra fuel for scripts that keep shrinking the data. */
  #earnable = 0;
  /** The fuel that scripts have taken from `#earnable`. */
  #earned = 0;
  /** The smallest size of the data since the budget was filled. */
  #lowestBytes = 0;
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

  /** The fuel that top-ups can still add. */
  get extraFuel(): number {
    return this.#reserve + this.#earnable;
  }

  /** The fuel of a full budget without overtime. */
  get regular(): number {
    return this.full - this.#overtime;
  }

  /** The earned fuel and the overtime that have been used when `fuel` is left, in ms of work. */
  earnedMs(fuel: number): number {
    const overtime = Math.max(0, this.#overtime - Math.max(0, fuel));
    return Math.floor((this.#earned + overtime) / WORK_PER_MS);
  }

  /** Call after `admit`, for each script. */
  allowOvertime(isAllowed: boolean): void {
    const change = (isAllowed ? OVERTIME_BUDGETS * this.regular : 0) - this.#overtime;
    this.#overtime += change;
    this.full += change;
    this.fuel += change;
    if (this.fuel <= 0) throw BUDGET_EXHAUSTED;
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

  /** Called when a script starts. Only a smaller size earns fuel. */
  noteDataSize(bytes: number): void {
    this.#lowestBytes = Math.min(this.#lowestBytes, bytes);
  }

  /**
   * Returns the fuel to add for a script that has written and has `fuel` left. One that has shrunk
   * the data to a new low is making progress, and earns its work back.
   */
  topUp(fuel: number, dataBytes: number): number {
    const missing = this.full - fuel;
    const earned = dataBytes < this.#lowestBytes ? Math.min(missing, this.#earnable) : 0;
    const reserved = Math.min(missing - earned, this.#reserve);
    this.noteDataSize(dataBytes);
    this.#earnable -= earned;
    this.#earned += earned;
    this.#reserve -= reserved;
    return earned + reserved;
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
    this.#overtime = 0;
    this.#reserve =
      level < FUEL_RESERVE_LEVEL ? 0 : Math.min(Math.floor(this.full / 2), FUEL_MAX - this.full);
    const total = Math.min(BUDGETS_MAX * this.full, FUEL_MAX);
    this.#earnable = level < EARNED_FUEL_LEVEL ? 0 : total - this.full - this.#reserve;
    this.#earned = 0;
    this.#lowestBytes = Number.POSITIVE_INFINITY;
    this.#isFilled = true;
  }
}
