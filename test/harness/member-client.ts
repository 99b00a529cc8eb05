// A TLS client for the peer port, using either a member's key or an unknown key.

import { readFileSync } from 'node:fs';
import { connect, type TLSSocket } from 'node:tls';
import type { Greeting, MemberIdentity } from '../../src/store/peer/handshake.js';
import { PeerNet } from '../../src/store/peer/peer-net.js';
import { systemKeys } from '../../src/store/platform/members/member-keys.js';
import { TlsMemberNet } from '../../src/store/platform/members/member-net.js';
import type { Daemon } from './daemon.js';
import { RawClient } from './raw-client.js';

/** Private key and certificate of a member, PEM. */
export function keyOf({ dataDir }: Daemon): string {
  const { pem } = JSON.parse(readFileSync(`${dataDir}/raft/member.key`, 'utf8')) as { pem: string };
  return pem;
}

export function memberClient(port: number, pem: string): RawClient {
  const options = { key: pem, cert: pem, rejectUnauthorized: false, noDelay: true };
  const socket: TLSSocket = connect({ host: '127.0.0.1', port, ...options });
  return new RawClient(socket);
}

/** A hello with no credentials other than the connection's TLS key. */
export function greetingOf(identity: MemberIdentity): Greeting {
  return { ...identity, proofs: '', vouchers: '' };
}

/** A PeerNet with the given key, or a new key, and no cluster secret. */
export function newPeerNet(pem?: string): PeerNet {
  return new PeerNet({
    nodeId: '',
    open: (identity) => new TlsMemberNet(identity),
    keys: systemKeys,
    known: { vouchersFor: () => [] },
    own: { pem: pem ?? systemKeys.create(), endorsement: '' },
    trust: { secrets: [], authorities: '' },
  });
}
