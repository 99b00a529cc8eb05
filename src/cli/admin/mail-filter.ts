// The options that select messages, in the queue and in the history.

import { NO_LOGIN, parseLoginScope } from '../../mail/address/login-scope.js';
import { parseAddressFilter } from '../../mail/history/message-filter.js';
import type { SubcommandOption } from './subcommand.js';
import { checkedBy } from './values.js';

export const LOGIN_FILTER: SubcommandOption = {
  flags: '--login <name>',
  help: `filter by SMTP login; ${NO_LOGIN} for mail without a login`,
  read: checkedBy(parseLoginScope),
};

const readAddress = checkedBy(parseAddressFilter);

export const MESSAGE_FILTER_OPTIONS: readonly SubcommandOption[] = [
  { flags: '--from <address>', help: 'filter by sender address or domain', read: readAddress },
  { flags: '--to <address>', help: 'filter by recipient address or domain', read: readAddress },
  LOGIN_FILTER,
];
