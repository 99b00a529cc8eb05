// Peer authentication: proving a secret without revealing it, and key endorsements.

import { generateKeyPairSync } from 'node:crypto';
import { expect, it } from 'vitest';
import { type OwnKey, PeerNet, voucherText } from '../../../../src/store/peer/peer-net.js';
import { systemKeys } from '../../../../src/store/platform/members/member-keys.js';
import { type LinkProof, TlsMemberNet } from '../../../../src/store/platform/members/member-net.js';
import type { Voucher } from '../../../../src/store/raft/types.js';

const [a, b, c, d] = [0, 1, 2, 3].map(() => systemKeys.create());
const keyOf = (pem: string) => systemKeys.fingerprintOf(pem);

function netOf(nodeId: string, own: OwnKey, vouchers: Voucher[] = [], secrets: string[] = []) {
  return new PeerNet({
    nodeId,
    own,
    keys: systemKeys,
    trust: { secrets, authorities: '' },
    open: (identity) => new TlsMemberNet(identity),
    known: { vouchersFor: (key) => vouchers.filter((each) => each.key === key) },
  });
}

const linkOf = (pem: string): LinkProof => {
  return { key: keyOf(pem), certified: false, binding: 'this connection' };
};

it("a rotated key is endorsed by the previous key and by that key's endorser", () => {
  const leader = netOf('a', { pem: a!, endorsement: '' });
  const endorsement = systemKeys.endorse(b!, voucherText('b', keyOf(c!)));
  const member = netOf('b', { pem: c!, endorsement }, [leader.vouch('b', keyOf(b!))]);
  const evidence = member.evidence(linkOf(c!), 'dialer');
  const endorsersOf = (nodeId: string, pem: string) =>
    leader.examine(linkOf(pem), { ...evidence, nodeId }, 'dialer').vouchedBy;
  expect(endorsersOf('b', c!)).toEqual([keyOf(b!), keyOf(a!)]);
  // The endorsements are not valid for another node or another key.
  expect(endorsersOf('a', c!)).toEqual([]);
  expect(endorsersOf('b', d!)).toEqual([]);
});

it('a proof of the secret is valid for only one connection and direction', () => {
  const [one, other] = [['new', 'old'], ['old']].map((secrets) =>
    netOf('a', { pem: a!, endorsement: '' }, [], secrets),
  );
  const greeting = { ...one!.evidence(linkOf(b!), 'dialer'), nodeId: 'a' };
  expect(other!.examine(linkOf(b!), greeting, 'dialer').trusted).toBe(true);
  expect(other!.examine(linkOf(b!), greeting, 'acceptor').trusted).toBe(false);
  const replayed = { ...linkOf(b!), binding: 'another connection' };
  expect(other!.examine(replayed, greeting, 'dialer').trusted).toBe(false);
});

it('a key and its certificate are checked before they are used', () => {
  const [own, other] = [a!, b!].map((pem) => pem.split(/(?=-----BEGIN CERTIFICATE)/));
  expect(systemKeys.faultOf(a!)).toBe('');
  expect(systemKeys.faultOf(own![0]!)).toBe('there is no certificate in PEM form');
  expect(systemKeys.faultOf(own![1]!)).toContain('there is no private key');
  expect(systemKeys.faultOf(own![0]! + other![1]!)).toContain('for another private key');
});

it.each([
  ['Ed25519', generateKeyPairSync('ed25519').privateKey],
  ['RSA', generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey],
])('a key of type %s can endorse another key', (_, key) => {
  const pem = key.export({ type: 'pkcs8', format: 'pem' }) as string;
  const proof = systemKeys.endorse(pem, 'text');
  expect(systemKeys.endorserOf(proof, 'text')).toBe(keyOf(pem));
  expect(systemKeys.endorserOf(proof, 'other')).toBe('');
});

it("computes the fingerprint of the node's own key only once", () => {
  let reads = 0;
  const keys = {
    ...systemKeys,
    fingerprintOf(pem: string) {
      reads++;
      return systemKeys.fingerprintOf(pem);
    },
  };
  const own = { pem: a!, endorsement: '' };
  const net = new PeerNet({
    nodeId: 'a',
    own,
    keys,
    trust: { secrets: [], authorities: '' },
    open: (identity) => new TlsMemberNet(identity),
    known: { vouchersFor: () => [] },
  });
  for (let i = 0; i < 9; i++) expect(net.key).toBe(keyOf(a!));
  expect(reads).toBe(1);
});
