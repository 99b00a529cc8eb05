// Parses `smtp.auth.users`: one `name:hash` per line, as in htpasswd and Dovecot's passwd-file.
// Error messages never quote a line, since it may contain a password.

import { type Kind, kind } from '../../config/kinds.js';
import { InvalidValue } from '../../config/problem.js';
import { listLines } from '../list-file.js';
import type { AuthUser } from './auth.js';
import { parseHash } from './password-hash.js';

/** Ignoring one of these extra fields of Dovecot would admit a user whom Dovecot refuses. */
const RESTRICTION = /(?<!\S)(?:nologin|fail|allow_nets|allow_real_nets)(?![^\s=])/;

export const userList: Kind<readonly AuthUser[]> = kind(
  'user:hash,...',
  'name:hash, with the hash that helios-smtp -hash-password prints, or bcrypt, SHA-crypt, MD5-crypt, Argon2 or {SSHA}',
  (text) => {
    const users: AuthUser[] = [];
    for (const line of listLines(text)) {
      const user = parseUser(line.text);
      if (!(user instanceof InvalidValue)) users.push(user);
      else return /[\r\n]/.test(text) ? new InvalidValue(`line ${line.number} ${user.what}`) : user;
    }
    return users;
  },
  { isList: true, itemKeys: ['name', 'hash'] },
);

function parseUser(line: string): AuthUser | InvalidValue {
  const [name = '', hash = '', ...fields] = line.split(':');
  const password = parseHash(hash.trim());
  if (name === '' || password === null)
    return new InvalidValue('is not a user name with a supported hash');
  const [restriction] = RESTRICTION.exec(fields.join(' ')) ?? [];
  if (restriction !== undefined)
    return new InvalidValue(`has the unsupported field ${restriction}`);
  return { name, password };
}
