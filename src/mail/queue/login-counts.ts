// What each login has sent, and what became of it. An outcome counts on the UTC day on which its
// message was accepted, so that a day's rates compare the same mail. The keys are beside the queue:
//
//   <q>logins:<day>         hash, login -> its counts in the order of LOGIN_OUTCOMES; Unix days
//   <q>logins:at:<day>      hash, login -> delivered and complained, for each of MAILBOX_PROVIDERS
//   <q>logins:batch:<id>    string, the number of the last batch that a DailyCounts has saved

import { concurrencyLimit } from '../../base/async/concurrency-limit.js';
import { scanHash } from '../../client/jobs/hash-scan.js';
import { script } from '../../client/jobs/lua.js';
import { entropyOf, type JobStore, storeTime } from '../../client/jobs/store.js';
import { type LoginScope, loginScopeOf } from '../address/login-scope.js';
import { QueueLayout } from '../queue-layout.js';
import * as lua from './lua/texts.js';
import type { LoginCounts, LoginStatsPage } from './mail-entry.js';
import { MAILBOX_PROVIDERS, providerIndexOf } from './mailbox-providers.js';

type Commands = Pick<JobStore, 'command' | 'clock'>;

const countLogins = script('logins_count', lua.countLogins);

/** Nodes of 0.13.0 know the first five, and reset the others in each row that they save. */
export const LOGIN_OUTCOMES = [
  'sent',
  'delivered',
  'deferred',
  'bounced',
  'complained',
  'blocked',
  'expired',
] as const;
export const COUNTED_DAYS = 30;
/** Only `doctor` reads the counts by provider. */
export const JUDGED_DAYS = 7;
const PROVIDER_OUTCOMES = ['delivered', 'complained'] as const;
const DAY_MS = 86_400_000;
const ROWS_PER_CALL = 500;
const SCAN_PAGE_SIZE = 1_000;
const CONCURRENT_DAYS = 4;

interface CountedMessage {
  readonly user: string | undefined;
  readonly receivedAt: number;
  readonly isOwn?: boolean;
}

interface CountRow {
  readonly day: number;
  readonly login: LoginScope;
  readonly counts: number[];
}

interface CountTable {
  readonly prefix: `logins:${string}`;
  readonly columns: number;
  readonly days: number;
}

const TOTALS: CountTable = {
  prefix: 'logins:',
  columns: LOGIN_OUTCOMES.length,
  days: COUNTED_DAYS,
};
const BY_PROVIDER: CountTable = {
  prefix: 'logins:at:',
  columns: MAILBOX_PROVIDERS.length * PROVIDER_OUTCOMES.length,
  days: JUDGED_DAYS,
};

/** Counts in memory, so that a message costs no write. FigureRecorder calls save(). */
export class LoginCounter {
  readonly #totals: DailyCounts;
  readonly #byProvider: DailyCounts;

  constructor(store: JobStore, namespace: string) {
    this.#totals = new DailyCounts(store, namespace, TOTALS);
    this.#byProvider = new DailyCounts(store, namespace, BY_PROVIDER);
  }

  note(message: CountedMessage, outcome: keyof LoginCounts, recipients: number): void {
    this.#totals.add(message, LOGIN_OUTCOMES.indexOf(outcome), recipients);
  }

  /** Like note(), and also counts each recipient at its provider. */
  noteEach(
    message: CountedMessage,
    outcome: (typeof PROVIDER_OUTCOMES)[number],
    recipients: readonly string[],
  ): void {
    this.note(message, outcome, recipients.length);
    for (const to of recipients)
      this.#byProvider.add(message, providerColumn(providerIndexOf(to), outcome), 1);
  }

  /** Calls must not overlap. */
  async save(): Promise<void> {
    await this.#totals.save();
    await this.#byProvider.save();
  }
}

function providerColumn(provider: number, outcome: (typeof PROVIDER_OUTCOMES)[number]): number {
  return provider * PROVIDER_OUTCOMES.length + PROVIDER_OUTCOMES.indexOf(outcome);
}

class DailyCounts {
  readonly #store: JobStore;
  readonly #layout: QueueLayout;
  readonly #table: CountTable;
  readonly #rows = new Map<string, CountRow>();
  /** The rows that are being saved, or whose save has failed. */
  #taken: CountRow[] = [];
  #id = '';
  #batch = 1;

  constructor(store: JobStore, namespace: string, table: CountTable) {
    this.#store = store;
    this.#layout = new QueueLayout(namespace);
    this.#table = table;
  }

  /** Ignores incoming mail and Helios's own notices, which belong to no login. */
  add(message: CountedMessage, column: number, recipients: number): void {
    if (recipients === 0 || !message.isOwn) return;
    const day = dayOf(message.receivedAt);
    const login = loginScopeOf(message.user);
    const row = this.#rows.getOrInsertComputed(`${day} ${login}`, () => ({
      day,
      login,
      counts: Array<number>(this.#table.columns).fill(0),
    }));
    row.counts[column]! += recipients;
  }

  /** Calls must not overlap. After a failure, the next call repeats the batch. */
  async save(): Promise<void> {
    await this.#saveTaken();
    this.#taken = [...this.#rows.values()];
    this.#rows.clear();
    await this.#saveTaken();
  }

  async #saveTaken(): Promise<void> {
    while (this.#taken.length > 0) {
      this.#id ||= entropyOf(this.#store).uuid();
      const { prefix, days } = this.#table;
      const keys = [this.#layout.key(`logins:batch:${this.#id}`), this.#layout.key(prefix)];
      const rows = this.#taken
        .slice(0, ROWS_PER_CALL)
        .flatMap(({ day, login, counts }) => [day, login, counts.join(' ')]);
      await this.#store.script(countLogins, keys, [this.#batch, days, ...rows]);
      this.#taken.splice(0, ROWS_PER_CALL);
      this.#batch += 1;
    }
  }
}

export interface LoginStatsQuery {
  readonly login?: LoginScope | undefined;
  /** Including today. Default: COUNTED_DAYS */
  readonly days?: number;
  /** The most logins to return. Default: all */
  readonly limit?: number | undefined;
}

export async function readLoginStats(
  store: Commands,
  namespace: string,
  { login, days = COUNTED_DAYS, limit }: LoginStatsQuery = {},
): Promise<LoginStatsPage> {
  const keys = await lastDays(store, namespace, days);
  // Only the returned logins need all their counts, so the others stay as text.
  const byLogin = new Map<LoginScope, { login: LoginScope; sent: number; texts: string[] }>();
  const addDay = async (key: string, ago: number): Promise<void> => {
    for await (const page of readDay(store, key, login)) {
      for (const [name, text] of page) {
        const own = byLogin.get(name) ?? { login: name, sent: 0, texts: [] };
        if (own.texts[ago] !== undefined) continue;
        own.sent += Number.parseInt(text, 10) || 0;
        own.texts[ago] = text;
        byLogin.set(name, own);
      }
    }
  };
  const inTurn = concurrencyLimit(CONCURRENT_DAYS);
  await Promise.all(keys.map(({ key }, ago) => inTurn(() => addDay(key, ago))));
  const ranked = [...byLogin.values()].sort(
    (a, b) => b.sent - a.sent || (a.login < b.login ? -1 : 1),
  );
  const logins = ranked.slice(0, limit).map(({ login: name, texts }) => {
    const own = texts.flatMap((text, ago) => ({ date: keys[ago]!.date, ...parseCounts(text) }));
    return { login: name, ...sumOf(own), days: own };
  });
  return { logins, total: ranked.length };
}

export interface ProviderCounts extends Pick<LoginCounts, 'delivered' | 'complained'> {
  readonly provider: string;
}

/** One login's counts for the last JUDGED_DAYS. */
export async function readProviderCounts(
  store: Commands,
  namespace: string,
  login: LoginScope,
): Promise<ProviderCounts[]> {
  const keys = await lastDays(store, namespace, JUDGED_DAYS, BY_PROVIDER);
  const texts = await Promise.all(keys.map(({ key }) => store.command('hget', key, login)));
  const days = texts.map((text) =>
    String(text ?? '')
      .split(' ')
      .map(Number),
  );
  return MAILBOX_PROVIDERS.map((provider, at) => {
    // A day may have complaints about deliveries that were not counted by provider.
    const counted = days.filter((day) => day[providerColumn(at, 'delivered')]);
    const sum = (outcome: (typeof PROVIDER_OUTCOMES)[number]): number =>
      counted.reduce((total, day) => total + (day[providerColumn(at, outcome)] || 0), 0);
    return { provider, delivered: sum('delivered'), complained: sum('complained') };
  });
}

/** Resolves with the number of days on which the login had counts. */
export async function deleteLoginCounts(
  store: Commands,
  namespace: string,
  login: LoginScope,
): Promise<number> {
  for (const { key } of await lastDays(store, namespace, JUDGED_DAYS, BY_PROVIDER))
    await store.command('hdel', key, login);
  const keys = await lastDays(store, namespace, COUNTED_DAYS);
  const deleted = await Promise.all(keys.map(({ key }) => store.command('hdel', key, login)));
  return deleted.filter((count) => Number(count) > 0).length;
}

function dayOf(time: number): number {
  return Math.floor(time / DAY_MS);
}

/** Newest first. */
async function lastDays(store: Commands, namespace: string, count: number, { prefix } = TOTALS) {
  const layout = new QueueLayout(namespace);
  const today = dayOf(await storeTime(store));
  return Array.from({ length: count }, (_, ago) => ({
    key: layout.key(`${prefix}${today - ago}`),
    date: new Date((today - ago) * DAY_MS).toISOString().slice(0, 10),
  }));
}

async function* readDay(store: Commands, key: string, login: LoginScope | undefined) {
  if (login === undefined) return yield* scanHash(store, key, SCAN_PAGE_SIZE);
  const text = await store.command('hget', key, login);
  if (text !== null) yield [[login, String(text)] as const];
}

function parseCounts(text: string): LoginCounts {
  const counts = text.split(' ');
  return countsFrom((_, at) => Number(counts[at]) || 0);
}

function sumOf(days: readonly LoginCounts[]): LoginCounts {
  return countsFrom((outcome) => days.reduce((sum, day) => sum + day[outcome], 0));
}

function countsFrom(countOf: (outcome: keyof LoginCounts, at: number) => number): LoginCounts {
  const entries = LOGIN_OUTCOMES.map((outcome, at) => [outcome, countOf(outcome, at)]);
  return Object.fromEntries(entries);
}
