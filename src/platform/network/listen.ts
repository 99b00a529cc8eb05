// Opens listening ports, and turns failures into actionable error messages.

import { OperationalError } from '../../base/errors.js';

interface Endpoint {
  readonly host: string;
  readonly port: number;
}

/**
 * All clients of a failed node may reconnect at once, and a client that finds the accept queue full
 * retries only after a second. Linux caps this length at `net.core.somaxconn`.
 */
export const LISTEN_BACKLOG = 65_535;

const REASON_BY_ERRNO: Readonly<Record<string, string>> = {
  EADDRINUSE: 'another process uses this port; stop it or choose another port',
  EACCES: 'ports below 1024 need a permission; grant it or choose another port',
  EADDRNOTAVAIL: 'this machine does not have this address',
  ENOTFOUND: 'the host name is unknown',
};

/** For settings in which `::` means all interfaces, even on a machine without IPv6. */
export function withIpv4Fallback(host: string, port: number): Endpoint {
  return { host: host === '::' ? '' : host, port };
}

/**
 * Calls `open` with the address, where an empty host means all interfaces. Rejects with E_LISTEN,
 * which names the address and `use`: the setting, or the service.
 */
export async function listenOrExplain<T>(
  endpoint: Endpoint,
  use: string,
  open: (at: Endpoint) => Promise<T>,
): Promise<T> {
  const { port } = endpoint;
  const host = endpoint.host === '' ? '::' : endpoint.host;
  try {
    return await open({ host, port }).catch((error: NodeJS.ErrnoException) => {
      // Fall back to IPv4 on a machine without IPv6.
      if (endpoint.host !== '' || error.code !== 'EAFNOSUPPORT') throw error;
      return open({ host: '0.0.0.0', port });
    });
  } catch (cause) {
    const { code, message } = cause as { code?: string; message?: string };
    const reason = REASON_BY_ERRNO[code ?? ''] ?? message ?? String(cause);
    const at = host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
    throw new OperationalError('E_LISTEN', `cannot listen on ${at} (${use}): ${reason}`, { cause });
  }
}
