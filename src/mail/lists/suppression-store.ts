// The suppression list in the store: a sorted set in lexical order, so that an address, a domain
// and a page are each one range.

import { hash } from 'node:crypto';
import { script } from '../../client/jobs/lua.js';
import type { JobStore } from '../../client/jobs/store.js';
import { parseDomainEntry } from '../address/domains.js';
import type { LoginScope } from '../address/login-scope.js';
import {
  addressOf,
  addressRange,
  decodeSuppression,
  EVERYBODY,
  encodeSuppression,
  findSuppression,
  identityOf,
  isInScope,
  nameOf,
} from '../address/suppression-entry.js';
import { type ListKeys, listKeys } from '../list-keys.js';
import type { ListPage, Suppression } from '../list-types.js';
import * as lua from './lua/texts.js';

export interface SuppressionFilter {
  /** An address or a domain. */
  readonly find?: string | undefined;
  /** Only the entries of this scope, which may be EVERYBODY. Default: all entries */
  readonly login?: LoginScope | undefined;
  /** Only the entries that stop mail of this scope: its own, and those for everybody. */
  readonly appliesTo?: LoginScope | undefined;
  readonly source?: Suppression['source'] | undefined;
  readonly since?: number | undefined;
  readonly until?: number | undefined;
}

/** Bounces have a lower limit, so that they cannot fill the store without an operator. */
export const SUPPRESSIONS_MAX = { all: 2_000_000, bounces: 100_000 };

interface SuppressionCapacity {
  readonly all: number;
  readonly bounces: number;
  /** Beyond `bounces`, an entry loses its expiry instead of being refused. */
  readonly overflowIsPermanent?: boolean;
}

/** What a server has said about a mailbox. */
export interface MailboxOutcome {
  readonly address: string;
  /** Unix time in ms. Its fraction orders the recipients of one transaction. */
  readonly at: number;
  /** A refusal came between `at` and this time. */
  readonly endedAt?: number | undefined;
  readonly isBackup?: boolean;
  /** Identifies the addresses of the node that asked. Empty for a late bounce. */
  readonly source: string;
  /** A delivery counts at all of these, and a refusal at the first. */
  readonly destinations: readonly string[];
  /** Set if the mailbox was reported as unknown. */
  readonly suppression?: Suppression;
  /** The sources that were refused for the delivered message. */
  readonly overruled?: readonly string[] | undefined;
}

/** Lists of addresses. */
export interface WeighedOutcomes {
  readonly suppressed: readonly string[];
  readonly doubted: readonly string[];
  readonly withdrawn: readonly string[];
  readonly isFull: boolean;
}

const ENTRIES_PER_WRITE = 500;
const ENTRIES_PER_READ = 500;
/** A permanent entry whose name has no surrogates, which would sort differently in UTF-8. */
const BULK_MEMBER = /^[^\t\ud800-\udfff]*\t\t/;

const addSuppressions = script('suppressions_add', lua.addSuppressions);
const weighOutcomes = script('suppressions_weigh', lua.weighOutcomes);
const removeSuppressions = script('suppressions_remove', lua.removeSuppressions);

export class SuppressionStore {
  readonly #store: JobStore;
  readonly #entries: string;
  readonly #expiries: string;
  readonly #keys: ListKeys;
  readonly #now: () => number;

  constructor(store: JobStore, namespace: string, now: () => number) {
    this.#store = store;
    this.#keys = listKeys(namespace);
    this.#entries = this.#keys.suppressions;
    this.#expiries = this.#keys.expiries;
    this.#now = now;
  }

  /** The entry that stops this login's mail to the address. */
  get(address: string, login: LoginScope): Promise<Suppression | null> {
    return findSuppression(this.#store, this.#entries, address, login, this.#now());
  }

  async count(): Promise<number> {
    const [all, expired] = await Promise.all([
      this.#store.command('zcard', this.#entries),
      this.#store.command('zcount', this.#expiries, 0, this.#now()),
    ]);
    return Math.max(0, Number(all) - Number(expired));
  }

  /**
   * Adds the entries in lexical order, so that each write touches one narrow range. Stops at the
   * first entry for which there is no room.
   */
  async add(
    entries: readonly Suppression[],
    max: SuppressionCapacity = SUPPRESSIONS_MAX,
    onProgress?: (done: number) => void,
  ): Promise<{ added: number; isFull: boolean; madePermanent: number }> {
    const sorted = entries.map(encodeSuppression).sort();
    let added = 0;
    let madePermanent = 0;
    for (let from = 0; from < sorted.length; from += ENTRIES_PER_WRITE) {
      onProgress?.(from);
      const members = withoutRepeats(sorted.slice(from, from + ENTRIES_PER_WRITE));
      const isBulk = members.every((member) => BULK_MEMBER.test(member));
      const reply = await this.#write(addSuppressions, [
        max.all,
        max.bounces,
        Number(isBulk),
        Number(max.overflowIsPermanent === true),
        ...members,
      ]);
      const [count, isFull, overflow] = reply as [number, number, number];
      added += count;
      madePermanent += overflow;
      if (isFull === 1) return { added, isFull: true, madePermanent };
    }
    return { added, isFull: false, madePermanent };
  }

  /**
   * Adds the suppressions that no other outcome contradicts, and withdraws those that one does.
   * `answered` are the domains whose preferred MX hosts have answered.
   */
  async weigh(
    outcomes: readonly MailboxOutcome[],
    answered: readonly string[] = [],
  ): Promise<WeighedOutcomes> {
    const { delivered, doubted, runPrefix } = this.#keys;
    const batch = {
      runPrefix,
      max: SUPPRESSIONS_MAX,
      answered,
      outcomes: outcomes.map(encodeOutcome),
    };
    // A truncated reply may end in half a surrogate pair, which cjson refuses.
    const text = JSON.stringify(batch, (_, value: unknown) =>
      typeof value === 'string' ? value.replace(/\p{Cs}/gu, '?') : value,
    );
    const keys = [this.#entries, this.#expiries, delivered, doubted];
    const reply = await this.#store.script(weighOutcomes, keys, [text]);
    const [added, spared, removed, isFull] = reply as [string[], string[], string[], number];
    return {
      suppressed: added.map(addressOf),
      doubted: spared.map(addressOf),
      withdrawn: removed.map(addressOf),
      isFull: isFull === 1,
    };
  }

  /** Resolves with the number of entries removed. */
  remove(filter: SuppressionFilter): Promise<number> {
    return this.#removeIf(filter, (member) => this.#matching(member, filter) !== null);
  }

  /** Removes all entries of a login, even expired ones, and resolves with their number. */
  removeLogin(login: LoginScope): Promise<number> {
    return this.#removeIf({}, (member) => decodeSuppression(member).login === login);
  }

  async #removeIf(range: SuppressionFilter, matches: (member: string) => boolean): Promise<number> {
    const members: string[] = [];
    let removed = 0;
    const removeBatch = async (): Promise<void> => {
      const batch = members.splice(0, ENTRIES_PER_WRITE);
      await this.#write(removeSuppressions, batch);
      removed += batch.length;
    };
    for await (const page of this.#pages(range, '')) {
      members.push(...page.filter(matches));
      while (members.length >= ENTRIES_PER_WRITE) await removeBatch();
    }
    if (members.length > 0) await removeBatch();
    return removed;
  }

  /** All matches, sorted by domain. */
  async *scan(filter: SuppressionFilter): AsyncGenerator<Suppression[]> {
    for await (const page of this.#pages(filter, '')) {
      yield page.flatMap((member) => this.#matching(member, filter) ?? []);
    }
  }

  /**
   * Examines at most `scanMax` entries, so a page may be short although it is not the last. A page
   * includes all entries of its last address, even beyond `limit`.
   */
  async search(
    filter: SuppressionFilter,
    { limit = 100, cursor = '', scanMax = Number.POSITIVE_INFINITY } = {},
  ): Promise<ListPage<Suppression>> {
    const total = await this.count();
    const items: Suppression[] = [];
    let scanned = 0;
    let last = '';
    let next: string | null = null;
    for await (const page of this.#pages(filter, cursor)) {
      for (const member of page) {
        const entry = this.#matching(member, filter);
        const name = member.slice(0, member.indexOf('\t'));
        const isFull = scanned >= scanMax || items.length >= limit;
        if (isFull && name !== last) next ??= last;
        if (next !== null && (entry !== null || scanned >= scanMax)) return { total, items, next };
        if (entry !== null) items.push(entry);
        scanned += 1;
        last = name;
      }
    }
    return { total, items, next: null };
  }

  async *#pages({ find }: SuppressionFilter, cursor: string): AsyncGenerator<string[]> {
    const [start, end] = rangeOf(find);
    // The cursor of another search must not widen the range.
    const isResumed = cursor !== '' && `[${cursor}\n` > start;
    for (let from = isResumed ? `[${cursor}\n` : start; ;) {
      const page = await this.#range(from, end, ENTRIES_PER_READ);
      yield page;
      if (page.length < ENTRIES_PER_READ) return;
      from = `(${page.at(-1)}`;
    }
  }

  /** Null if the entry does not match or has expired. */
  #matching(member: string, filter: SuppressionFilter): Suppression | null {
    const { login, appliesTo, source, since, until } = filter;
    const entry = decodeSuppression(member);
    if (entry.expiresAt !== null && entry.expiresAt <= this.#now()) return null;
    if (login !== undefined && !isInScope(entry, login)) return null;
    if (appliesTo !== undefined && !isInScope(entry, appliesTo) && !isInScope(entry, EVERYBODY))
      return null;
    if (source !== undefined && entry.source !== source) return null;
    if (since !== undefined && entry.addedAt < since) return null;
    return until !== undefined && entry.addedAt > until ? null : entry;
  }

  #range(from: string, to: string, limit: number): Promise<string[]> {
    const reply = this.#store.command('zrangebylex', this.#entries, from, to, 'LIMIT', 0, limit);
    return reply as Promise<string[]>;
  }

  #write(change: typeof addSuppressions, args: readonly (string | number)[]): Promise<unknown> {
    return this.#store.script(change, [this.#entries, this.#expiries], args);
  }
}

function encodeOutcome({ address, suppression, overruled = [], ...rest }: MailboxOutcome): object {
  const outcome = { ...rest, name: nameOf(address) };
  if (suppression === undefined) {
    return { ...outcome, overruled: Object.fromEntries(overruled.map((source) => [source, true])) };
  }
  // Replies are alike if they differ only in addresses, IDs and numbers.
  const words = suppression.reason.split(' ').filter((word) => !/[\d@]/.test(word));
  const gist = hash('sha1', words.join(), 'base64url').slice(0, 8);
  return { ...outcome, gist, member: encodeSuppression(suppression), addedAt: suppression.addedAt };
}

function withoutRepeats(sorted: readonly string[]): string[] {
  const seen = new Set<string>();
  return sorted.filter((member) => {
    const identity = identityOf(member);
    return !seen.has(identity) && seen.add(identity);
  });
}

function rangeOf(find: string | undefined): [from: string, to: string] {
  if (find === undefined) return ['-', '+'];
  const text = find
    .trim()
    .replace(/^<(.*)>$/, '$1')
    .replace(/^@|\.$/g, '');
  if (text.includes('@')) return addressRange(text);
  const domain = parseDomainEntry(text) ?? text;
  return [`[${domain} `, `(${domain}!`];
}
