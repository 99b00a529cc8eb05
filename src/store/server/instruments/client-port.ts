// Through which port of this node a client came: what it is told depends on it.

import type { Settings } from '../settings/settings.js';

export interface Connected {
  /** `address:port`. */
  readonly local: string;
}

/** `port` is 0 for none. */
export function cameThrough({ local }: Connected, port: number): boolean {
  return port !== 0 && local.endsWith(`:${port}`);
}

/** A member as this client reaches it: with TLS, at its port with TLS. */
export function reachedBy<M extends { readonly port: number; readonly tlsPort: number }>(
  client: Connected,
  { values }: Settings,
  member: M,
): M {
  if (!cameThrough(client, values.tlsPort)) return member;
  return { ...member, port: member.tlsPort || member.port };
}

/**
 * For HELLO and INFO. StackExchange.Redis takes only a
 * node that says `sentinel` for a Sentinel.
 */
export function modeFor(client: Connected, { values }: Settings, isSharded: boolean): string {
  if (cameThrough(client, values.sentinelPort)) return 'sentinel';
  return values.clusterEnabled || isSharded ? 'cluster' : 'standalone';
}
