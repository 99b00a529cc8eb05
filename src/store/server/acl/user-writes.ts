// Commands that change users, as they are in the log: passwords are hashes there, and redis-server
// can load them too. It ignores empty rules and names.

export { withHash } from '../../settings/redis-users.js';

/** More than most changes have. */
const WORDS = 31;

/** Version 7.0 of redis-server fails when ACL commands in a log have different lengths. */
function padded(command: readonly string[]): readonly string[] {
  const padding = Array.from({ length: WORDS - command.length }, () => '');
  return [...command, ...padding];
}

export function setUserCommand(name: string, rules: readonly string[]): readonly string[] {
  return padded(['ACL', 'SETUSER', name, ...rules]);
}

export function deleteUsersCommand(names: readonly string[]): readonly string[] {
  return padded(['ACL', 'DELUSER', ...names]);
}

/** Ends a login of a user for good. `expires`: ms since 1970, when it would end by itself. */
export function endLoginCommand(user: number, id: string, expires: number): readonly string[] {
  return deleteUsersCommand([`login ${user} ${id} ${expires}`]);
}

/** Sets a password that the user has. Refused if it was removed in the meantime. */
export function setAgainCommand(name: string, hash: string): readonly string[] {
  return setUserCommand(name, [`!${hash}`, `#${hash}`]);
}

/** `hash`: of the only password; empty for none. */
export function passwordRules(hash: string): readonly string[] {
  return ['resetpass', hash === '' ? 'nopass' : `#${hash}`];
}
