// Applies a RateLimiter to the requests of node:http, Express, Fastify, Hono and fetch handlers.

import type { IncomingMessage, ServerResponse } from 'node:http';
import { aFunction, kindOf, type OptionKinds } from '../../base/library/options.js';
import { pause } from '../../platform/time/deadline.js';
import { libraryClock } from '../platform/library-clock.js';
import { clientAddress } from './client-address.js';
import { addFields, type HeaderFields } from './header-fields.js';
import { checkStrictly, limiterError } from './options.js';
import { RateLimiter, type RateLimitKey } from './rate-limiter.js';
import type { RateLimitResult } from './result.js';

export interface RateLimitMiddlewareOptions<Req, Res> {
  /** Whom to charge. The client's address stands in for a missing key. Default: clientAddress */
  readonly key: (request: Req) => MaybeKey | Promise<MaybeKey>;
  /** Default: 1 */
  readonly cost: (request: Req) => number | Promise<number>;
  /**
   * Writes the response to a refused request, whose status and header fields are already set. In
   * Hono or a fetch handler, it gets the default Response, and may return another. A status of
   * 200 in that Response is replaced with the refusal's status.
   */
  readonly onRefused: (request: Req, response: Res, result: RateLimitResult) => unknown;
}

/** What node:http has for a header field is accepted as it is. */
type MaybeText = string | number | readonly string[] | null | undefined;
type MaybeKey = MaybeText | Readonly<Record<string, MaybeText>>;

export interface RateLimitMiddleware<Req, Res> {
  /** For a fetch Request or Hono's context. Resolves with the response of `handler`, or a refusal. */
  (request: Req, handler: () => Response | Promise<unknown>): Promise<Response>;
  /** Resolves with true if the request may proceed. Errors go to `next`, or else reject. */
  (request: Req, response: Res, next?: (error?: never) => void): Promise<boolean>;
  /** For Fastify's `preParsing`, whose types take the middleware for an async hook. */
  (request: Req, reply: Res, payload: NodeJS.ReadableStream): Promise<unknown>;
}

interface FastifyReply {
  readonly raw: ServerResponse;
  statusCode: number;
  send(text: string): unknown;
}

const OPTION_KINDS: OptionKinds<RateLimitMiddlewareOptions<never, never>> = {
  key: aFunction,
  cost: aFunction,
  onRefused: aFunction,
};

/**
 * Answers a refused request with 429, or with 503 if the limiter fails closed. The result is in
 * `request.rateLimit`. For a framework's types in the callbacks, write `rateLimit<Req, Res>`.
 *
 * @throws `E_CONFIG` if an argument is invalid.
 * @example
 * app.use('/api', rateLimit(limiter, { key: (request) => request.headers['x-api-key'] }));
 */
export function rateLimit<Req extends object = IncomingMessage, Res = ServerResponse>(
  limiter: RateLimiter,
  options: Partial<RateLimitMiddlewareOptions<Req, Res>> = {},
): RateLimitMiddleware<Req, Res> {
  if (!(limiter instanceof RateLimiter)) {
    throw limiterError('expected rateLimit(new RateLimiter(store, name, options))');
  }
  const { key, cost, onRefused } = checkStrictly(options, OPTION_KINDS) as typeof options;

  async function check(request: Req): Promise<[result: RateLimitResult, decidedAt: number]> {
    const result = await limiter.take(
      key === undefined ? clientAddress(request) : completeKey(await key(request), request),
      cost && { cost: await cost(request) },
    );
    const decidedAt = libraryClock.now();
    Object.assign(request, { rateLimit: result });
    if (result.delayMs > 0) await pause(libraryClock, result.delayMs);
    return [result, decidedAt];
  }

  async function admit(request: Req, response: ServerResponse | FastifyReply): Promise<boolean> {
    const raw = (response as FastifyReply | undefined)?.raw ?? (response as ServerResponse);
    if (typeof raw?.setHeader !== 'function') {
      throw limiterError('expected limit(request, response), or limit(request, handler) for fetch');
    }
    const [result, decidedAt] = await check(request);
    if (raw.headersSent) return result.allowed;
    addFields(fieldsOf(raw), limiter.name, result, decidedAt);
    if (result.allowed) return true;
    const { status, text } = refusalOf(result);
    response.statusCode = status;
    if (onRefused !== undefined) await onRefused(request, response as Res, result);
    else if ('raw' in response) response.send(text);
    else response.setHeader('Content-Type', 'text/plain; charset=utf-8').end(text);
    return false;
  }

  async function serveFetch(request: Req, handler: () => unknown): Promise<Response> {
    const [result, decidedAt] = await check(request);
    // Hono's `next` returns no response. Hono copies the fields of `res` to the final one instead.
    const hono = request as { res?: Response };
    const honoFields = hono.res?.headers;
    if (honoFields) addFields(honoFields, limiter.name, result, decidedAt);
    const pending = result.allowed ? handler() : refuseFetch(request, result, onRefused);
    const answer = (await pending) as Response;
    if (honoFields) {
      if (result.allowed) return answer;
      // Hono skips this assignment, which does the copying, if no other handler matches the path.
      hono.res = answer;
      return hono.res;
    }
    // The fields of a redirect or of a fetched response are immutable.
    const response = new Response(answer.body, answer);
    addFields(response.headers, limiter.name, result, decidedAt);
    return response;
  }

  return middlewareOf(admit, serveFetch);
}

/** Tells the frameworks apart by the arguments that they pass. */
function middlewareOf<Req, Res>(
  admit: (request: Req, response: ServerResponse | FastifyReply) => Promise<boolean>,
  serveFetch: (request: Req, handler: () => unknown) => Promise<Response>,
): RateLimitMiddleware<Req, Res> {
  return ((
    request: Req,
    second: ServerResponse | FastifyReply | (() => unknown),
    third?: unknown,
    // Express would take a function of four parameters for an error handler.
    ...rest: unknown[]
  ) => {
    if (typeof second === 'function') return serveFetch(request, second);
    // Fastify's `preParsing` passes the body's stream before its callback.
    const next = typeof third === 'function' ? third : rest[0];
    if (typeof next !== 'function') return admit(request, second);
    const proceed = (isAllowed: boolean): boolean => {
      if (isAllowed) next();
      return isAllowed;
    };
    const admitted = admit(request, second).then(proceed, (error: unknown) => {
      next(error);
      return false;
    });
    // Fastify would run the route once a returned promise resolves, even after a refusal.
    return 'raw' in second ? undefined : admitted;
  }) as RateLimitMiddleware<Req, Res>;
}

async function refuseFetch<Req, Res>(
  request: Req,
  result: RateLimitResult,
  onRefused: RateLimitMiddlewareOptions<Req, Res>['onRefused'] | undefined,
): Promise<unknown> {
  const { status, text } = refusalOf(result);
  const refusal = new Response(text, { status });
  const answer = ((await onRefused?.(request, refusal as Res, result)) ?? refusal) as Response;
  // 200 is the status of a Response that was given none.
  if (answer.status !== 200) return answer;
  return new Response(answer.body, { status, headers: answer.headers });
}

function completeKey(given: MaybeKey, request: object): RateLimitKey {
  const complete = (text: MaybeText): string | number => {
    // No header field contains a line break, so no key can pose as an address.
    if (text === undefined || text === null || text === '') return `\n${clientAddress(request)}`;
    return Array.isArray(text) ? text.join(', ') : (text as string | number);
  };
  if (kindOf(given) !== 'an object') return complete(given as MaybeText);
  const fields = Object.entries(given as Record<string, MaybeText>);
  return Object.fromEntries(fields.map(([by, text]) => [by, complete(text)]));
}

function fieldsOf(response: ServerResponse): HeaderFields {
  return {
    get: (name) => response.getHeader(name),
    set: (name, value) => response.setHeader(name, value),
    append: (name, value) => response.appendHeader(name, value),
  };
}

function refusalOf({ reason }: RateLimitResult): { status: number; text: string } {
  if (reason === 'unavailable') return { status: 503, text: 'Service Unavailable\n' };
  return { status: 429, text: 'Too Many Requests\n' };
}
