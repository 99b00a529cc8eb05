// Resolves the concurrency and rate limits of a delivery. Limits apply per smarthost, or per
// provider across all domains whose MX records point to it.

import { hash } from 'node:crypto';
import { isIP } from 'node:net';
import { integer, type Kind, kind } from '../../../config/kinds.js';
import { InvalidValue } from '../../../config/problem.js';
import { findDomain, parseDomainEntry } from '../../address/domains.js';
import { GROUP_PREFIX } from '../../queue/destination-status.js';
import { RECIPIENTS_MAX } from '../../queue/queue.js';
import { parseFields } from './item-fields.js';
import type { NextHop } from './next-hop-name.js';

interface RouteTarget {
  readonly name: string;
  readonly host: NextHop | null;
  readonly domain: string;
  readonly login: { readonly user: string } | null;
}

export interface DestinationLimits {
  readonly name: string;
  /** Open connections of all nodes together. */
  readonly concurrency: number;
  /** Messages per minute; 0: no limit. */
  readonly rate: number;
  /** 0: no limit. */
  readonly messagesPerConnection: number;
  /** If the limits above are per login: the configured limits of all logins together. */
  readonly shared?: Pick<DestinationLimits, 'name' | 'concurrency' | 'rate'>;
}

export interface DestinationRule {
  readonly by: 'domain' | 'mx';
  /** A name. A leading dot matches its subdomains. */
  readonly pattern: string;
  readonly concurrency: number | undefined;
  readonly rate: number | undefined;
  readonly messagesPerConnection: number | undefined;
  readonly recipientsPerMessage: number | undefined;
}

export interface LimitSettings {
  readonly destinationConcurrency: number;
  readonly destinationRate: number;
  readonly destinations: readonly DestinationRule[];
}

function provider(name: string, concurrency: number, messages: number, rate = 0) {
  return { name, concurrency, rate, messagesPerConnection: messages };
}

const GOOGLE = provider('google.com', 10, 50);
const MICROSOFT_365 = provider('mail.protection.outlook.com', 10, 50);
/** Microsoft 365 applies its submission limits per login. */
const MICROSOFT_MAILBOX = provider('smtp.office365.com', 3, 30, 30);

/** Built-in limits by MX host or smarthost, as listed in docs/mail/delivery.md. */
const PROVIDER_LIMITS: ReadonlyMap<string, DestinationLimits> = new Map([
  ['.google.com', GOOGLE],
  ['.googlemail.com', GOOGLE],
  ['.mail.protection.outlook.com', MICROSOFT_365],
  ['.mx.microsoft', MICROSOFT_365],
  ['.olc.protection.outlook.com', provider('olc.protection.outlook.com', 5, 50)],
  ['.yahoodns.net', provider('yahoodns.net', 5, 20)],
  ['.icloud.com', provider('icloud.com', 5, 5)],
  ['.orange.fr', provider('orange.fr', 2, 100)],
  ['smtp.office365.com', MICROSOFT_MAILBOX],
]);

/** The built-in provider or the configured host, whatever rule applies. `host` is the first one. */
export function providerOf(to: RouteTarget, host: string): string | undefined {
  if (to.host !== null) return sanitizeName(to.name);
  return findDomain(PROVIDER_LIMITS, host.toLowerCase())?.name;
}

/** Postfix's default. Amazon SES refuses a message with more recipients. */
const RECIPIENTS_PER_MESSAGE = 50;
/** A job group has at most 200 characters. */
const NAME_LENGTH_MAX = 180;

export class LimitTable {
  readonly #settings: LimitSettings;
  readonly #domainRules = new Map<string, DestinationRule>();
  readonly #hostRules = new Map<string, DestinationRule>();
  readonly #hostUserOf: (host: NextHop) => string | undefined;
  /** Every destination takes this many recipients in one transaction. */
  readonly fewestRecipients: number;

  /** `hostUserOf` returns the login for senders that have none of their own. */
  constructor(settings: LimitSettings, hostUserOf: (host: NextHop) => string | undefined) {
    this.#hostUserOf = hostUserOf;
    this.#settings = settings;
    const configured = settings.destinations.flatMap((rule) => rule.recipientsPerMessage ?? []);
    this.fewestRecipients = Math.min(RECIPIENTS_PER_MESSAGE, ...configured);
    for (const rule of settings.destinations) {
      (rule.by === 'domain' ? this.#domainRules : this.#hostRules).set(rule.pattern, rule);
    }
  }

  /** The job group of a new message. Delivery moves it to its provider after the MX lookup. */
  groupOf(to: RouteTarget): string {
    if (to.host === null) return to.name;
    const { name } = this.limitsOf(to, to.host.host);
    const hasRule = findDomain(this.#domainRules, to.domain) ?? this.#ruleOfHost(to.host.host);
    // A rule may cover several hosts, which must not share a job.
    return hasRule === undefined ? GROUP_PREFIX + name : sanitizeName(`${to.name}/${name}`);
  }

  /** `host` is the smarthost or the preferred MX host. */
  limitsOf(to: RouteTarget, host: string): DestinationLimits {
    const { destinationConcurrency: concurrency, destinationRate: rate } = this.#settings;
    const known = findDomain(PROVIDER_LIMITS, host.toLowerCase());
    const rates = [rate, known?.rate ?? 0].filter((each) => each > 0);
    const defaults: DestinationLimits = {
      name: sanitizeName(to.host === null ? (known?.name ?? host) : to.name),
      concurrency: Math.min(concurrency, known?.concurrency ?? concurrency),
      rate: rates.length === 0 ? 0 : Math.min(...rates),
      messagesPerConnection: known?.messagesPerConnection ?? 0,
    };
    const ofHost = withRule(defaults, this.#ruleOfHost(host));
    const limits = withRule(ofHost, findDomain(this.#domainRules, to.domain));
    if (limits !== defaults || known !== MICROSOFT_MAILBOX || to.host === null) return limits;
    const user = to.login?.user.toLowerCase();
    // The default login gets no suffix. This name is that of a stored counter.
    const isHostUser = user === this.#hostUserOf(to.host)?.toLowerCase();
    const name = isHostUser ? limits.name : sanitizeName(`${limits.name}/login:${user}`);
    return { ...limits, name, shared: { name: `${limits.name}/all`, concurrency, rate } };
  }

  /** The most recipients in one transaction. `host` is as for limitsOf(). */
  recipientsPerMessage(to: RouteTarget, host: string): number {
    return (
      findDomain(this.#domainRules, to.domain)?.recipientsPerMessage ??
      this.#ruleOfHost(host)?.recipientsPerMessage ??
      RECIPIENTS_PER_MESSAGE
    );
  }

  #ruleOfHost(host: string): DestinationRule | undefined {
    return findDomain(this.#hostRules, host.toLowerCase());
  }
}

function withRule(limits: DestinationLimits, rule: DestinationRule | undefined): DestinationLimits {
  if (rule === undefined) return limits;
  return {
    name: sanitizeName(`${rule.by}:${rule.pattern}`),
    concurrency: rule.concurrency ?? limits.concurrency,
    rate: rule.rate ?? limits.rate,
    messagesPerConnection: rule.messagesPerConnection ?? limits.messagesPerConnection,
  };
}

/** A name of bounded length, in printable ASCII without spaces. */
export function sanitizeName(name: string): string {
  const word = name.toLowerCase().replace(/[^!-~]/g, '?');
  if (word.length <= NAME_LENGTH_MAX) return word;
  const digest = hash('sha256', word, 'hex').slice(0, 12);
  return `${word.slice(0, NAME_LENGTH_MAX - digest.length - 1)}~${digest}`;
}

const pattern = kind('name', 'a name such as example.org or .example.org', (text) => {
  if (isIP(text) !== 0) return text;
  return parseDomainEntry(text.replace(/^\*(?=\.)|\.$/g, '')) ?? new InvalidValue('is not a name');
});

const RULE_FIELDS = {
  domain: pattern,
  mx: pattern,
  concurrency: integer(1, 100_000),
  rate: integer(0, 1_000_000),
  messages_per_connection: integer(0, 1_000_000),
  recipients_per_message: integer(1, RECIPIENTS_MAX),
};

export const destinationKind: Kind<DestinationRule> = kind<DestinationRule>(
  'destination',
  'domain or mx, with any of concurrency, rate, messages_per_connection and recipients_per_message',
  (text) => {
    const fields = parseFields(text, RULE_FIELDS);
    if (fields instanceof InvalidValue) return fields;
    const { domain, mx, concurrency, rate } = fields;
    const name = domain ?? mx;
    if (name === undefined) return new InvalidValue('has neither domain nor mx');
    if (domain !== undefined && mx !== undefined) return new InvalidValue('has both domain and mx');
    return {
      by: mx === undefined ? 'domain' : 'mx',
      pattern: name,
      concurrency,
      rate,
      messagesPerConnection: fields.messages_per_connection,
      recipientsPerMessage: fields.recipients_per_message,
    };
  },
  { optionalKeys: Object.keys(RULE_FIELDS) },
);
