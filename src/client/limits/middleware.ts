// Applies a RateLimiter to the requests of node:http, Express, or any framework built on them.

import type { IncomingMessage, ServerResponse } from 'node:http';
import { clientNetwork } from '../../base/ip-address.js';
import { aFunction, kindOf, type OptionKinds, warnOnce } from '../../base/options.js';
import { pause } from '../../platform/deadline.js';
import { libraryClock } from '../../platform/library-clock.js';
import { checkStrictly, limiterError } from './options.js';
import { RateLimiter, type RateLimitKey } from './rate-limiter.js';
import type { RateLimitResult } from './result.js';

export interface RateLimitMiddlewareOptions<Request, Response> {
  /** Whom to charge. The client's address stands in for a missing key. Default: clientAddress */
  readonly key: (request: Request) => MaybeKey | Promise<MaybeKey>;
  /** Default: 1 */
  readonly cost: (request: Request) => number | Promise<number>;
  /** Writes the response to a refused request. Its status and header fields are already set. */
  readonly onRefused: (request: Request, response: Response, result: RateLimitResult) => unknown;
}

/** What node:http has for a header field is accepted as it is. */
type MaybeText = string | number | readonly string[] | null | undefined;
type MaybeKey = MaybeText | Readonly<Record<string, MaybeText>>;

/** Resolves with true if the request may proceed. Errors go to `next`, or else reject. */
export type RateLimitMiddleware<Request, Response> = (
  request: Request,
  response: Response,
  next?: (error?: unknown) => void,
) => Promise<boolean>;

const OPTION_KINDS: OptionKinds<RateLimitMiddlewareOptions<never, never>> = {
  key: aFunction,
  cost: aFunction,
  onRefused: aFunction,
};
const IPV6_PREFIX = 64;

/**
 * The client's IP address as a key. All addresses of an IPv6 /64 network count as one client. It
 * follows Express's `trust proxy` setting, and otherwise ignores what the client claims.
 */
export function clientAddress(request: IncomingMessage): string {
  const { socket, headers } = request;
  const { ip = socket.remoteAddress ?? '' } = request as { readonly ip?: string };
  const forwarded = headers['x-forwarded-for'];
  if (forwarded !== undefined && ip === socket.remoteAddress && !forwarded.includes(ip)) {
    warnOnce(
      'a request has X-Forwarded-For, but is rate-limited by the address of its sender. Behind a ' +
        "proxy, all clients share one limit; set Express's `trust proxy`, or the option `key`",
    );
  }
  // Some load balancers append the client's port.
  const [, ipv6, ipv4] = /^(?:\[(.+)\]|([\d.]+)):\d+$/.exec(ip) ?? [];
  return clientNetwork(ipv6 ?? ipv4 ?? ip, IPV6_PREFIX);
}

/**
 * Answers a refused request with 429, or with 503 if the limiter fails closed. The result is in
 * `request.rateLimit`. For Express's types in the callbacks, write `rateLimit<Request, Response>`.
 *
 * @throws `E_CONFIG` if an argument is invalid.
 * @example
 * app.use('/api', rateLimit(limiter, { key: (request) => request.headers['x-api-key'] }));
 */
export function rateLimit<
  Request extends IncomingMessage = IncomingMessage,
  Response extends ServerResponse = ServerResponse,
>(
  limiter: RateLimiter,
  options: Partial<RateLimitMiddlewareOptions<Request, Response>> = {},
): RateLimitMiddleware<Request, Response> {
  if (!(limiter instanceof RateLimiter)) {
    throw limiterError('expected rateLimit(new RateLimiter(store, name, options))');
  }
  const { key, cost, onRefused = refuse } = checkStrictly(options, OPTION_KINDS) as typeof options;
  const admit = async (request: Request, response: Response): Promise<boolean> => {
    const result = await limiter.take(
      key === undefined ? clientAddress(request) : completeKey(await key(request), request),
      cost && { cost: await cost(request) },
    );
    Object.assign(request, { rateLimit: result });
    if (response.headersSent) return result.allowed;
    setFields(response, limiter.name, result);
    if (result.delayMs > 0) await pause(libraryClock, result.delayMs);
    if (result.allowed) return true;
    response.statusCode = result.reason === 'unavailable' ? 503 : 429;
    await onRefused(request, response, result);
    return false;
  };
  return async (request, response, next) => {
    if (next === undefined) return admit(request, response);
    const isAllowed = await admit(request, response).catch((error: unknown) => {
      next(error);
      return false;
    });
    if (isAllowed) next();
    return isAllowed;
  };
}

function completeKey(given: MaybeKey, request: IncomingMessage): RateLimitKey {
  const complete = (text: MaybeText): string | number => {
    // No header field contains a line break, so no key can pose as an address.
    if (text === undefined || text === null || text === '') return `\n${clientAddress(request)}`;
    return Array.isArray(text) ? text.join(', ') : (text as string | number);
  };
  if (kindOf(given) !== 'an object') return complete(given as MaybeText);
  const fields = Object.entries(given as Record<string, MaybeText>);
  return Object.fromEntries(fields.map(([by, text]) => [by, complete(text)]));
}

/** The fields of the IETF's RateLimit draft, and the older X-RateLimit fields. */
function setFields(response: ServerResponse, name: string, result: RateLimitResult): void {
  const { limit, remaining, resetMs, retryAfterMs, reason } = result;
  const seconds = (ms: number): number => Math.ceil(ms / 1_000);
  if (reason !== null && reason !== 'cost')
    response.setHeader('Retry-After', seconds(retryAfterMs));
  if (reason === 'unavailable') return;
  response.appendHeader('RateLimit-Policy', `"${name}";q=${limit.max};w=${seconds(limit.perMs)}`);
  response.appendHeader('RateLimit', `"${name}";r=${remaining};t=${seconds(resetMs)}`);
  // These fields have room for one limiter, so a stricter one before this one keeps them.
  if (reason === null && Number(response.getHeader('X-RateLimit-Remaining')) < remaining) return;
  response.setHeader('X-RateLimit-Limit', limit.max);
  response.setHeader('X-RateLimit-Remaining', remaining);
  response.setHeader('X-RateLimit-Reset', seconds(libraryClock.now() + resetMs));
}

function refuse(_: IncomingMessage, response: ServerResponse, { reason }: RateLimitResult): void {
  response.setHeader('Content-Type', 'text/plain; charset=utf-8');
  response.end(reason === 'unavailable' ? 'Service Unavailable\n' : 'Too Many Requests\n');
}
