// Finds the Redis or Valkey server that the URL of `import` or `export` names.

import { parseStoreUrl } from '../../client/connection/store-url.js';
import { formatEndpoint } from '../../config/endpoint.js';
import { CliError } from '../frame/errors.js';
import type { NodeAddress, NodeCredentials } from '../frame/node-client.js';
import type { CliSession } from '../frame/session.js';
import { Sentinels } from './sentinels.js';

export interface SentinelOptions {
  readonly sentinelMaster?: string;
  readonly sentinelUser?: string;
  readonly sentinelPassword?: string;
}

export interface LocatedServer {
  readonly at: NodeAddress;
  /** The Sentinels that have named `at`, if any. */
  readonly sentinels: Sentinels | null;
  /** Its address, or its name at the Sentinels. */
  readonly name: string;
  readonly access: NodeCredentials;
  readonly db: number;
}

/** The URL's scheme is optional. With TLS, the server gets the same certificate options as Helios. */
export async function locateServer(
  session: CliSession,
  option: string,
  text: string,
  { sentinelMaster, sentinelUser, sentinelPassword }: SentinelOptions,
): Promise<LocatedServer> {
  const url = parseStoreUrl(text.includes('://') ? text : `redis://${text}`);
  if (typeof url === 'string') throw new CliError(`${option}: ${url}`);
  const { hosts, username, password, db } = url;
  if (hosts.length === 0) throw new CliError(`${option}: give the address of a server`);
  const access = { username, password, tls: url.tls ? session.certificates() : null };
  const sentinelAccess =
    sentinelPassword === undefined
      ? access
      : { ...access, username: sentinelUser ?? '', password: sentinelPassword };
  const sentinels =
    sentinelMaster === undefined
      ? null
      : await Sentinels.discover(hosts, sentinelAccess, sentinelMaster);
  const at = sentinels?.primary ?? hosts[0]!;
  return { at, sentinels, name: sentinelMaster ?? formatEndpoint(at), access, db };
}
