// The account under which the services run.

import { SERVICE_HOME, SERVICE_USER } from '../hosts/protocol.js';
import { outputOf, runProgram } from './system.js';

export interface ServiceAccount {
  readonly uid: number;
  readonly gid: number;
}

export async function findAccount(): Promise<ServiceAccount | null> {
  const uid = await idOf('passwd', SERVICE_USER);
  const gid = await idOf('group', SERVICE_USER);
  return uid === null || gid === null ? null : { uid, gid };
}

export async function takenUserIds(): Promise<number[]> {
  return (await outputOf('getent', 'passwd')).split('\n').map(idIn);
}

export async function createAccount(uid: number): Promise<void> {
  const hasUser = (await idOf('passwd', SERVICE_USER)) !== null;
  await outputOf('groupadd', '--system', '--force', `--gid=${uid}`, SERVICE_USER);
  if (hasUser) return;
  const login = [`--home-dir=${SERVICE_HOME}`, '--shell=/usr/sbin/nologin'];
  await outputOf(
    'useradd',
    '--system',
    `--uid=${uid}`,
    `--gid=${SERVICE_USER}`,
    ...login,
    SERVICE_USER,
  );
}

/** The start of a command that runs as the service does. Empty while there is no account. */
export async function asServiceUser(extraGroups: readonly string[] = []): Promise<string[]> {
  const account = await findAccount();
  if (account === null) return [];
  const own = (await outputOf('id', '-G', SERVICE_USER)).split(' ');
  const extra = await Promise.all(extraGroups.map((name) => idOf('group', name)));
  const groups = [...own, ...extra].filter((id) => id !== null).join();
  return ['setpriv', `--reuid=${account.uid}`, `--regid=${account.gid}`, `--groups=${groups}`];
}

async function idOf(database: 'passwd' | 'group', name: string): Promise<number | null> {
  const { status, out } = await runProgram(['getent', database, name]);
  return status === 0 ? idIn(out) : null;
}

function idIn(entry: string): number {
  return Number(entry.split(':')[2]);
}
