// What each login has sent, and what became of it. An outcome counts on the UTC day on which its
// message was accepted, so that a day's rates compare the same mail. The keys are beside the queue:
//
//   <q>logins:<day>         hash, login -> its counts in the order of LOGIN_OUTCOMES; Unix days
//   <q>logins:batch:<id>    string, the number of the last batch that a LoginCounter has saved

import { concurrencyLimit } from '../../base/concurrency-limit.js';
import { scanHash } from '../../client/jobs/hash-scan.js';
import { script } from '../../client/jobs/lua.js';
import { entropyOf, type JobStore, storeTime } from '../../client/jobs/store.js';
import { type LoginScope, loginScopeOf } from '../address/login-scope.js';
import { QueueLayout } from '../queue-layout.js';
import * as lua from './lua/texts.js';
import type { LoginCounts, LoginStatsPage } from './mail-entry.js';

type Commands = Pick<JobStore, 'command' | 'clock'>;

const countLogins = script('logins_count', lua.countLogins);

export const LOGIN_OUTCOMES = ['sent', 'delivered', 'deferred', 'bounced', 'complained'] as const;
export const COUNTED_DAYS = 30;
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

/** Counts in memory, so that a message costs no write. FigureRecorder calls save(). */
export class LoginCounter {
  readonly #store: JobStore;
  readonly #layout: QueueLayout;
  readonly #rows = new Map<string, CountRow>();
  /** The rows that are being saved, or whose save has failed. */
  #taken: CountRow[] = [];
  #id = '';
  #batch = 1;

  constructor(store: JobStore, namespace: string) {
    this.#store = store;
    this.#layout = new QueueLayout(namespace);
  }

  /** Ignores incoming mail and Helios's own notices, which belong to no login. */
  note(message: CountedMessage, outcome: keyof LoginCounts, recipients: number): void {
    if (recipients === 0 || !message.isOwn) return;
    const day = dayOf(message.receivedAt);
    const login = loginScopeOf(message.user);
    const key = `${day} ${login}`;
    const row = this.#rows.get(key) ?? { day, login, counts: LOGIN_OUTCOMES.map(() => 0) };
    row.counts[LOGIN_OUTCOMES.indexOf(outcome)]! += recipients;
    this.#rows.set(key, row);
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
      const keys = [this.#layout.key(`logins:batch:${this.#id}`), this.#layout.key('logins:')];
      const rows = this.#taken
        .slice(0, ROWS_PER_CALL)
        .flatMap(({ day, login, counts }) => [day, login, counts.join(' ')]);
      await this.#store.script(countLogins, keys, [this.#batch, COUNTED_DAYS, ...rows]);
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

/** Resolves with the number of days on which the login had counts. */
export async function deleteLoginCounts(
  store: Commands,
  namespace: string,
  login: LoginScope,
): Promise<number> {
  const keys = await lastDays(store, namespace, COUNTED_DAYS);
  const deleted = await Promise.all(keys.map(({ key }) => store.command('hdel', key, login)));
  return deleted.filter((count) => Number(count) > 0).length;
}

function dayOf(time: number): number {
  return Math.floor(time / DAY_MS);
}

/** Newest first. */
async function lastDays(store: Commands, namespace: string, count: number) {
  const layout = new QueueLayout(namespace);
  const today = dayOf(await storeTime(store));
  return Array.from({ length: count }, (_, ago) => ({
    key: layout.key(`logins:${today - ago}`),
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
  const counts = { sent: 0, delivered: 0, deferred: 0, bounced: 0, complained: 0 };
  for (const [at, outcome] of LOGIN_OUTCOMES.entries()) counts[outcome] = countOf(outcome, at);
  return counts;
}
