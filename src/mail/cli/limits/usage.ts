// Subcommands that show and reset what a client, user or key has used of a rate limit.

import type { LimitUsage } from '../../../base/reports/limit-usage.js';
import { countText, pluralize } from '../../../base/text/quantities.js';
import { CliError } from '../../../cli/frame/errors.js';
import type { Answer, Subcommand, SubcommandOption } from '../../../cli/frame/subcommand.js';
import { table } from '../../../cli/frame/table.js';
import { oneOf } from '../../../cli/frame/values.js';
import {
  LimitUsages,
  resetActionText,
  type UsageQuery,
  UsageQueryError,
} from '../../limits/usage.js';
import { mailKeyPrefix, NAMESPACE } from '../namespace.js';

const OPTIONS: readonly SubcommandOption[] = [
  { flags: '--by <name>', help: 'only the limits that count by this, such as user' },
  { flags: '--rule <text>', help: 'only this rule, exactly as limits show prints it' },
  {
    flags: '--source <source>',
    help: 'only mail limits (mail) or a RateLimiter (app)',
    read: oneOf(['mail', 'app']),
  },
  { flags: '--prefix <text>', help: 'prefix of the RateLimiter' },
  NAMESPACE,
];

export const LIMIT_SUBCOMMANDS: readonly Subcommand[] = [
  {
    name: 'limits show',
    args: '<name> <key>',
    help: 'show how much of a limit a client, user or key has used, and any lockout',
    options: OPTIONS,
    run: withUsages(async (usages, query) => {
      const limits = await usages.show(query);
      return { lines: usageTable(limits), data: { limits } };
    }),
  },
  {
    name: 'limits reset',
    args: '<name> <key>',
    help: 'clear the counters and lockouts of a client, user or key',
    options: OPTIONS,
    audit: (args, given) => resetActionText(queryOf(args, given)),
    run: withUsages(async (usages, query) => {
      const data = await usages.reset(query);
      const lines =
        data.changed === 0
          ? [`Nothing to reset: ${query.key} has used none of ${query.name}.`]
          : [`Reset ${pluralize(data.changed, 'counter')}. Before:`, ...usageTable(data.limits)];
      return { lines, data };
    }),
  },
];

function queryOf([name = '', key = '']: readonly string[], given: Partial<UsageQuery>): UsageQuery {
  return { ...given, name, key, namespace: mailKeyPrefix(given) };
}

function withUsages(
  run: (usages: LimitUsages, query: UsageQuery) => Promise<Answer>,
): Subcommand['run'] {
  return async ({ session, args, given }) => {
    const connection = await session.storeConnection();
    const usages = new LimitUsages(await session.store(), () => connection.isCluster);
    return run(usages, queryOf(args, given)).catch((error: unknown) => {
      throw error instanceof UsageQueryError ? new CliError(error.message) : error;
    });
  };
}

function usageTable(limits: readonly LimitUsage[]): string[] {
  const rows = limits.map(({ source, by, key, used, max, rule, locked_until }) => [
    source,
    by,
    key,
    countText(used),
    max === null ? '-' : countText(max),
    rule,
    locked_until === null ? '-' : new Date(locked_until).toISOString(),
  ]);
  return table(['SOURCE', 'BY', 'KEY', ' USED', ' OF', 'RULE', 'LOCKED OUT UNTIL'], rows);
}
