// A circuit breaker for scripts. The budget bounds one call, but many clients that call an endless
// script would still keep every member busy, and again on replay. A script that repeatedly exhausts
// its budget is therefore suspended: its calls fail without running.
//
// A job library uses one script for all its queues, so a suspension starts with the narrowest
// scope: one script on one first key. Wider scopes cover clients that never repeat a key, or that
// put values into a script's text. Those scopes spare the calls that have completed lately
// (completions.ts), until several of these exhaust their budget too.

import { SCRIPT_SUSPENSION_LEVEL } from '../../../base/feature-levels.js';
import { sha1Hex } from '../../base/sha1.js';
import type { ErrorReply } from '../../resp/reply.js';
import { StopReply } from '../errors.js';
import type { ScriptCompletions } from './completions.js';
import { BUDGET_MS_MAX } from './script-budget.js';

/** The first suspension lasts this many budgets, which is two minutes by default. */
const SUSPENSION_BUDGETS = 24;
const DOUBLINGS_MAX = 3;
const RECORDS_MAX = 100;
/** After this many strikes by calls that it has spared, a suspension spares no more calls. */
const SPARED_STRIKES_MAX = 4;
/** Earned work extends the period for strikes, in the ratio of 24 budgets to the usual 1.5. */
const PERIOD_PER_EARNED_MS = 16;
/** While this many pairs of script and key have a strike, no script gets overtime. */
const OVERTIME_STRIKES_MAX = 2;
const KEY_LENGTH_MAX = 128;
const SHA1_LENGTH = 40;

/** The calls that a suspension covers, and the number of exhausted budgets that starts it. */
const STRIKES_TO_SUSPEND = {
  /** One script on one first key. */
  key: 2,
  /** One script on all keys. Each key counts once. */
  keys: 4,
  /** One script on all keys. Below KEYED_SUSPENSION_LEVEL, this replaces the two scopes above. */
  script: 2,
  uncached: 3,
  all: 4,
  /** A script that is never suspended. Its record only denies it overtime. */
  exempt: Number.POSITIVE_INFINITY,
} as const;

type SuspensionScope = keyof typeof STRIKES_TO_SUSPEND;

const SUBJECTS: Readonly<Record<SuspensionScope, string>> = {
  key: 'this script is suspended for this key, because it',
  keys: 'this script is suspended, because it',
  script: 'this script is suspended, because it',
  exempt: 'this script is suspended, because it',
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
  /** The `keyLabel` of the last strike. Absent below KEYED_SUSPENSION_LEVEL. */
  readonly key?: string;
  /** The strikes by calls that the current suspension has spared. */
  readonly sparedStrikes?: number;
  /** Set if the last strike was a stop for memory. */
  readonly isForMemory?: true;
}

/** A call that has exhausted a whole budget. */
export interface Strike {
  readonly script: ScriptIdentity;
  /** The call's `keyLabel`; undefined for an entry below KEYED_SUSPENSION_LEVEL. */
  readonly key: string | undefined;
  /** The call's overtime and the work that it earned by deleting data, in ms. */
  readonly earnedMs: number;
  readonly isForMemory?: boolean;
}

/** Identifies the first key of a call, in a bounded length. Calls without keys share a label. */
export function keyLabel(db: number, firstKey = ''): string {
  const label = db === 0 ? firstKey : `${firstKey}@db${db}`;
  if (label.length <= KEY_LENGTH_MAX) return label;
  // Joining copies the characters. A slice would keep the whole key in memory.
  return [label.slice(0, KEY_LENGTH_MAX - SHA1_LENGTH), sha1Hex(label)].join('');
}

export class ScriptSuspensions {
  readonly name = 'script-suspensions';
  readonly since = SCRIPT_SUSPENSION_LEVEL;
  /** Called when a suspension starts. It must not change the state. */
  onSuspended: (record: StrikeRecord, ms: number) => void = () => {};
  readonly #budget: { readonly ms: number };
  readonly #completions: Pick<ScriptCompletions, 'has'>;
  /** Oldest first. */
  #records: readonly StrikeRecord[] = [];

  constructor(budget: { readonly ms: number }, completions: Pick<ScriptCompletions, 'has'>) {
    this.#budget = budget;
    this.#completions = completions;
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

  /** Whether this very script has exhausted its budget lately, on any key. */
  suspects(script: ScriptIdentity, now: number): boolean {
    return this.#current(now).some((record) => isOfOneScript(record) && isAbout(record, script));
  }

  /** False if this script has been stopped lately, or if several scripts or keys have. */
  allowsOvertime(script: ScriptIdentity, now: number): boolean {
    if (!this.hasStrikes(now)) return true;
    const struck = this.#current(now).filter(({ scope }) => scope === 'key' || scope === 'exempt');
    return struck.length < OVERTIME_STRIKES_MAX && !this.suspects(script, now);
  }

  refusal(script: ScriptIdentity, key: string, now: number): ErrorReply | null {
    const record = this.#current(now).find(
      (each) => each.until > now && covers(each, script, key) && !this.#spares(each, script, key),
    );
    if (record === undefined) return null;
    const subject = SUBJECTS[record.scope === 'key' && key === '' ? 'script' : record.scope];
    const code = record.isForMemory ? 'OOM' : 'ERR';
    const remedy = record.isForMemory ? '' : ', or raise the threshold';
    return new StopReply(
      `${code} ${subject} repeatedly ${describeFault(record)}; the command was not executed. ` +
        `Retry in ${Math.ceil((record.until - now) / 1000)} s${remedy}. script: ${record.name}`,
    );
  }

  /** Each script and each key counts once towards a wider scope, so it cannot suspend others. */
  strike(strike: Strike, now: number): void {
    const { script, key } = strike;
    const isNewScript = !this.suspects(script, now);
    const isNewKey = this.#find('key', strike, now) === undefined;
    this.#widen(script.isCached ? 'all' : 'uncached', isNewScript, strike, now);
    if (key !== undefined) this.#widen('keys', isNewKey, strike, now);
    this.#addStrike(key === undefined ? 'script' : 'key', strike, now);
  }

  denyOvertime(strike: Strike, now: number): void {
    if (!this.suspects(strike.script, now)) this.#addStrike('exempt', strike, now);
  }

  dump(): readonly StrikeRecord[] {
    return this.#records;
  }

  load(records: readonly StrikeRecord[] = []): void {
    this.#records = records;
  }

  #spares(record: StrikeRecord, script: ScriptIdentity, key: string): boolean {
    if (record.key === undefined || (record.scope !== 'keys' && record.scope !== 'all'))
      return false;
    const { sparedStrikes = 0 } = record;
    return sparedStrikes < SPARED_STRIKES_MAX && this.#completions.has(script.name, key);
  }

  #widen(scope: SuspensionScope, isNew: boolean, strike: Strike, now: number): void {
    const record = this.#find(scope, strike, now);
    if (strike.key !== undefined && record !== undefined && record.until > now) {
      this.#replace(record, { ...record, sparedStrikes: (record.sparedStrikes ?? 0) + 1 }, now);
    } else if (isNew) {
      this.#addStrike(scope, strike, now);
    }
  }

  #addStrike(scope: SuspensionScope, strike: Strike, now: number): void {
    const previous = this.#find(scope, strike, now);
    const strikes = (previous?.strikes ?? 0) + 1;
    const repeats = strikes - STRIKES_TO_SUSPEND[scope];
    const budgetMs = this.#budget.ms;
    const periodMs = SUSPENSION_BUDGETS * Math.min(budgetMs, BUDGET_MS_MAX);
    const ms = repeats < 0 ? 0 : periodMs * 2 ** Math.min(repeats, DOUBLINGS_MAX);
    // The strikes that start a suspension must all fall into one period.
    const periodEnd = ms === 0 && previous !== undefined ? previous.forgetAt : now + ms + periodMs;
    const { script, key, earnedMs } = strike;
    const record: StrikeRecord = {
      scope,
      name: script.name,
      version: script.version,
      strikes,
      budgetMs,
      until: ms === 0 ? 0 : now + ms,
      forgetAt: periodEnd + PERIOD_PER_EARNED_MS * earnedMs,
      ...(strike.isForMemory && { isForMemory: true }),
    };
    const keyed = key === undefined ? record : { ...record, key };
    this.#replace(previous, keyed, now);
    if (ms > 0) this.onSuspended(keyed, ms);
  }

  #find(scope: SuspensionScope, { script, key }: Strike, now: number): StrikeRecord | undefined {
    return this.#current(now).find((each) => each.scope === scope && covers(each, script, key));
  }

  #replace(previous: StrikeRecord | undefined, record: StrikeRecord, now: number): void {
    const others = this.#current(now).filter((each) => each !== previous);
    this.#records = [...others, record].slice(-RECORDS_MAX);
  }

  #current(now: number): StrikeRecord[] {
    return this.#records.filter((record) => this.#isCurrent(record, now));
  }

  #isCurrent({ forgetAt, budgetMs }: StrikeRecord, now: number): boolean {
    return forgetAt > now && budgetMs >= this.#budget.ms;
  }
}

/** False for the scopes that cover several scripts. */
function isOfOneScript({ scope }: StrikeRecord): boolean {
  return scope !== 'uncached' && scope !== 'all';
}

export function describeFault({ isForMemory }: StrikeRecord): string {
  return isForMemory ? 'ran out of memory' : 'did more than busy-reply-threshold allows';
}

/** How INFO and the log name a record. `key` is empty unless it is the scope. */
export function describeScope(record: StrikeRecord): { scope: string; key: string } {
  return {
    scope: isOfOneScript(record) ? 'script' : record.scope,
    key: record.scope === 'key' ? describeKey(record) : '',
  };
}

/** The first key of the call that exhausted its budget last, percent-encoded. */
export function describeKey({ key = '' }: StrikeRecord): string {
  return percentEncoded(key);
}

/** For a value in an INFO line: encodes the separators, and what is not printable ASCII. */
export function percentEncoded(text: string): string {
  const encode = (byte: string): string => `%${Buffer.from(byte, 'latin1').toString('hex')}`;
  return text.replace(/[^!-~]|[%,=]/g, encode);
}

function isAbout({ name, version }: StrikeRecord, script: ScriptIdentity): boolean {
  return name === script.name && version === script.version;
}

function covers(record: StrikeRecord, script: ScriptIdentity, key: string | undefined): boolean {
  if (!isOfOneScript(record)) return record.scope === 'all' || !script.isCached;
  return isAbout(record, script) && (record.scope !== 'key' || record.key === key);
}
