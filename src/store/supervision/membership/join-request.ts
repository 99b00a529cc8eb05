// Invites the node at an address to join this cluster, and learns its identity. A node that must
// first leave its empty single-node cluster answers `again`, and the request is retried.

import { Dialer, type DialerOptions } from '../../peer/dialer.js';
import { type AuthenticatedPeer, unknownHost } from '../../peer/handshake.js';
import type { MemberAddress } from '../../peer/links.js';

/** Overall timeout, including the time that the node needs to leave its own cluster. */
const JOIN_TIMEOUT_MS = 10_000;
/** How long to wait if nothing at all answers at the address. */
const NO_RESPONSE_TIMEOUT_MS = 4000;

/** `self` lists the new node among the members. */
export interface JoinRequest extends Pick<DialerOptions, 'self' | 'check' | 'net' | 'clock'> {
  readonly to: MemberAddress;
}

/** Resolves with the node's identity or an error message. Never rejects. */
export function askToJoin(request: JoinRequest): Promise<AuthenticatedPeer | string> {
  const { to, self, check, net, clock } = request;
  return new Promise((resolve) => {
    let refused = '';
    const where = `${to.host}:${to.port}`;
    const end = (answer: AuthenticatedPeer | string): void => {
      silence.cancel();
      limit.cancel();
      dialer.close();
      resolve(answer);
    };
    const silence = clock.after(NO_RESPONSE_TIMEOUT_MS, () => {
      if (refused !== '') return;
      end(
        `nothing answers at ${where}. Start ${to.id} there with -raft=true and that ` +
          '-raft-addr, and without peers',
      );
    });
    const limit = clock.after(JOIN_TIMEOUT_MS, () => end(refused));
    const dialer = new Dialer({
      target: { nodeId: to.id, host: to.host, port: to.port },
      kind: 'join',
      self,
      check,
      net,
      clock,
      events: {
        onUp: (member) => end(member),
        onRefused: ({ reason, code }) => {
          refused = reason;
          if (code !== 'again') end(reason);
        },
        onUnknownHost: (host) => end(unknownHost(to.id, host).reason),
        onFault: (reason) => end(reason),
      },
    });
  });
}
