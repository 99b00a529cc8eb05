// `key-rules`: shows and changes which keys may be evicted.

import type { KeyRulesReport } from '../../base/reports/inspection.js';
import { policyText, ruleKind, ruleName, ruleProblem } from '../../base/reports/rule-labels.js';
import { bytesText, countText } from '../../base/text/quantities.js';
import { type Subcommand, usageError } from '../frame/subcommand.js';
import { table } from '../frame/table.js';
import { showReport } from '../monitoring/usage.js';

export const KEY_RULE_SUBCOMMANDS: readonly Subcommand[] = [
  {
    name: 'key-rules list',
    help: 'show which keys may be evicted, and what each rule matches',
    run: ({ session }) => showReport(session, ['KEYRULES', 'LIST'], ruleLines),
  },
  {
    name: 'key-rules set',
    help: 'replace the cache prefixes or the kept prefixes',
    options: [
      { flags: '--cache <prefixes>', help: 'evict only keys with these prefixes; "" for all keys' },
      { flags: '--kept <prefixes>', help: 'never evict keys with these prefixes' },
    ],
    async run({ session, given }) {
      const pairs = ['cache', 'kept'].flatMap((kind) =>
        given[kind] === undefined ? [] : [`${kind}-prefixes`, String(given[kind])],
      );
      if (pairs.length === 0) return usageError(session, 'expected --cache or --kept');
      await session.ask(['CONFIG', 'SET', ...pairs]);
      return showReport(session, ['KEYRULES', 'LIST'], ruleLines);
    },
  },
  {
    name: 'key-rules forget',
    args: '<name>',
    help: 'remove the rule that a library has declared for a key or prefix',
    async run({ session, args: [name = ''] }) {
      await session.ask(['KEYRULES', 'FORGET', name]);
      return { lines: [`Removed the rule for ${name}.`], data: { name } };
    },
  },
];

function ruleLines(report: KeyRulesReport): string[] {
  const heads = ['PREFIX OR KEY', 'RULE', 'SOURCE', ' KEYS', ' EVICTABLE', ' MEMORY', 'NOTE'];
  const rows = report.rules.map((rule) => [
    ruleName(rule),
    ruleKind(rule),
    rule.source,
    countText(rule.keys),
    countText(rule.evictable),
    bytesText(rule.bytes),
    ruleProblem(rule),
  ]);
  return [...table(heads, rows), '', policyText(report)];
}
