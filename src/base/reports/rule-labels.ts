// How helios-cli and the dashboard describe a key rule.

import { bytesText } from '../text/quantities.js';
import type { KeyRulesReport, RuleUsage } from './inspection.js';

export function policyText({ eviction }: KeyRulesReport): string {
  if (eviction === undefined) return '';
  const { maxmemory, policy } = eviction;
  if (maxmemory === 0) return `No key is evicted, because maxmemory is 0. The policy is ${policy}.`;
  if (policy === 'noeviction') return 'No key is evicted, because the policy is noeviction.';
  const which = policy.startsWith('volatile-') ? 'only keys that have a TTL' : 'keys';
  return `Above ${bytesText(maxmemory)}, the policy ${policy} evicts ${which}.`;
}

/** Keys count as a cache only if the policy can evict them. */
export function ruleKind({ kind, source, keys, evictable }: RuleUsage): string {
  if (kind !== 'cache' || evictable === keys) return kind;
  if (evictable > 0) return 'partly cache';
  return source === 'none' ? 'kept' : 'inactive';
}

export function ruleName({ name, source }: RuleUsage): string {
  if (source === 'undeclared') return '(undeclared library keys)';
  return source === 'none' ? '(all other keys)' : name;
}

/** Why a rule has no effect; empty if it has one. */
export function ruleProblem({ kind, source, keys, evictable, overruled }: RuleUsage): string {
  if (kind === 'cache' && source === 'setting' && keys > 0 && evictable === 0) {
    return 'not evicted: check maxmemory and maxmemory-policy';
  }
  if (keys > 0 || source === 'none') return '';
  return overruled ? 'hidden by other rules' : 'matches no key';
}
