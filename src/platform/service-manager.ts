// Notifies systemd that a Type=notify service is ready. It runs systemd-notify, because Node cannot
// send datagrams to a Unix socket.

import { execFile } from 'node:child_process';

interface Log {
  warn(event: string, fields: { readonly error: unknown }): void;
}

/** Does nothing if systemd did not start this process, or does not wait for it. */
export function notifyReady(log: Log): Promise<void> {
  if (!process.env.NOTIFY_SOCKET) return Promise.resolve();
  return new Promise((resolve) => {
    execFile('systemd-notify', ['--ready'], (error) => {
      if (error !== null) log.warn('Failed to notify systemd of start-up', { error });
      resolve();
    });
  });
}
