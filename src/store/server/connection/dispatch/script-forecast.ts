// Predicts from a script's recent runs on this node whether its next run only reads.

import type { Scripting } from '../../../commands/scripting/runtime.js';

/** A script that always writes wastes one optimistic read per this many runs. */
const BACKOFF_RUNS_MAX = 63;
/** Only a logged run saves a script from eviction. It gets one when it may be this far along. */
const CACHE_TURNOVER_MAX = 0.5;

export class ScriptForecast {
  /** Runs to send through the log before the next optimistic read. */
  #runsToLog = 1;
  #backoffRuns = 0;
  #turnoverWhenLogged = 0;

  /** Counts a run. Returns true if it should be tried as a read. */
  beginRun(cacheTurnover: number): boolean {
    const mayBeEvicted = cacheTurnover - this.#turnoverWhenLogged > CACHE_TURNOVER_MAX;
    if (this.#runsToLog === 0 && !mayBeEvicted) return true;
    this.#runsToLog = Math.max(0, this.#runsToLog - 1);
    this.#turnoverWhenLogged = cacheTurnover;
    return false;
  }

  noteOutcome(onlyRead: boolean): void {
    if (onlyRead) {
      this.#backoffRuns = Math.floor(this.#backoffRuns / 2);
      return;
    }
    this.#backoffRuns = Math.min(BACKOFF_RUNS_MAX, 4 * this.#backoffRuns + 3);
    this.#runsToLog = this.#backoffRuns;
  }
}

export class ScriptForecasts {
  /** By cached script, or by a function's flags. An entry disappears with its script. */
  readonly #byScript = new WeakMap<object, ScriptForecast>();

  /** `argument` is the command's body, SHA1 or function name. Null if the script is not cached. */
  find({ cache, functions }: Scripting, command: string, argument: string): ScriptForecast | null {
    let script: object | null | undefined;
    if (command === 'fcall') script = functions.rightsOf(argument);
    else script = command === 'eval' ? cache.findBody(argument) : cache.find(argument);
    if (!script) return null;
    let forecast = this.#byScript.get(script);
    if (forecast === undefined) {
      forecast = new ScriptForecast();
      this.#byScript.set(script, forecast);
    }
    return forecast;
  }
}
