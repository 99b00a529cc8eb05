// Parses `smtp.auth.users`: one `name:hash` per line, as in htpasswd and Dovecot's passwd-file.
// Error messages never quote a line, since it may contain a password.

import { type Kind, kind } from '../../config/kinds.js';
import { InvalidValue } from '../../config/problem.js';
import { listLines } from '../list-file.js';
import type { AuthUser } from './auth.js';
import { parseHash } from './password-hash.js';

/** Ignoring one of these extra fields of Dovecot would admit a user whom Dovecot refuses. */
const LOGIN_RESTRICTION =
  /(?<!\S)(?:nologin|noauthenticate|fail|allow_nets|allow_real_nets)(?![^\s=])/;
/** `passwd -l` puts `!` before the hash. `*`, `x` and an empty field mean no usable password. */
const LOCKED_PASSWORD = /^(?:\{[\w.-]+\})?(?:[!*]|x?$)/;
/** A whole line, or the text after the hash. In later fields, `#` is data, as in "Room #5". */
const COMMENT = /#(?<=^\s*#|^[^:]*:[^:]*\s#)/;
const WARNINGS_SHOWN = 20;
const INVALID_LINE = 'is not a user name with a supported hash';
const UNSUPPORTED_HASH = 'its password is not a supported hash';

export const userList: Kind<readonly AuthUser[]> = kind(
  'user:hash,...',
  'name:hash, with the hash that helios-smtp -hash-password prints, or bcrypt, SHA-crypt, MD5-crypt, Argon2 or {SSHA}',
  (text) => {
    const users: AuthUser[] = [];
    const invalid = (line: number): InvalidValue =>
      new InvalidValue(/[\r\n]/.test(text) ? `line ${line} ${INVALID_LINE}` : INVALID_LINE);
    let firstUnsupported = 0;
    for (const line of listLines(text, COMMENT)) {
      const user = parseUser(line.text);
      if (user === null) return invalid(line.number);
      if (user.problem === UNSUPPORTED_HASH) firstUnsupported ||= line.number;
      users.push(user);
    }
    // If no hash is usable, the format is wrong, and a reload must keep the previous users.
    const isUnusable = firstUnsupported > 0 && users.every(({ password }) => password === null);
    return isUnusable ? invalid(firstUnsupported) : users;
  },
  { isList: true, itemKeys: ['name', 'hash'] },
);

function parseUser(line: string): AuthUser | null {
  const [name = '', hash, ...fields] = line.split(':');
  if (name === '' || hash === undefined) return null;
  if (LOCKED_PASSWORD.test(hash.trim()))
    return { name, password: null, problem: 'its password is locked or missing' };
  const [restriction] = LOGIN_RESTRICTION.exec(fields.join(' ')) ?? [];
  if (restriction !== undefined)
    return { name, password: null, problem: `it has the field ${restriction}` };
  const password = parseHash(hash.trim());
  return password === null ? { name, password, problem: UNSUPPORTED_HASH } : { name, password };
}

export function disabledUserWarnings(users: readonly AuthUser[]): string[] {
  const disabled = users.filter(({ password }) => password === null);
  const warnings = disabled
    .slice(0, WARNINGS_SHOWN)
    .map(({ name, problem }) => `smtp.auth.users: the account ${name} is disabled: ${problem}`);
  const rest = disabled.length - warnings.length;
  return rest === 0
    ? warnings
    : [...warnings, `smtp.auth.users: further disabled accounts: ${rest}`];
}
