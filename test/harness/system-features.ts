// Features of Linux that macOS lacks. `npm test` must pass without them.

import { existsSync, statSync } from 'node:fs';
import { createServer } from 'node:net';

export const HAS_PROC = existsSync('/proc/self/status');

export const HAS_DEV_FULL =
  statSync('/dev/full', { throwIfNoEntry: false })?.isCharacterDevice() === true;

/** Whether all of 127.0.0.0/8 is local, and not only 127.0.0.1. */
export const HAS_LOOPBACK_NETWORK = await new Promise<boolean>((resolve) => {
  const server = createServer();
  server.once('error', () => resolve(false));
  server.listen(0, '127.0.0.7', () => server.close(() => resolve(true)));
});
