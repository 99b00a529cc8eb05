// Logging in and out. None of it reloads the page, because the page's own node may be down.

import type { Confirmation } from '../components/dialog.js';
import { api } from '../connection.js';
import { notify } from './notification.js';
import { reloadAll } from './polling.js';

const REVOCATION_OVERDUE_MS = 2000;

export const LOGIN: Confirmation = {
  title: 'Log in',
  text: 'Use a cluster account. The initial user is "default", with the password of the Redis port.',
  verb: 'Log in',
  fields: [
    { name: 'username', label: 'User', value: 'default', autocomplete: 'username' },
    { name: 'password', label: 'Password', type: 'password', autocomplete: 'current-password' },
  ],
  run: (credentials) => api.logIn(credentials),
};

/** Redeems the one-time login code in the URL that `npm start` prints. */
export async function redeemLoginCode(): Promise<void> {
  const code = /^#code=(.+)$/.exec(location.hash)?.[1];
  if (code === undefined) return;
  history.replaceState(null, '', location.pathname);
  await api.logIn({ code }).then(reloadAll, (error: Error) => notify(error.message));
}

/** The tab logs out at once. Only the revocation needs a quorum. */
export async function logOut(): Promise<void> {
  const warning = setTimeout(
    () => notify('The session stays valid until a quorum revokes it. Keep this tab open.'),
    REVOCATION_OVERDUE_MS,
  );
  await Promise.all([api.revokeSession(), api.forgetSession().then(reloadAll)]);
  clearTimeout(warning);
  notify('The session was revoked.');
  reloadAll();
}
