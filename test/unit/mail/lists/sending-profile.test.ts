// The addresses for which the DNS check verifies SPF and reverse DNS. An empty one is unknown.

import { expect, it } from 'vitest';
import { addressesFor, sendingProfile } from '../../../../src/mail/lists/sending-profile.js';
import { mailConfigOf } from '../../../harness/settings.js';

it.each([
  ['{}', ['192.0.2.1', '172.17.0.1', 'fe80::1'], ['192.0.2.1']],
  ['{}', ['10.0.0.1', '2001:db8::1'], ['2001:db8::1', '']],
  ['{ public_addresses: [192.0.2.9] }', ['10.0.0.1'], ['192.0.2.9']],
  ['{ source_address: 192.0.2.2 }', ['192.0.2.1', '192.0.2.2'], ['192.0.2.2']],
  ['{ host: relay.test }', ['192.0.2.1'], []],
  ['{ host: relay.test, routes: ["b.test:mx"] }', ['192.0.2.1'], ['192.0.2.1']],
  ['{ sender_routes: ["@a.test:relay.test"] }', ['192.0.2.1'], []],
  ['{ sender_routes: ["ann@a.test:relay.test"] }', ['192.0.2.1'], ['192.0.2.1']],
])('next_hop: %s with the interfaces %j', (nextHop, interfaces, expected) => {
  const profile = sendingProfile(mailConfigOf(`next_hop: ${nextHop}`), [], interfaces);
  expect(addressesFor(profile, 'a.test').map(({ address }) => address)).toEqual(expected);
});

const POOLS = `pools: [{ name: bulk, address: 192.0.2.7, helo: b.test },
  { name: bulk, address: 10.0.0.8, public_address: 192.0.2.8, helo: b.test }]`;
const BULK = ['192.0.2.7', '192.0.2.8'];

it.each([
  ['', [], ['192.0.2.1']],
  ['sender_routes: ["@a.test:mx pool=bulk"], routes: ["b.test:mx"]', [], BULK],
  ['sender_routes: ["@a.test:relay.test pool=bulk"], routes: ["b.test:mx"]', [], BULK],
  ['sender_routes: ["news@a.test:mx pool=bulk"]', [], [...BULK, '192.0.2.1']],
  ['login_pools: ["news:bulk"]', [], [...BULK, '192.0.2.1']],
  ['login_pools: ["news:bulk"]', ['news:ann@a.test'], [...BULK, '192.0.2.1']],
  ['login_pools: ["news:bulk"]', ['news:@other.test'], ['192.0.2.1']],
  ['login_pools: ["news:bulk"], host: relay.test', [], []],
])('a pool with %s and the senders %j', (more, senders, expected) => {
  const auth = `smtp: { auth: { senders: ${JSON.stringify(senders)} } }`;
  const config = mailConfigOf(`${auth}\nnext_hop: { ${POOLS}, ${more} }`);
  const profile = sendingProfile(config, [], ['192.0.2.1']);
  expect(addressesFor(profile, 'a.test').map(({ address }) => address)).toEqual(expected);
});
