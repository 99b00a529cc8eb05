// The login scope of a message: the unit by which senders are kept apart and filtered. It is the
// case-folded SMTP login. All mail without a login, such as that of smtp.mynetworks, is one scope.

import { InvalidValue } from '../../config/problem.js';

/** Never empty, and spelled as an operator types it. Compare scopes with `===`. */
export type LoginScope = string;

/** The scope of mail without a login. No login has this name: a colon ends a name in a user file. */
export const NO_LOGIN: LoginScope = ':none';

/** `user` is the login that submitted a message, and is empty or absent if there was none. */
export function loginScopeOf(user: string | undefined): LoginScope {
  return user ? user.normalize('NFC').toLowerCase() : NO_LOGIN;
}

/** Parses an operator's input. An empty value, as from an unset shell variable, is invalid. */
export function parseLoginScope(text: string): LoginScope | InvalidValue {
  const name = text.trim();
  if (/^\P{Cc}+$/u.test(name)) return loginScopeOf(name);
  return new InvalidValue(`expected a login, or ${NO_LOGIN} for mail without a login`);
}
