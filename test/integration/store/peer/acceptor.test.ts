// The maximum frame length depends on how far the peer has authenticated.

import { expect, it } from 'vitest';
import type { Connection } from '../../../../src/platform/network/net.js';
import { systemClock } from '../../../../src/platform/time/clock.js';
import { Acceptor } from '../../../../src/store/peer/acceptor.js';
import { FrameKind, frameHead } from '../../../../src/store/peer/frame.js';
import { encodeHello, type LinkKind } from '../../../../src/store/peer/handshake.js';
import type { PeerNet } from '../../../../src/store/peer/peer-net.js';
import type { LinkProof } from '../../../../src/store/platform/members/member-net.js';

const IDENTITY = {
  nodeId: 'b',
  uuid: 'u',
  clusterId: 'c',
  members: '',
  level: 1,
  proofs: '',
  vouchers: '',
  ...({ standing: 'admitted', respAddress: 'b:1', raftAddress: 'b:2' } as const),
};

it.each<[LinkKind, string[]]>([
  ['raft', []],
  ['join', ['frame of 536870913 bytes, expected 1 to 16384']],
])('enforces the frame size limit of a %s connection', async (kind, expected) => {
  let accept = (_connection: Connection, _proof: LinkProof): void => {};
  const net = {
    listen: async (_at: object, accepted: typeof accept) => {
      accept = accepted;
      return { port: 1 };
    },
    examine: () => ({ key: 'k', vouchedBy: [], trusted: false }),
    evidence: () => ({ proofs: '', vouchers: '' }),
  } as unknown as PeerNet;
  const faults: string[] = [];
  const acceptor = new Acceptor(() => IDENTITY, net, systemClock, {
    checkHello: () => null,
    onOpen: () => {},
    onFrame: () => {},
    onClose: () => {},
    onLiveness: () => false,
    onFault: (_remote, _cause, reason) => faults.push(reason),
  });
  await acceptor.listen({ host: 'a', port: 0 });
  let receive = (_chunk: Buffer): void => {};
  let close = (): void => {};
  const connection = {
    remote: 'b:3',
    write: () => true,
    end: () => {},
    destroy: () => close(),
    onData: (run: typeof receive) => (receive = run),
    onClose: (run: typeof close) => (close = run),
  } as unknown as Connection;
  accept(connection, { key: 'k', certified: false, binding: '' });
  receive(encodeHello(IDENTITY, kind, 'a'));
  receive(frameHead(FrameKind.ping, 2 ** 29, 0));
  expect(faults).toEqual(expected);
  connection.destroy();
});
