// What users may do, in the words of the HTTP API. A role is a set of rules of ACL SETUSER, which
// decide everywhere; a user with other rules has the role that comes closest.

import type { User } from '../../store/machine/acl/users.js';
import type { Server } from '../../store/server/server.js';

export const ROLES = ['admin', 'user', 'readonly'] as const;
export type UserRole = (typeof ROLES)[number];

/** Everybody may look at the state of the cluster, also with helios-cli. */
const LOOK = ['+info', '+ping', '+time', '+raft.status', '+raft.listpeers'];

export const RULES: Readonly<Record<UserRole, readonly string[]>> = {
  admin: ['~*', '&*', '+@all'],
  user: ['~*', '&*', '+@all', '-@admin', '-@dangerous', ...LOOK],
  readonly: ['%R~*', '+@read', '-@dangerous', ...LOOK],
};

/** The text of a name, which has a character for each byte. */
export function nameOf({ name }: User): string {
  return Buffer.from(name, 'latin1').toString();
}

/** Whether the user may run the command at all, whatever the keys. */
export function mayRun({ commands }: Server, { permissions }: User, name: string): boolean {
  const command = commands.get(name);
  return command !== undefined && (permissions === null || permissions.allowsCommand(command));
}

export function roleOf(server: Server, user: User): UserRole {
  if (mayRun(server, user, 'raft.addpeer')) return 'admin';
  return mayRun(server, user, 'set') ? 'user' : 'readonly';
}
