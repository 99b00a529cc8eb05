// How the login scope of a message is derived, and how an operator spells it.

import { describe, expect, it } from 'vitest';
import { InvalidValue } from '../../../../src/config/problem.js';
import {
  loginScopeOf,
  NO_LOGIN,
  parseLoginScope,
} from '../../../../src/mail/address/login-scope.js';

describe('a login scope', () => {
  it('ignores case, Unicode composition and spaces around typed text', () => {
    expect(parseLoginScope(' JOSE\u0301@Example.org ')).toBe(loginScopeOf('Jos\u00e9@example.org'));
    expect(loginScopeOf('shop')).not.toBe(loginScopeOf('shop2'));
  });

  it('is :none for mail without a login, and not for a login named none', () => {
    expect([loginScopeOf(''), loginScopeOf(undefined)]).toEqual([NO_LOGIN, NO_LOGIN]);
    expect(parseLoginScope(':none')).toBe(NO_LOGIN);
    expect(loginScopeOf('none')).not.toBe(NO_LOGIN);
  });

  it.each(['', '  ', 'a\nb'])('cannot be typed as %j', (text) => {
    expect(parseLoginScope(text)).toBeInstanceOf(InvalidValue);
  });
});
