// Finds the address by which a request is limited, and refuses one that would defeat the limit.

import { clientNetwork } from '../../base/addresses/ip-address.js';
import { warnOnce } from '../../base/library/options.js';
import { limiterError } from './options.js';

/** The parts of a request that show its sender. Each framework has some of them. */
interface RequestOrigin {
  readonly socket?: {
    readonly remoteAddress?: string;
    readonly localAddress?: string;
    readonly destroyed?: boolean;
  };
  readonly headers?: { readonly 'x-forwarded-for'?: string };
  /** Express and Fastify derive this from their proxy settings. */
  readonly ip?: string;
  /** Express */
  readonly app?: object;
  /** Fastify */
  readonly server?: object;
  readonly raw?: object;
  /** Hono on Node.js */
  readonly env?: { readonly incoming?: RequestOrigin };
}

export const IPV6_PREFIX = 64;
const FORGED_CLIENT = '192.0.2.1';
/** More hops than any real chain of proxies has. */
const FORGED_CHAIN = FORGED_CLIENT + ', 192.0.2.2'.repeat(32);

const safeApplications = new WeakSet<object>();

/**
 * The client's IP address as a key. All addresses of an IPv6 /64 network count as one client. It
 * follows the proxy settings of Express and Fastify, and otherwise ignores what the client claims.
 *
 * @throws `E_CONFIG` if the request has no address, or if the application trusts every proxy.
 */
export function clientAddress(request: object): string {
  const origin = (request as RequestOrigin).env?.incoming ?? (request as RequestOrigin);
  const { socket, headers, ip = socket?.remoteAddress } = origin;
  requireLimitedTrust(origin);
  if (!ip) return keyWithoutAddress(socket);
  const forwarded = headers?.['x-forwarded-for'];
  if (forwarded !== undefined && ip === socket?.remoteAddress && !forwarded.includes(ip)) {
    warnOnce(
      'a request has X-Forwarded-For, but is rate-limited by the address of its sender. Behind a ' +
        'proxy, all clients share one limit; set `trust proxy`, `trustProxy` or the option `key`',
    );
  }
  // Some load balancers append the client's port.
  const [, ipv6, ipv4] = /^(?:\[(.+)\]|([\d.]+)):\d+$/.exec(ip) ?? [];
  return clientNetwork(ipv6 ?? ipv4 ?? ip, IPV6_PREFIX);
}

function keyWithoutAddress(socket: RequestOrigin['socket']): string {
  // Any client can cause this by hanging up, so it must not throw into the application.
  if (socket?.destroyed || socket?.localAddress !== undefined) {
    warnOnce('a client disconnected before its address was read; such requests share one limit');
    return 'disconnected';
  }
  throw limiterError(
    'the request has no client address, as on a Unix socket or in a fetch Request; expected the ' +
      'option `key` to return a key, or a proxy that the framework trusts',
  );
}

/** Fastify does not expose its setting, so this asks the framework what a forged header yields. */
function requireLimitedTrust(request: RequestOrigin): void {
  const application = request.app ?? request.server;
  if (application === undefined || safeApplications.has(application)) return;
  const headers = { value: { ...request.headers, 'x-forwarded-for': FORGED_CHAIN } };
  const raw = { value: Object.create(request.raw ?? request, { headers }) };
  if (Object.create(request, { headers, raw }).ip === FORGED_CLIENT) {
    throw limiterError(
      '`trust proxy` or `trustProxy` is true, so a client can choose its own address; expected ' +
        "the proxies' subnet, a hop count in Express, or the option `key`",
    );
  }
  safeApplications.add(application);
}
