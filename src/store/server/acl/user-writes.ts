// Builds the logged form of ACL commands. Passwords are hashed, and redis-server can still load the
// log because it ignores empty rules and names.

export { withHash } from '../../settings/redis-users.js';

/** Commands are padded to this many arguments, which few changes exceed. */
const PADDED_ARG_COUNT = 31;

/** Version 7.0 of redis-server fails when ACL commands in a log have different lengths. */
function padArguments(command: readonly string[]): readonly string[] {
  const padding = Array.from({ length: PADDED_ARG_COUNT - command.length }, () => '');
  return [...command, ...padding];
}

export function setUserCommand(name: string, rules: readonly string[]): readonly string[] {
  return padArguments(['ACL', 'SETUSER', name, ...rules]);
}

export function deleteUsersCommand(names: readonly string[]): readonly string[] {
  return padArguments(['ACL', 'DELUSER', ...names]);
}

/** Revokes a login session. `expires` is the session's own expiry, as Unix time in ms. */
export function endLoginCommand(user: number, id: string, expires: number): readonly string[] {
  return deleteUsersCommand([`login ${user} ${id} ${expires}`]);
}

/** Rules that make `hash` the only password, or set `nopass` if it is empty. */
export function passwordRules(hash: string): readonly string[] {
  return ['resetpass', hash === '' ? 'nopass' : `#${hash}`];
}
