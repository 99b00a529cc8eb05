// Who may send mail to where, and how networks are written.

import { describe, expect, it } from 'vitest';
import { InvalidValue } from '../../../../src/config/problem.js';
import { RelayPolicy } from '../../../../src/mail/access/relay-policy.js';
import { isInNetworks, parseNetwork } from '../../../../src/mail/address/networks.js';
import { mailConfigOf } from '../../../harness/settings.js';

const contains = (text: string, ip: string): boolean => {
  const network = parseNetwork(text);
  if (network instanceof InvalidValue) throw new Error(network.what);
  return isInNetworks([network], ip);
};

describe('a network', () => {
  it.each([
    ['10.0.0.0/8', '10.255.255.255', '11.0.0.0'],
    ['192.168.4.0/22', '192.168.7.1', '192.168.8.0'],
    ['192.0.2.7', '192.0.2.7', '192.0.2.6'],
    ['2001:db8::/32', '2001:DB8:ffff::1', '2001:db9::'],
    ['[2001:db8::]/33', '2001:db8:7fff::1', '2001:db8:8000::'],
    ['::1', '0:0:0:0:0:0:0:1', '::2'],
    ['2001:db8:1:2:3:4:5:6', '2001:db8:1:2:3:4:5:6', '2001:db8:1:2:3:4:5:7'],
    ['0.0.0.0/0', '203.0.113.1', '::1'],
    ['127.0.0.0/8', '::ffff:127.0.0.1', '::7f00:1'],
    ['[::ffff:127.0.0.0]/104', '127.9.0.1', '128.0.0.1'],
    ['::ffff:10.0.0.1', '10.0.0.1', '10.0.0.2'],
  ])('%s contains %s but not %s', (text, inside, outside) => {
    expect(contains(text, inside)).toBe(true);
    expect(contains(text, outside)).toBe(false);
  });

  it('never contains a string that is not an IP address', () => {
    expect(contains('0.0.0.0/0', '')).toBe(false);
    expect(contains('::/0', 'localhost')).toBe(false);
  });
});

describe('relaying', () => {
  const policyOf = (smtp: string): RelayPolicy => new RelayPolicy(mailConfigOf(`smtp: ${smtp}`));
  const domainPolicy = policyOf('{ relay_domains: [Ours.test, übung.test] }');

  it('is open to clients on the same machine only, unless it is configured', () => {
    const policy = policyOf('{}');
    expect(policy.refusal('127.0.0.1', '', 'a@x.test')).toBeNull();
    expect(policy.refusal('::1', '', 'a@x.test')).toBeNull();
    for (const client of ['203.0.113.9', '172.17.0.1', '2001:db8::1', '']) {
      expect(policy.refusal(client, '', 'a@x.test')?.responseCode).toBe(554);
    }
  });

  it('is open to users who have logged in', () => {
    expect(domainPolicy.refusal('203.0.113.9', 'alice', 'a@x.test')).toBeNull();
  });

  it('is denied with a reply that names the relevant settings', () => {
    expect(domainPolicy.refusal('203.0.113.9', '', 'a@x.test')?.message).toBe(
      "5.7.1 Relay access denied: the recipient's domain is not in smtp.relay_domains, " +
        'and 203.0.113.9 is not in smtp.mynetworks',
    );
  });

  it.each([
    ['bob@ours.test', true],
    ['bob@OURS.TEST', true],
    ['postmaster', true],
    ['bob@übung.test', true],
    ['bob@xn--bung-zra.test', true],
    ['bob@sub.ours.test', true],
    ['bob@notours.test', false],
    ['bob@ours.test.x.test', false],
    ['bob@[127.0.0.1]', false],
    ['bob%x.test@ours.test', false],
    ['x.test!bob@ours.test', false],
  ])('to %s by an unauthenticated client is allowed: %s', (recipient, allowed) => {
    expect(domainPolicy.refusal('203.0.113.9', '', recipient) === null).toBe(allowed);
  });

  it('is allowed only to subdomains when the domain has a leading dot', () => {
    const policy = policyOf('{ relay_domains: .ours.test }');
    expect(policy.refusal('203.0.113.9', '', 'a@sub.ours.test')).toBeNull();
    expect(policy.refusal('203.0.113.9', '', 'a@ours.test')?.responseCode).toBe(554);
  });

  it("is denied when only the proxy's own address is known", () => {
    const policy = policyOf('{ proxy_from: [127.0.0.2] }');
    expect(policy.refusal('127.0.0.2', '', 'a@x.test')?.responseCode).toBe(554);
    expect(policy.refusal('127.0.0.1', '', 'a@x.test')).toBeNull();
  });
});
