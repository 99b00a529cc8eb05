// Which mail gets its return path from the node, and in which domain.

import { expect, it } from 'vitest';
import { returnPathOf } from '../../../../src/mail/address/return-path.js';
import { mailConfigOf } from '../../../harness/settings.js';

const returnDomains = ['.any.example.net', 'bounces.example.org', 'bounces.example.com'];

it.each([
  [['*'], 'shop', 'ESMTPA', 'a@acme.test', 'bounces@bounces.example.org'],
  [['*'], 'shop', 'ESMTPA', 'a@news.example.com', 'bounces@bounces.example.com'],
  [[], 'shop', 'HTTPS', 'a@acme.test', 'bounces@bounces.example.org'],
  [['news'], 'shop', 'ESMTPA', 'a@acme.test', undefined],
  [['*'], '', 'ESMTP', 'a@acme.test', undefined],
  [['*'], 'shop', 'ESMTPA', '', undefined],
  [['*'], 'shop', 'ESMTPA', 'order-7@x.any.example.net', undefined],
])('with %j, "%s" over %s from <%s> gets %s', (returnPathLogins, user, protocol, sender, path) => {
  expect(returnPathOf({ returnDomains, returnPathLogins }, { user, sender, protocol })).toBe(path);
});

it('needs a return domain that has a name', () => {
  const yaml = 'bounces: { return_domains: [.example.org], return_path_logins: ["*"] }';
  expect(() => mailConfigOf(yaml)).toThrow('a return path needs a domain');
});
