// The checks before an operator adds suppressions.

import { type LoginScope, NO_LOGIN } from '../address/login-scope.js';
import { parseAddress } from '../address/mailbox.js';
import { EVERYBODY } from '../address/suppression-entry.js';
import { checksSuppressions } from '../lists/followers.js';
import { mayMatchLogin } from './known-logins.js';
import { type ListAccess, markList, runningNodes, warnOfNodes } from './list-access.js';
import { RefusedChangeError } from './refusal.js';

export function parseAddresses(words: readonly string[]): string[] {
  return words.map((word) => {
    const address = parseAddress(word);
    if (address !== null) return address;
    throw new RefusedChangeError('invalid', `"${word.trim()}" is not an address`);
  });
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
  const isName = login !== EVERYBODY && login !== NO_LOGIN;
  const { store, namespace, nodes } = access;
  if (isName && running.length > 0 && !(await mayMatchLogin(store, namespace, nodes, login)))
    throw new RefusedChangeError('invalid', `there is no login ${login}; nothing was added`);
  warnOfNodes(access, 'lack suppressions.enabled', ignoring);
  await markList(access, 'suppressions');
}
