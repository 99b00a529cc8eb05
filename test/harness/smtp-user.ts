// Builds SMTP AUTH credentials for tests.

import { scryptSync } from 'node:crypto';

/** An item of smtp.auth.users, with a hash that is fast to check. */
export function authUser(name: string, password: string): string {
  const salt = Buffer.from('salt for tests');
  const text = (bytes: Buffer): string => bytes.toString('base64').replace(/=+$/, '');
  const hash = scryptSync(password, salt, 32, { N: 2, r: 1, p: 1 });
  return `${name}:$scrypt$ln=1,r=1,p=1$${text(salt)}$${text(hash)}`;
}
