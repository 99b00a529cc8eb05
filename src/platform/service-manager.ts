// Tells systemd that a service of Type=notify has started. systemd listens at a Unix socket for
// datagrams, which Node cannot send. systemd-notify can, and is wherever systemd is.

import { execFile } from 'node:child_process';

interface Log {
  warn(event: string, fields: { readonly error: unknown }): void;
}

/** Does nothing if systemd did not start this process, or does not wait for it. */
export function tellStarted(log: Log): Promise<void> {
  if (!process.env.NOTIFY_SOCKET) return Promise.resolve();
  return new Promise((resolve) => {
    execFile('systemd-notify', ['--ready'], (error) => {
      if (error !== null) log.warn('Failed to notify systemd of start-up', { error });
      resolve();
    });
  });
}
