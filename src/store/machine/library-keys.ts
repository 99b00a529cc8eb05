// Recognizes the keys that only Helios's libraries may change: those of its queues, its
// coordination and its secrets. The dashboard does not edit them, and `restore --match` skips them.
// A rule `kept` or `queue` does not tell, because operators declare other libraries' keys too.

import { isDeclaredByDefault, needsOperator } from '../../base/protocol/key-declarations.js';
import type { KeyPredicate } from '../../base/protocol/queue-rules.js';
import type { KeyRuleTable } from './key-rules.js';
import type { ProtectedKeys } from './replay/protected-keys.js';

export function libraryKeys(rules: KeyRuleTable, layout: ProtectedKeys): KeyPredicate {
  const isListOfQueues = (key: string): boolean =>
    rules.ruleOf(key)?.kind === 'queue-key' && !needsOperator(['queue-key', key]);
  return (key) =>
    isDeclaredByDefault(['kept-key', key]) ||
    rules.declares('reserved', key) ||
    isListOfQueues(key) ||
    layout.has(key);
}
