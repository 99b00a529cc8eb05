// Listens for client connections and hands them to the server.

import { listenOrExplain } from '../../../../platform/network/listen.js';
import type { Listener, Net } from '../../../../platform/network/net.js';
import type { Config } from '../../../settings/load.js';
import type { RespServer } from '../resp-server.js';

/** Rejects with the system's error when the port cannot be opened. Port 0 takes a free one. */
export function listen(
  net: Pick<Net, 'listen'>,
  server: Pick<RespServer, 'settings' | 'accept'>,
  at: { host: string; port: number },
): Promise<Listener> {
  // Allow half-open sockets: a client such as `nc` closes its side and still expects the replies.
  const keepAliveSeconds = (): number => server.settings.values.tcpKeepalive;
  return net.listen({ ...at, halfOpen: true, keepAliveSeconds }, (connection) =>
    server.accept(connection),
  );
}

/** Opens one port on every bind address. `use` names the setting in an E_LISTEN error. */
export async function listenOnAll(
  net: Pick<Net, 'listen'>,
  server: Pick<RespServer, 'settings' | 'accept'>,
  config: Pick<Config, 'listen' | 'bind'>,
  { port, use }: { readonly port: number; readonly use: string },
): Promise<Listener[]> {
  const addresses =
    config.bind.length > 0 ? config.bind : [{ host: config.listen.host, isOptional: false }];
  const listeners: Listener[] = [];
  let skipped: unknown = null;
  for (const { host, isOptional } of addresses) {
    const at = { host, port: listeners[0]?.port ?? port };
    try {
      listeners.push(await listenOrExplain(at, use, (each) => listen(net, server, each)));
    } catch (error) {
      const { code } = (error as Error).cause as NodeJS.ErrnoException;
      if (!isOptional || (code !== 'EADDRNOTAVAIL' && code !== 'EAFNOSUPPORT')) throw error;
      skipped = error;
    }
  }
  if (listeners.length === 0) throw skipped;
  return listeners;
}
