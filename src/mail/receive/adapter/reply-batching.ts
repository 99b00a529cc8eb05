// Sends the replies to pipelined MAIL and RCPT commands in one write (RFC 2920, section 3.2).

import type { Writable } from 'node:stream';

/**
 * Calls `write`, which writes a reply. If it `mayWait`, the reply leaves with the next one that may
 * not, or at the end of this turn, so that a slow command never delays an earlier reply.
 */
export function batchReply(socket: Writable, mayWait: boolean, write: () => void): void {
  if (mayWait && socket.writableCorked === 0) {
    socket.cork();
    setImmediate(() => socket.uncork());
  }
  write();
  if (!mayWait) socket.uncork();
}
