// Subcommands that override a limit for one user, domain or network, on all mail nodes and policy
// servers.

import { actionText } from '../../../base/reports/audit-text.js';
import type { Answer, CliCall, Subcommand } from '../../../cli/frame/subcommand.js';
import { table } from '../../../cli/frame/table.js';
import { removeOverride, setOverride } from '../../admin/overrides.js';
import { OverrideStore } from '../../limits/override-store.js';
import type { Override } from '../../list-types.js';
import { mailKeyPrefix, NAMESPACE } from '../namespace.js';

export const MAIL_OVERRIDE_SUBCOMMANDS: readonly Subcommand[] = [
  {
    name: 'smtp overrides',
    help: 'list rate limit overrides',
    options: [NAMESPACE],
    run: listOverrides,
  },
  {
    name: 'smtp set-limit',
    args: '<limit> <who> <max>',
    help: 'override a limit for a user, domain or network; max may be "unlimited"',
    options: [
      { flags: '--per <time>', help: 'the period of max (default: that of the limit)' },
      { flags: '--burst <number>', help: 'the size of a token bucket (default: max)' },
      NAMESPACE,
    ],
    audit: (args, given) => actionText(`set limit override ${args.join(' ')}`, given),
    run: setLimit,
  },
  {
    name: 'smtp unset-limit',
    args: '<limit> <who>',
    help: 'remove an override',
    options: [NAMESPACE],
    audit: (args, given) => actionText(`delete limit override ${args.join(' ')}`, given),
    run: unsetLimit,
  },
];

async function listOverrides({ session, given }: CliCall): Promise<Answer> {
  const overrides = await new OverrideStore(await session.store(), mailKeyPrefix(given)).list();
  const rows = overrides.map(({ limit, target, max, per = '-', burst = '-' }) => [
    limit,
    target,
    max,
    per,
    burst,
  ]);
  const heading = ['LIMIT', 'FOR', ' MAX', ' PER', ' BURST'];
  const lines = rows.length === 0 ? ['There are no overrides.'] : table(heading, rows);
  return { lines, data: { overrides } };
}

async function setLimit({
  session,
  args: [limit = '', target = '', max = ''],
  given,
}: CliCall): Promise<Answer> {
  const { per, burst } = given as Pick<Override, 'per' | 'burst'>;
  const wanted = { limit, target, max, per, burst };
  const data = await setOverride(await session.store(), mailKeyPrefix(given), wanted);
  const line = `The limit ${limit} is now ${max}${per ? ` per ${per}` : ''} for ${data.target}.`;
  return { lines: [line], data };
}

async function unsetLimit({
  session,
  args: [limit = '', who = ''],
  given,
}: CliCall): Promise<Answer> {
  const { target } = await removeOverride(await session.store(), mailKeyPrefix(given), limit, who);
  return { lines: [`Removed the override of ${limit} for ${target}.`], data: 'OK' };
}
