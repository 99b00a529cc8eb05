// The roles of the HTTP API. A role is a preset of ACL rules, and only the rules are enforced. A
// user with custom rules is shown with the closest role.

import type { User } from '../../store/machine/acl/users.js';
import type { Server } from '../../store/server/server.js';

export const ROLES = ['admin', 'user', 'readonly'] as const;
export type UserRole = (typeof ROLES)[number];

/** Every role may read the cluster status, over HTTP or with helios-cli. */
const STATUS_COMMANDS = ['+info', '+ping', '+time', '+raft.status', '+raft.listpeers'];

export const ROLE_ACL_RULES: Readonly<Record<UserRole, readonly string[]>> = {
  admin: ['~*', '&*', '+@all'],
  user: ['~*', '&*', '+@all', '-@admin', '-@dangerous', ...STATUS_COMMANDS],
  readonly: ['%R~*', '+@read', '-@dangerous', ...STATUS_COMMANDS],
};

/** Decodes the user's name, which is stored as a Latin-1 string of UTF-8 bytes. */
export function nameOf({ name }: User): string {
  return Buffer.from(name, 'latin1').toString();
}

/** True if the user may run the command, ignoring key patterns. */
export function mayRun({ commands }: Server, { permissions }: User, name: string): boolean {
  const command = commands.get(name);
  return command !== undefined && (permissions === null || permissions.allowsCommand(command));
}

export function roleOf(server: Server, user: User): UserRole {
  if (mayRun(server, user, 'raft.addpeer')) return 'admin';
  return mayRun(server, user, 'set') ? 'user' : 'readonly';
}
