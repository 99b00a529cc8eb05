// The logins, domains and DNS checks as they are stored in clear, for readers without the secret.
// Any writer can change these keys, so they are validated, and used only for display.

import { z } from 'zod';
import { type JobStore, nullIfDenied } from '../../client/jobs/store.js';
import { loginScopeOf } from '../address/login-scope.js';
import { LoginOutboxes } from '../history/login-outboxes.js';
import { type ListKeys, listKeys } from '../list-keys.js';
import type { CheckedDomain, DnsCheck, DnsReport, ListPage, LoginSummary } from '../list-types.js';

export interface SummaryQuery {
  /** A part of the name. */
  readonly find?: string | undefined;
  /** The whole name, case-folded. */
  readonly name?: string | undefined;
  readonly cursor?: string | undefined;
  readonly limit?: number;
}

const NAMES_PER_READ = 250;
const time = z.number().min(0).max(8e15);

const loginSchema = z.object({
  name: z.string(),
  state: z.enum(['enabled', 'disabled']),
  senders: z.array(z.string()),
  passwordSetAt: time.nullable(),
  overlapUntil: time.nullable(),
  webhook: z.string().optional(),
  webhookVersion: z.string().optional(),
});

const keySchema = z.object({
  selector: z.string(),
  type: z.enum(['rsa', 'ed25519']),
  publicKey: z.string(),
  state: z.enum(['pending', 'active', 'retired']),
  since: time,
});
const domainSchema = z.object({ name: z.string(), keys: z.array(keySchema) });

const checkSchema = z.object({
  record: z.enum(['DKIM', 'DMARC', 'SPF', 'PTR', 'MX']),
  subject: z.string(),
  status: z.enum(['ok', 'missing', 'wrong', 'dns-error', 'unchecked']),
  detail: z.string(),
  publish: z.string(),
});
const reportSchema = z.object({ at: time, checks: z.array(checkSchema) });

export function isDnsFault({ status }: DnsCheck): boolean {
  return status === 'missing' || status === 'wrong';
}

export class ListSummaries {
  readonly #store: JobStore;
  readonly #keys: ListKeys;
  readonly #outboxes: LoginOutboxes;

  constructor(store: JobStore, namespace: string) {
    this.#store = store;
    this.#keys = listKeys(namespace);
    this.#outboxes = new LoginOutboxes(store, namespace);
  }

  async logins(query: SummaryQuery): Promise<ListPage<LoginSummary>> {
    const page = await this.#names(this.#keys.login, query);
    const logins = await this.#read(this.#keys.login, page.items, loginSchema);
    return { ...page, items: logins.flatMap((login) => login ?? []) };
  }

  /** Adds nothing for a user who may not read the history. */
  async withWebhookHealth(logins: readonly LoginSummary[]): Promise<LoginSummary[]> {
    const scopes = logins.map(({ name }) => loginScopeOf(name));
    const health = await this.#outboxes.health(scopes).catch(nullIfDenied);
    return logins.map((login, at) => ({ ...login, webhookHealth: health?.get(scopes[at]!) }));
  }

  /** Null for a name that is not stored. */
  loginsNamed(names: readonly string[]): Promise<(LoginSummary | null)[]> {
    return this.#read(this.#keys.login, names, loginSchema);
  }

  async domains(query: SummaryQuery): Promise<ListPage<CheckedDomain>> {
    const page = await this.#names(this.#keys.domain, query);
    const domains = await this.#read(this.#keys.domain, page.items, domainSchema);
    const reports = await this.reports(page.items);
    const items = domains.flatMap((domain, at) =>
      domain === null ? [] : { ...domain, dns: reports[at] ?? null },
    );
    return { ...page, items };
  }

  reports(domains: readonly string[]): Promise<(DnsReport | null)[]> {
    return this.#read(this.#keys.dnsChecks, domains, reportSchema);
  }

  /** A failed lookup is not a repair, so it keeps the fault found earlier. Returns what is saved. */
  async saveReport(domain: string, { at, checks }: DnsReport): Promise<DnsReport> {
    const [earlier] = await this.reports([domain]);
    const faults = earlier?.checks.filter(isDnsFault) ?? [];
    const keepFault = (check: DnsCheck): DnsCheck => {
      if (check.status !== 'dns-error') return check;
      const { record, subject } = check;
      return faults.find((fault) => fault.record === record && fault.subject === subject) ?? check;
    };
    const report = { at, checks: checks.map(keepFault) };
    await this.#store.command('hset', this.#keys.dnsChecks, domain, JSON.stringify(report));
    return report;
  }

  async #names(key: string, query: SummaryQuery): Promise<ListPage<string>> {
    const { find = '', cursor = '', limit = Number.POSITIVE_INFINITY } = query;
    const part = find.trim().toLowerCase();
    const { names, total } = await this.#candidates(key, query.name);
    const matches = names.filter((name) => name > cursor && name.includes(part)).sort();
    const items = matches.slice(0, limit);
    return { total, items, next: matches.length > limit ? items.at(-1)! : null };
  }

  async #candidates(key: string, name?: string): Promise<{ names: string[]; total: number }> {
    if (name === undefined) {
      const names = (await this.#store.command('hkeys', key)) as string[];
      return { names, total: names.length };
    }
    const [summary, total] = await Promise.all([
      this.#store.command('hget', key, name),
      this.#store.command('hlen', key),
    ]);
    return { names: summary === null ? [] : [name], total: Number(total) };
  }

  async #read<T>(key: string, names: readonly string[], schema: z.ZodType<T>) {
    const values: (T | null)[] = [];
    for (let from = 0; from < names.length; from += NAMES_PER_READ) {
      const batch = names.slice(from, from + NAMES_PER_READ);
      const texts = (await this.#store.command('hmget', key, ...batch)) as (string | null)[];
      values.push(...texts.map((text) => parseOrNull(text, schema)));
    }
    return values;
  }
}

function parseOrNull<T>(text: string | null, schema: z.ZodType<T>): T | null {
  try {
    return text === null ? null : schema.parse(JSON.parse(text));
  } catch {
    return null;
  }
}
