// Overrides change a limit's values for individual users, domains or networks. The most specific
// override wins. Each client, user or domain still has its own counter.

import { isIP } from 'node:net';
import { networkName } from '../../base/ip-address.js';
import { InvalidValue, quoted } from '../../config/problem.js';
import { domainOf, findDomain, parseDomainEntry } from '../address/domains.js';
import { parseNetwork } from '../address/networks.js';
import type { Override } from '../list-types.js';
import { type Limit, limitKind, type Subject } from './limit.js';

/** Normalizes the user, domain or network that an override applies to. */
export function parseTarget(by: Subject, text: string): string | InvalidValue {
  if (by === 'cluster') return text === 'all' ? text : new InvalidValue('expected "all"');
  if (by === 'client') {
    const network = parseNetwork(text);
    if (network instanceof InvalidValue) return network;
    return networkName(String(network.address), network.prefixLength);
  }
  if (by === 'user' && !text.startsWith('@')) {
    return /^\P{Cc}+$/u.test(text) ? text.toLowerCase() : new InvalidValue('expected a user name');
  }
  const domain = parseDomainEntry(text.replace(/^@/, ''));
  if (domain === null || (by === 'user' && domain.startsWith('.'))) {
    return new InvalidValue(`${quoted(text)} is not a domain`);
  }
  return by === 'user' ? `@${domain}` : domain;
}

/** Returns the limit with the override's values, validated; null if it is unlimited. */
export function applyOverride(
  row: Limit,
  { max, per, burst }: Override,
): Limit | null | InvalidValue {
  if (max === 'unlimited') {
    return (per ?? burst) === undefined
      ? null
      : new InvalidValue('unlimited takes no per and no burst');
  }
  const isRate = row.of !== 'open-connections';
  const fields = {
    name: row.name,
    of: row.of,
    by: row.by,
    algorithm: isRate ? row.algorithm : undefined,
    max,
    per: per ?? (isRate ? `${Math.ceil(row.perMs)}ms` : undefined),
    burst,
  };
  const words = Object.entries(fields).flatMap(([key, value]) =>
    value === undefined ? [] : [`${key}=${value}`],
  );
  const parsed = limitKind.parse(words.join(' '));
  if (parsed instanceof InvalidValue) return parsed;
  return { ...row, max: parsed.max, perMs: parsed.perMs, burst: parsed.burst };
}

/** The overrides of one limit. The cost of a lookup does not grow with their number. */
export class OverrideTable {
  /** Targets whose override is invalid for this limit, for example after a reconfiguration. */
  readonly skipped: string[] = [];
  readonly #baseLimit: Limit;
  readonly #byTarget = new Map<string, Limit | null>();
  /** The prefix lengths of the networks, longest first. */
  readonly #prefixLengths: readonly number[];

  constructor(row: Limit, overrides: readonly Override[]) {
    this.#baseLimit = row;
    const lengths = new Set<number>();
    for (const override of overrides) {
      const { target } = override;
      const limit = applyOverride(row, override);
      if (limit instanceof InvalidValue || parseTarget(row.by, target) !== target) {
        this.skipped.push(target);
        continue;
      }
      this.#byTarget.set(target, limit);
      if (row.by === 'client') lengths.add(Number(target.split('/')[1]));
    }
    this.#prefixLengths = [...lengths].sort((a, b) => b - a);
  }

  /** The limit for a client address, user or domain; null: unlimited. */
  limitFor(who: string): Limit | null {
    const found = this.#findOverride(who);
    return found === undefined ? this.#baseLimit : found;
  }

  #findOverride(who: string): Limit | null | undefined {
    const { by } = this.#baseLimit;
    if (by !== 'client' && by !== 'user') return findDomain(this.#byTarget, who);
    if (by === 'client' && isIP(who) === 0) return undefined;
    const targets =
      by === 'user'
        ? [who, `@${domainOf(who)}`]
        : this.#prefixLengths.map((length) => networkName(who, length));
    return targets.map((target) => this.#byTarget.get(target)).find((one) => one !== undefined);
  }
}
