// Confirms with a quorum that this member's data is current.

import type { Server } from './server.js';
import { RefusedError } from './sharding/link.js';

/** True once this member has applied every write that was acknowledged before the call. */
export function passReadBarrier({ group }: Pick<Server, 'group'>): Promise<boolean> {
  return new Promise((resolve) => {
    group.read({ onReadable: () => resolve(true), onFailed: () => resolve(false) });
  });
}

/** Like passReadBarrier(), but rejects with RefusedError. */
export function readBarrier({ group }: Pick<Server, 'group'>): Promise<void> {
  return new Promise((resolve, reject) => {
    group.read({
      onReadable: () => resolve(),
      onFailed: ({ text }) => reject(new RefusedError(text)),
    });
  });
}
