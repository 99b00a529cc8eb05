// The options that select messages, in the queue and in the history.

import type { SubcommandOption } from '../../../cli/frame/subcommand.js';
import { checkedBy } from '../../../cli/frame/values.js';
import type { InvalidValue } from '../../../config/problem.js';
import { NO_LOGIN, parseLoginScope } from '../../address/login-scope.js';

export const LOGIN_FILTER: SubcommandOption = {
  flags: '--login <name>',
  help: `filter by SMTP login; ${NO_LOGIN} for mail without a login`,
  read: checkedBy(parseLoginScope),
};

export function messageFilterOptions(
  parseAddress: (text: string) => string | InvalidValue,
): SubcommandOption[] {
  const read = checkedBy(parseAddress);
  return [
    { flags: '--from <address>', help: 'filter by sender address or domain', read },
    { flags: '--to <address>', help: 'filter by recipient address or domain', read },
    LOGIN_FILTER,
  ];
}
