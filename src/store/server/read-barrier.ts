// Confirms with a quorum that this member's data is current.

import type { Server } from './server.js';

/** True once this member has applied every write that was acknowledged before the call. */
export function passReadBarrier({ group }: Pick<Server, 'group'>): Promise<boolean> {
  return new Promise((resolve) => {
    group.read({ onReadable: () => resolve(true), onFailed: () => resolve(false) });
  });
}
