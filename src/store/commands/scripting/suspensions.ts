// A circuit breaker for scripts. The budget bounds one call, but many clients that call an endless
// script would still keep every member busy, and again on replay. A script that repeatedly exhausts
// its budget is therefore suspended: its calls fail without running.
//
// Clients that put values into a script's text never repeat a script. Two wider scopes cover them:
// all scripts that are not cached yet, and as a last resort all scripts.

import { SCRIPT_SUSPENSION_LEVEL } from '../../../base/feature-levels.js';
import { ErrorReply } from '../../resp/reply.js';
import { BUDGET_MS_MAX } from './script-budget.js';

/** The first suspension lasts this many budgets, which is two minutes by default. */
const SUSPENSION_BUDGETS = 24;
const DOUBLINGS_MAX = 3;
const RECORDS_MAX = 100;

/** The scripts that a suspension covers, and the number of exhausted budgets that starts it. */
const STRIKES_TO_SUSPEND = { script: 2, uncached: 3, all: 4 } as const;

type SuspensionScope = keyof typeof STRIKES_TO_SUSPEND;

const SUBJECTS: Readonly<Record<SuspensionScope, string>> = {
  script: 'this script is suspended, because it',
  uncached: 'scripts that are not cached are suspended, because they',
  all: 'all scripts are suspended, because several',
};

export interface ScriptIdentity {
  /** The SHA1 of a script, or the name of a function. */
  readonly name: string;
  /** The SHA1 of a function's library, so that new code starts afresh. Empty for a script. */
  readonly version: string;
  readonly isCached: boolean;
}

export interface StrikeRecord {
  readonly scope: SuspensionScope;
  /** The script that exhausted its budget last. */
  readonly name: string;
  readonly version: string;
  readonly strikes: number;
  /** The budget at that time, in ms. A higher one voids the record. */
  readonly budgetMs: number;
  /** The end of the suspension in Unix ms, or 0 if there is none. */
  readonly until: number;
  readonly forgetAt: number;
}

export class ScriptSuspensions {
  readonly name = 'script-suspensions';
  readonly since = SCRIPT_SUSPENSION_LEVEL;
  /** Called when a suspension starts. It must not change the state. */
  onSuspended: (record: StrikeRecord, ms: number) => void = () => {};
  readonly #budget: { readonly ms: number };
  /** Oldest first. */
  #records: readonly StrikeRecord[] = [];

  constructor(budget: { readonly ms: number }) {
    this.#budget = budget;
  }

  /** False if there is nothing to check, which is the usual case. */
  hasStrikes(now: number): boolean {
    for (const record of this.#records) if (this.#isCurrent(record, now)) return true;
    return false;
  }

  /** The suspensions in force, and those that the next exhausted budget would renew. */
  recent(now: number): StrikeRecord[] {
    return this.#current(now).filter(({ until }) => until > 0);
  }

  /** Whether this very script has exhausted its budget lately. */
  suspects(script: ScriptIdentity, now: number): boolean {
    return this.#current(now).some((record) => record.scope === 'script' && covers(record, script));
  }

  refusal(script: ScriptIdentity, now: number): ErrorReply | null {
    const record = this.#current(now).find((each) => each.until > now && covers(each, script));
    if (record === undefined) return null;
    return new ErrorReply(
      `ERR ${SUBJECTS[record.scope]} repeatedly did more than busy-reply-threshold allows; the ` +
        `command was not executed. Retry in ${Math.ceil((record.until - now) / 1000)} s, or ` +
        `raise the threshold. script: ${record.name}`,
    );
  }

  /** Records that a script has exhausted a whole budget. */
  strike(script: ScriptIdentity, now: number): void {
    // Each script counts once towards a wider scope, so that it cannot suspend the others by
    // itself.
    if (!this.suspects(script, now))
      this.#addStrike(script.isCached ? 'all' : 'uncached', script, now);
    this.#addStrike('script', script, now);
  }

  dump(): readonly StrikeRecord[] {
    return this.#records;
  }

  load(records: readonly StrikeRecord[] = []): void {
    this.#records = records;
  }

  #addStrike(scope: SuspensionScope, script: ScriptIdentity, now: number): void {
    const records = this.#current(now);
    const previous = records.find((each) => each.scope === scope && covers(each, script));
    const strikes = (previous?.strikes ?? 0) + 1;
    const repeats = strikes - STRIKES_TO_SUSPEND[scope];
    const budgetMs = this.#budget.ms;
    const periodMs = SUSPENSION_BUDGETS * Math.min(budgetMs, BUDGET_MS_MAX);
    const ms = repeats < 0 ? 0 : periodMs * 2 ** Math.min(repeats, DOUBLINGS_MAX);
    // The strikes that start a suspension must all fall into one period.
    const forgetAt = ms === 0 && previous !== undefined ? previous.forgetAt : now + ms + periodMs;
    const { name, version } = script;
    const record = {
      scope,
      name,
      version,
      strikes,
      budgetMs,
      until: ms === 0 ? 0 : now + ms,
      forgetAt,
    };
    this.#records = [...records.filter((each) => each !== previous), record].slice(-RECORDS_MAX);
    if (ms > 0) this.onSuspended(record, ms);
  }

  #current(now: number): StrikeRecord[] {
    return this.#records.filter((record) => this.#isCurrent(record, now));
  }

  #isCurrent({ forgetAt, budgetMs }: StrikeRecord, now: number): boolean {
    return forgetAt > now && budgetMs >= this.#budget.ms;
  }
}

function covers({ scope, name, version }: StrikeRecord, script: ScriptIdentity): boolean {
  if (scope === 'script') return name === script.name && version === script.version;
  return scope === 'all' || !script.isCached;
}
