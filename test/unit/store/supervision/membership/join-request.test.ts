// Error messages for a failed join request.

import { expect, it } from 'vitest';
import { systemClock } from '../../../../../src/platform/time/clock.js';
import type { PeerNet } from '../../../../../src/store/peer/peer-net.js';
import {
  askToJoin,
  type JoinRequest,
} from '../../../../../src/store/supervision/membership/join-request.js';

/** A connection that ends at once. */
function netFailingWith(code: string): PeerNet {
  const connection = {
    onData: () => {},
    onClose: (run: (error: unknown) => void) => queueMicrotask(() => run({ code })),
    destroy: () => {},
    end: () => {},
  };
  return { connect: () => connection } as unknown as PeerNet;
}

it.each(['ENOTFOUND', 'EAI_AGAIN'])(
  'reports a host name that does not resolve (%s)',
  async (code) => {
    const to = { id: 'b', host: 'bee', port: 1 };
    const request = { to, net: netFailingWith(code), clock: systemClock } as unknown as JoinRequest;
    expect(await askToJoin(request)).toBe('the host name bee in the address of b is unknown');
  },
);
