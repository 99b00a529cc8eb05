// How helios-cli and the dashboard describe a key rule.

import type { RuleUsage } from './inspection.js';

export function ruleName({ name, source }: RuleUsage): string {
  if (source === 'undeclared') return '(undeclared library keys)';
  return source === 'none' ? '(all other keys)' : name;
}

/** Why a rule has no effect; empty if it has one. */
export function ruleProblem({ kind, source, keys, evictable, overruled }: RuleUsage): string {
  if (kind === 'cache' && keys > 0 && evictable === 0) {
    return 'not evicted: check maxmemory and maxmemory-policy';
  }
  if (keys > 0 || source === 'none') return '';
  return overruled ? 'hidden by other rules' : 'matches no key';
}
