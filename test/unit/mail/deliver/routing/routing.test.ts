// Which route, fallback and limits a message gets, and which replies count as throttling.

import { expect, it } from 'vitest';
import { Routing } from '../../../../../src/mail/deliver/routing/routing.js';
import { causeOf } from '../../../../../src/mail/reply-causes.js';
import { mailConfigOf } from '../../../../harness/settings.js';

const routingOf = (nextHop: string, more = ''): Routing =>
  new Routing(mailConfigOf(`next_hop: { ${nextHop} }\n${more}`));

it.each([
  ['x@far.test', 'ann@a.test', 'ann.isp:587', 'ann', 'spare:25'],
  ['x@far.test', 'bob@a.test', 'a.isp:25', 'team', 'other:26'],
  ['x@far.test', '', 'bounces.isp:25', undefined, 'spare:25'],
  ['x@far.test', 'eve@direct.test', 'far.test', undefined, 'spare:25'],
  ['x@routed.test', 'ann@a.test', 'inside:25', undefined, undefined],
  ['x@sub.own.test', 'eve@direct.test', 'sub.own.test', undefined, undefined],
  ['x@bank.test', 'eve@direct.test', 'bank.test', undefined, undefined],
])(
  'routes mail to %s from <%s> via %s with login %s and fallback %s',
  (recipient, sender, ...expected) => {
    const routing = routingOf(
      `fallback: spare, routes: ['routed.test:inside'], tls_rules: ['bank.test:required'],
     sender_routes: ['ann@a.test:[ann.isp]:submission', '@a.test:a.isp fallback=other:26', '<>:bounces.isp'],
     logins: ['@a.test team:p', 'ANN@a.test ann:p', '@direct.test eve:p']`,
      'smtp: { relay_domains: [own.test] }',
    );
    const { name, login, fallback } = routing.destinationOf(recipient, sender);
    expect([name, login?.user, fallback?.name]).toEqual(expected);
    expect(fallback?.login ?? null).toBeNull();
  },
);

it.each([
  ['a.test', 'mx.hoster.test', ['mx.hoster.test', 8, 0, 0]],
  ['a.test', 'aspmx.l.google.com', ['google.com', 8, 0, 50]],
  ['b.test', 'gmail-smtp-in.l.google.com', ['google.com', 8, 0, 50]],
  ['a.test', 'mta5.am0.yahoodns.net', ['mx:.yahoodns.net', 30, 0, 20]],
  ['slow.test', 'mta5.am0.yahoodns.net', ['domain:slow.test', 30, 6, 20]],
])('the domain %s with MX host %s has the limits %j', (domain, mx, expected) => {
  const routing = routingOf(
    'limits: [{ mx: .yahoodns.net, concurrency: 30 }, { domain: slow.test, rate: 6 }]',
    'queue: { destination_concurrency: 8 }',
  );
  const limits = routing.limits.limitsOf(routing.destinationOf(`x@${domain}`), mx);
  expect(Object.values(limits)).toEqual(expected);
});

it.each([
  ['limits: [{ rate: 5 }]', /has neither domain nor mx/],
  ['limits: [{ mx: a.test, concurency: 5 }]', /unknown key.*concurrency/],
  ['limits: [{ mx: a.test, rate: 5/s }]', /rate is not a whole number/],
  ['routes: [{ domain: a.test, host: mx, source_address: eth0 }]', /is not an IP address/],
  ['host: "lmtp:unix:private/dovecot-lmtp"', /is not an absolute path/],
  ['oauth: [{ host: h, token_url: "http://id.test/" }]', /token_url is not an https URL/],
  ['oauth: [{ host: h, user: u }]', /has no token_url/],
  ['oauth: [{ host: h, user: u, token_url: "https://id.test/" }]', /has no client_id/],
])('the invalid routing setting %s is rejected with a reason', (settings, problem) => {
  expect(() => routingOf(settings)).toThrow(problem);
});

it.each([
  ['421 4.7.0 Try again later', true],
  ['451 4.7.500 Server busy', true],
  ['450 4.7.1 too much mail from 192.0.2.1', true],
  ['450 4.2.1 this mailbox is rate limited', false],
  ['451 4.7.1 Greylisted, slow down', false],
  ['452 4.5.3 Too many recipients', false],
  ['550 5.7.1 rate limit exceeded', false],
])('the SMTP reply %s is classified as throttling: %s', (reason, expected) => {
  expect(causeOf({ code: Number.parseInt(reason, 10), reason }) === 'rate').toBe(expected);
});

it.each([
  ['host: relay', ['required'], ['relay:25']],
  ['host: relay, tls: none', ['required'], ['relay:25']],
  ['host: lax', ['required'], ['lax:25']],
  ['host: strict', ['required'], []],
  ['host: "relay:465"', ['implicit'], []],
  ['host: plain, fallback: spare', ['none', 'required'], ['spare:25']],
  ['routes: ["eu.bank.test:lmtp:imap:24"]', ['required'], ['lmtp:imap:24']],
  ['routes: [".test:lmtp:unix:/run/lmtp"]', ['none'], []],
  ['sender_routes: ["@a.test:own"]', ['required'], ['own:25']],
])('with %s, a domain that requires TLS gets %j, with warnings for %j', (settings, tls, hops) => {
  const routing = routingOf(
    `${settings}, tls_rules: ['.bank.test:required', 'plain:none', 'lax:opportunistic', 'strict:required']`,
  );
  const to = routing.destinationOf('x@eu.bank.test', 'ann@a.test');
  expect([to.tls, to.fallback?.tls].filter(Boolean)).toEqual(tls);
  const warnings = routing.tlsWarnings().filter((text) => text.includes('bank.test'));
  expect(warnings.map((text) => /through (\S+);/.exec(text)?.[1])).toEqual(hops);
});
