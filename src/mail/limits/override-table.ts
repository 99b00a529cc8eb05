// Overrides change a limit's values for individual users, domains or networks. The most specific
// override wins. Each client, user or domain still has its own counter.

import { isIP } from 'node:net';
import { networkName } from '../../base/addresses/ip-address.js';
import { InvalidValue, quoted } from '../../config/problem.js';
import { domainOf, parseDomainEntry } from '../address/domains.js';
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

/**
 * The targets whose override would apply to a client address, user or domain, the most specific
 * first. `prefixLengths` are those of the networks to consider, longest first.
 */
export function targetsOf(by: Subject, who: string, prefixLengths: readonly number[]): string[] {
  if (by === 'user') return [who, `@${domainOf(who)}`];
  if (by === 'client')
    return isIP(who) === 0 ? [] : prefixLengths.map((length) => networkName(who, length));
  return [who, ...Array.from(who.matchAll(/\./g), ({ index }) => who.slice(index))];
}

/** The overrides of one limit. The cost of a lookup or a change does not grow with their number. */
export class OverrideTable {
  readonly baseLimit: Limit;
  readonly #byTarget = new Map<string, Limit | null>();
  /** The prefix lengths of current and deleted network overrides, longest first. */
  readonly #prefixLengths: number[] = [];

  constructor(row: Limit) {
    this.baseLimit = row;
  }

  /** False if the override is invalid for this limit, for example after a reconfiguration. */
  set(override: Override): boolean {
    const { target } = override;
    const { by } = this.baseLimit;
    const limit = applyOverride(this.baseLimit, override);
    if (limit instanceof InvalidValue || parseTarget(by, target) !== target) {
      this.delete(target);
      return false;
    }
    this.#byTarget.set(target, limit);
    const length = Number(target.split('/')[1]);
    if (by === 'client' && !this.#prefixLengths.includes(length)) {
      this.#prefixLengths.push(length);
      this.#prefixLengths.sort((a, b) => b - a);
    }
    return true;
  }

  delete(target: string): void {
    this.#byTarget.delete(target);
  }

  /** The limit for a client address, user or domain; null: unlimited. */
  limitFor(who: string): Limit | null {
    for (const target of targetsOf(this.baseLimit.by, who, this.#prefixLengths)) {
      const found = this.#byTarget.get(target);
      if (found !== undefined) return found;
    }
    return this.baseLimit;
  }
}
