// The addresses that a client is told depend on the host and port at which it reached this node.

import { splitHostPort } from '../../../base/addresses/host-port.js';
import type { MemberLocation } from '../../machine/sharding/slot-map.js';
import type { Settings } from '../settings/settings.js';

export interface ConnectedClient {
  /** `address:port`. */
  readonly local: string;
}

/** True if the client connected to `port`. Always false for port 0. */
export function connectedToPort({ local }: ConnectedClient, port: number): boolean {
  return port !== 0 && local.endsWith(`:${port}`);
}

/** True for the usual names of this machine, which mean another machine to a remote client. */
export function isLocalhost(host: string): boolean {
  return host === '127.0.0.1' || host === '::1' || host === 'localhost';
}

/** The IP address of one end of a connection; 127.0.0.1 for a Unix socket. */
export function hostOf(address: string): string {
  if (!/^(?:\[.+\]|[\d.]+):\d+$/.test(address)) return '127.0.0.1';
  return splitHostPort(address).host.replace(/^::ffff:(?=\d+\.)/, '');
}

type Reachable = Pick<MemberLocation, 'host' | 'port' | 'tlsPort' | 'usesReachedHost'>;

/** Replaces a default loopback host with the address on which the client reached this machine. */
export function hostFor({ local }: ConnectedClient, { host, usesReachedHost }: Reachable): string {
  if (!usesReachedHost || !isLocalhost(host)) return host;
  const reached = hostOf(local);
  return isLocalhost(reached) ? host : reached;
}

/** A member with the address that this client can reach. A TLS client gets the TLS port. */
export function asSeenByClient<M extends Reachable>(
  client: ConnectedClient,
  { values }: Settings,
  member: M,
): M {
  const port = (connectedToPort(client, values.tlsPort) && member.tlsPort) || member.port;
  return { ...member, host: hostFor(client, member), port };
}

/** The mode in HELLO and INFO. StackExchange.Redis requires a Sentinel to report `sentinel`. */
export function modeFor(client: ConnectedClient, { values }: Settings, isSharded: boolean): string {
  if (connectedToPort(client, values.sentinelPort)) return 'sentinel';
  return values.clusterEnabled || isSharded ? 'cluster' : 'standalone';
}
