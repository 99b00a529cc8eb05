// The check of a customer's domain covers the return domain that its mail uses.

import { expect, it } from 'vitest';
import { DomainChecker } from '../../../../src/mail/lists/domain-checker.js';
import { sendingProfile } from '../../../../src/mail/lists/sending-profile.js';
import type { DnsResolver } from '../../../../src/mail/platform/dns.js';
import { mailConfigOf } from '../../../harness/settings.js';

const RETURNS = 'bounces.own.test';
const SETS_PATH = 'return_path_logins: ["*"]';

/** The statuses of the checks of return domains. `spf`: the record of the first, which has an MX. */
async function returnChecks(domain: string, bounces: string, spf: string | null, senders = {}) {
  const config = mailConfigOf(`smtp: { hostname: mx.own.test }
bounces: { return_domains: [${RETURNS}, bounces.b.test], ${bounces} }
next_hop: { sender_routes: [{ sender: "@other.test", host: mx, pool: other }],
  pools: [{ name: other, address: 192.0.2.7, helo: out.own.test }] }`);
  const isPublished = (name: string): boolean => name === RETURNS && spf !== null;
  const resolver = {
    resolveMx: async (name: string) =>
      isPublished(name) ? [{ exchange: 'mx.own.test', priority: 10 }] : [],
    resolveTxt: async (name: string) => (isPublished(name) ? [[spf]] : []),
    resolve4: async () => ['192.0.2.1'],
    resolve6: async () => [],
    resolve: async (name: string) => (isPublished(name) ? [[spf]] : []),
    resolvePtr: async () => ['mx.own.test'],
  } as unknown as DnsResolver;
  const profile = sendingProfile({ ...config, ...senders }, [], ['192.0.2.1']);
  const nodes = [{ id: 'n', hasSecret: true, profile }];
  const checks = await new DomainChecker(resolver, nodes, []).check(domain);
  return checks
    .filter(({ subject }) => subject.startsWith('bounces.'))
    .map(({ record, subject, status }) => `${record} ${subject} ${status}`);
}

it('fails if the return domain lacks its records', async () => {
  expect(await returnChecks('a.test', SETS_PATH, null)).toEqual([
    `MX ${RETURNS} missing`,
    `SPF ${RETURNS} 192.0.2.1 missing`,
  ]);
});

it("passes although another customer's pool and return domain lack theirs", async () => {
  expect(await returnChecks('a.test', SETS_PATH, 'v=spf1 ip4:192.0.2.1 -all')).toEqual([
    `MX ${RETURNS} ok`,
    `SPF ${RETURNS} 192.0.2.1 ok`,
  ]);
});

it("checks the return domain of the customer's own organization, once", async () => {
  expect(await returnChecks('b.test', SETS_PATH, null)).toEqual([
    'MX bounces.b.test missing',
    'SPF bounces.b.test 192.0.2.1 missing',
  ]);
});

it('checks no return domain if no node sets a return path', async () => {
  expect(await returnChecks('a.test', '', null)).toEqual([]);
});

it('checks no return domain for a customer whose login gets no return path', async () => {
  const bounces = 'return_path_logins: [Ann]';
  const authSenders = [
    { user: 'ann', sender: '@a.test' },
    { user: 'cy', sender: '@c.test' },
  ];
  expect(await returnChecks('a.test', bounces, null, { authSenders })).toHaveLength(2);
  expect(await returnChecks('c.test', bounces, null, { authSenders })).toEqual([]);
  expect(await returnChecks('c.test', bounces, null, { authSenders, apiPort: 80 })).toHaveLength(2);
});
