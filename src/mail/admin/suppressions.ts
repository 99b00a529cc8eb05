// The checks before an operator adds suppressions.

import { RefusedChangeError } from '../../base/refused-change.js';
import { type LoginScope, NO_LOGIN } from '../address/login-scope.js';
import { parseAddress } from '../address/mailbox.js';
import { EVERYBODY } from '../address/suppression-entry.js';
import { checksSuppressions } from '../lists/followers.js';
import { mayMatchLogin, unconfirmedLogins, unknownLogins } from './known-logins.js';
import { type ListAccess, markList, runningNodes, warnOfNodes } from './list-access.js';

export function parseAddresses(words: readonly string[]): string[] {
  return words.map((word) => {
    const address = parseAddress(word);
    if (address !== null) return address;
    throw new RefusedChangeError('invalid', `"${word.trim()}" is not an address`);
  });
}

/**
 * Refuses a column `login` unless all its values are our logins. An entry for another system's
 * account would suppress nothing, and one without its login would suppress too much.
 */
export async function checkLoginColumn(access: ListAccess, values: readonly LoginScope[]) {
  const { store, namespace, nodes } = access;
  const [unknown] = await unconfirmedLogins(store, namespace, nodes, values.filter(isLoginName));
  if (unknown === undefined) return;
  throw new RefusedChangeError(
    'invalid',
    `the column "login" has "${unknown}", which is not a known SMTP login; nothing was added. ` +
      `To ignore the column, use --login ${EVERYBODY} or --login NAME. To keep it, add the ` +
      'login first, or give the file all columns of "export"',
  );
}

/** An export may be imported before its logins are added, so an unknown login is only named. */
export async function unknownLoginWarnings(access: ListAccess, values: readonly LoginScope[]) {
  const { store, namespace, nodes } = access;
  const unknown = await unknownLogins(store, namespace, nodes, values.filter(isLoginName));
  return unknown.map(
    (name) =>
      `there is no login ${name}, so its rows stop no mail until you add it; ` +
      'if the login has another name, correct the file and import it again',
  );
}

function isLoginName(login: LoginScope): boolean {
  return login !== EVERYBODY && login !== NO_LOGIN;
}

/** Refuses entries that could never apply, and warns of the nodes that would not check them. */
export async function prepareSuppressing(
  access: ListAccess,
  login: LoginScope = EVERYBODY,
): Promise<void> {
  const running = runningNodes(access);
  const ignoring = running.filter((node) => !checksSuppressions(node));
  if (running.length > 0 && ignoring.length === running.length) {
    const why = 'no running mail node has suppressions.enabled: true';
    const what = 'these addresses would still get mail; nothing was added';
    throw new RefusedChangeError('conflict', `${why}, so ${what}`);
  }
  const { store, namespace, nodes } = access;
  if (
    isLoginName(login) &&
    running.length > 0 &&
    !(await mayMatchLogin(store, namespace, nodes, login))
  )
    throw new RefusedChangeError('invalid', `there is no login ${login}; nothing was added`);
  warnOfNodes(access, 'lack suppressions.enabled', ignoring);
  await markList(access, 'suppressions');
}
