// The changes of rate limit overrides, which all mail nodes and policy servers share.

import { isIP } from 'node:net';
import { RefusedChangeError } from '../../base/refused-change.js';
import type { ClusterNode } from '../../client/coordination/view.js';
import type { JobStore } from '../../client/jobs/store.js';
import { InvalidValue } from '../../config/problem.js';
import { type LoginScope, loginScopeOf } from '../address/login-scope.js';
import type { Limit } from '../limits/limit.js';
import { OverrideStore } from '../limits/override-store.js';
import { applyOverride, parseTarget } from '../limits/override-table.js';
import { runningLimits } from '../limits/stored-counters.js';
import { ruleText } from '../limits/usage.js';
import type { ConfiguredLimit, Override } from '../list-types.js';
import { mayMatchLogin } from './known-logins.js';

/** The limits that can be overridden, by name. A limit on which the nodes differ appears twice. */
export async function configuredLimits(
  store: JobStore,
  namespace: string,
): Promise<ConfiguredLimit[]> {
  const limits = (await runningLimits(store, namespace)).map(({ row }) => ({
    name: row.name,
    of: row.of,
    by: row.by,
    rule: ruleText({ rule: row, isConcurrency: row.of === 'open-connections' }),
  }));
  const distinct = new Map(limits.map((limit) => [JSON.stringify(limit), limit]));
  return [...distinct.values()].sort((a, b) => a.name.localeCompare(b.name, 'en'));
}

/** Refuses an override that could never apply. Resolves with the override as it is stored. */
export async function setOverride(
  store: JobStore,
  namespace: string,
  wanted: Override,
  { onlyNew = false } = {},
): Promise<Override> {
  const { row, nodes } = await findLimit(store, namespace, wanted.limit);
  const refusal = (problem: string): RefusedChangeError =>
    new RefusedChangeError('invalid', `${row.name} counts by ${row.by}: ${problem}`);
  const target = parseTarget(row.by, wanted.target);
  if (target instanceof InvalidValue) throw refusal(target.what);
  const problem =
    row.by === 'user'
      ? await whyNoUserMatches(store, namespace, nodes, target)
      : whyNoDomainMatches(row, target);
  if (problem !== null) throw refusal(problem);
  // The values become words of a limit's definition, where a space would start another field.
  const spaced = [wanted.max, wanted.per, wanted.burst].find((value) => /\s/.test(value ?? ''));
  if (spaced !== undefined) {
    const expected = 'a value such as 5000, 10MB or 1h';
    throw new RefusedChangeError('invalid', `"${spaced}" contains a space; expected ${expected}`);
  }
  const override = { ...wanted, target };
  const limit = applyOverride(row, override);
  if (limit instanceof InvalidValue) throw new RefusedChangeError('invalid', limit.what);
  const stored = new OverrideStore(store, namespace);
  if (!onlyNew) await stored.set(override);
  else if (!(await stored.add(override))) {
    const why = `${row.name} already has an override for ${target}`;
    throw new RefusedChangeError('conflict', `${why}; edit that one instead`);
  }
  return override;
}

/** Resolves with the removed override. */
export async function removeOverride(
  store: JobStore,
  namespace: string,
  name: string,
  who: string,
): Promise<Override> {
  const stored = new OverrideStore(store, namespace);
  // The limit may no longer be configured, so its kind of target is unknown.
  const names = (['user', 'client', 'sender-domain'] as const)
    .map((by) => parseTarget(by, who))
    .flatMap((target) => (target instanceof InvalidValue ? [] : { limit: name, target }));
  const found = (await stored.read(names)).find((override) => override !== null);
  if (found === undefined)
    throw new RefusedChangeError('missing', `${name} has no override for ${who}`);
  await stored.delete(found);
  return found;
}

/** Omits the overrides for `@domain`, which the login shares with others. */
export async function overridesOfLogin(
  store: JobStore,
  namespace: string,
  login: LoginScope,
): Promise<Override[]> {
  const limits = await runningLimits(store, namespace);
  const countsByUser = (name: string): boolean => {
    const named = limits.filter(({ row }) => row.name === name);
    return named.length > 0 ? named.some(({ row }) => row.by === 'user') : !mayBeOtherTarget(login);
  };
  const all = await new OverrideStore(store, namespace).list();
  return all.filter(({ target, limit }) => loginScopeOf(target) === login && countsByUser(limit));
}

/** True if the name could also be the target of a limit by domain, client or cluster. */
function mayBeOtherTarget(login: LoginScope): boolean {
  return login === 'all' || (login.includes('.') && !login.includes('@'));
}

/** Null if the target names a login, or if one of the nodes has logins that it does not publish. */
async function whyNoUserMatches(
  store: JobStore,
  namespace: string,
  nodes: readonly ClusterNode[],
  target: string,
): Promise<string | null> {
  const expected = 'expected a login, or @example.org for the logins of a domain';
  if (/^\*(?:@|$)/.test(target)) return `there are no wildcards; ${expected}`;
  if (await mayMatchLogin(store, namespace, nodes, target)) return null;
  return `no login matches ${target}; ${expected}`;
}

function whyNoDomainMatches({ by }: Limit, target: string): string | null {
  const isDomainLimit = by === 'sender-domain' || by === 'recipient-domain';
  if (!isDomainLimit || (target !== 'all' && isIP(target) === 0)) return null;
  return `"${target}" is not a domain`;
}

/** Finds a limit in the heartbeats, with the running nodes and policy servers that have it. */
async function findLimit(
  store: JobStore,
  namespace: string,
  name: string,
): Promise<{ row: Limit; nodes: ClusterNode[] }> {
  const running = await runningLimits(store, namespace);
  const rows = running.map(({ row }) => row);
  const row = rows.find((one) => one.name === name);
  if (row === undefined) {
    const names = [...new Set(rows.map((one) => one.name))].join(', ');
    const hint = names === '' ? 'start a node with it' : `expected ${names}`;
    throw new RefusedChangeError('missing', `no running node has a limit named ${name}; ${hint}`);
  }
  return { row, nodes: running.filter((one) => one.row.name === name).map(({ node }) => node) };
}
