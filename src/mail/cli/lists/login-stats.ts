// `smtp logins stats`: what each login has sent, and what became of it.

import { countText } from '../../../base/text/quantities.js';
import { CliError } from '../../../cli/frame/errors.js';
import type { Subcommand } from '../../../cli/frame/subcommand.js';
import { table } from '../../../cli/frame/table.js';
import { InvalidValue } from '../../../config/problem.js';
import { parseLoginScope } from '../../address/login-scope.js';
import { COUNTED_DAYS, LOGIN_OUTCOMES, readLoginStats } from '../../queue/login-counts.js';
import type { LoginCounts, LoginStats } from '../../queue/mail-entry.js';
import { mailKeyPrefix, NAMESPACE } from '../namespace.js';

const COUNT_HEADINGS = LOGIN_OUTCOMES.map((outcome) => ` ${outcome.toUpperCase()}`);
const PERIOD = `the last ${COUNTED_DAYS} days`;

export const LOGIN_STATS_SUBCOMMAND: Subcommand = {
  name: 'smtp logins stats',
  args: '[name]',
  help: `count the mail of ${PERIOD} by login, or one login's by day`,
  options: [NAMESPACE],
  async run({ session, args: [name], given }) {
    const login = name === undefined ? undefined : parseLoginScope(name);
    if (login instanceof InvalidValue) throw new CliError(login.what);
    const data = await readLoginStats(await session.store(), mailKeyPrefix(given), { login });
    const [first] = data.logins;
    if (first === undefined)
      return {
        lines: [`${login ? `${login} sent no mail` : 'No mail was sent'} in ${PERIOD}.`],
        data,
      };
    return { lines: login === undefined ? totalLines(data.logins) : dayLines(first), data };
  },
};

function totalLines(logins: readonly LoginStats[]): string[] {
  const rows = logins.map((stats) => rowOf(stats.login, stats));
  const note = `Counts are recipients in ${PERIOD}. Add a login's name to see each day.`;
  return [...table(['LOGIN', ...COUNT_HEADINGS], rows), '', note];
}

function dayLines(stats: LoginStats): string[] {
  const rows = [...stats.days.map((day) => rowOf(day.date, day)), rowOf('total', stats)];
  const note = 'Counts are recipients, by the UTC day on which their message was accepted.';
  return [...table(['DAY', ...COUNT_HEADINGS], rows), '', note];
}

function rowOf(name: string, counts: LoginCounts): string[] {
  return [name, ...LOGIN_OUTCOMES.map((outcome) => countText(counts[outcome]))];
}
