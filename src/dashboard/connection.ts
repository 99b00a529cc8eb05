// The dashboard's API client and its session. members.ts decides which member it talks to.

import type { ApiUser } from '../gateway/api-types.js';
import { type ActionRoute, type Request, requestOf } from './actions.js';
import { members, PAGE_URL, READ_TIMEOUT_MS } from './members.js';
import { serializeBody } from './payload.js';

/** A longer timeout for writes, which wait for a quorum. */
const WRITE_TIMEOUT_MS = 30_000;
const TOKEN_STORAGE_KEY = 'helios-token';
const REVOCATION_RETRY_MS = 2000;
const WHO_AM_I = { path: 'api/v1/auth/me' };

type ApiRequest = Pick<Request, 'path'> & Partial<Request>;

/** An HTTP error response from the API. */
export class ApiError extends Error {
  readonly status: number;
  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

export function hasStatus(error: unknown, ...statuses: readonly number[]): boolean {
  return error instanceof ApiError && statuses.includes(error.status);
}

class ApiConnection {
  /** Secrets that the user has entered, by name. They stay in memory until the session ends. */
  readonly secrets = new Map<string, string>();

  /** Rejects with an ApiError, or with another error if no member answers. */
  async get<Answer>(path: string, msMax = READ_TIMEOUT_MS): Promise<Answer> {
    return (await (await this.#withFailover({ path }, msMax)).json()) as Answer;
  }

  async text(path: string): Promise<string> {
    return (await this.#withFailover({ path }, READ_TIMEOUT_MS)).text();
  }

  /** Downloads a file, with a longer timeout. */
  async file(path: string): Promise<Blob> {
    return (await this.#withFailover({ path }, WRITE_TIMEOUT_MS)).blob();
  }

  async #withFailover(request: ApiRequest, msMax: number): Promise<Response> {
    return checked(await members.ask((url, signal) => sendInSession(url, request, signal), msMax));
  }

  /** Performs an action on the current node, or on the member with the URL `node`. */
  change<Answer>(
    route: ActionRoute,
    input: Readonly<Record<string, unknown>>,
    { node, msMax }: { node?: string; msMax?: number } = {},
  ): Promise<Answer> {
    return this.#post(requestOf(route, input), node, msMax);
  }

  async user(): Promise<ApiUser> {
    return keepToken(await this.get<ApiUser>(WHO_AM_I.path));
  }

  async logIn(credentials: Readonly<Record<string, string>>): Promise<void> {
    this.secrets.clear();
    const request = { method: 'POST', path: 'api/v1/auth/login', body: credentials };
    // Only the node that has issued a code accepts it.
    if ('code' in credentials) keepToken(await this.#post<ApiUser>(request, PAGE_URL));
    else keepToken(await (await this.#withFailover(request, WRITE_TIMEOUT_MS)).json());
  }

  /** Removes the session from this tab, and its cookie from the browser. */
  async forgetSession(): Promise<void> {
    const request = { method: 'DELETE', path: 'api/v1/auth/cookie' };
    await send(PAGE_URL, request, AbortSignal.timeout(READ_TIMEOUT_MS), null).catch(() => {});
    this.secrets.clear();
    sessionStorage.removeItem(TOKEN_STORAGE_KEY);
  }

  /** Retries until the cluster has revoked the current session. */
  async revokeSession(): Promise<void> {
    const token = sessionStorage.getItem(TOKEN_STORAGE_KEY);
    const request = { method: 'POST', path: 'api/v1/auth/logout', body: {} };
    const revoke = (url: string, signal: AbortSignal) => send(url, request, signal, token);
    for (;;) {
      const answer = await members.ask(revoke, WRITE_TIMEOUT_MS).catch(() => null);
      if (answer?.ok || answer?.status === 401) return;
      await new Promise((resolve) => setTimeout(resolve, REVOCATION_RETRY_MS));
    }
  }

  /** Never retries on another node, because the action may already have been applied. */
  async #post<Answer>(request: Request, node?: string, msMax = WRITE_TIMEOUT_MS): Promise<Answer> {
    const url = new URL('.', node ?? (await members.choose(msMax))).href;
    if (node !== undefined) await members.verify(url, AbortSignal.timeout(msMax));
    try {
      const answer = await checked(await sendInSession(url, request, AbortSignal.timeout(msMax)));
      return (await answer.json()) as Answer;
    } catch (error) {
      if (error instanceof ApiError) throw error;
      throw new Error('No response. The action may still complete; check before you retry.');
    }
  }

  /** Yields the events of a stream until it ends, or the page leaves its member. */
  async *events(
    path: string,
    stop: AbortSignal,
    onOpen: () => void,
  ): AsyncGenerator<{ type: string; data: unknown }> {
    const url = await members.choose();
    const signal = AbortSignal.any([stop, members.left]);
    const answer = await checked(await sendInSession(url, { path }, signal));
    onOpen();
    const reader = answer.body!.pipeThrough(new TextDecoderStream()).getReader();
    let text = '';
    for (;;) {
      const { done, value } = await reader.read();
      if (done) return;
      const blocks = (text + value).split('\n\n');
      text = blocks.pop()!;
      for (const block of blocks) {
        const field = (name: string): string | undefined =>
          new RegExp(`^${name}: ?(.*)$`, 'm').exec(block)?.[1];
        const data = field('data');
        if (data !== undefined) yield { type: field('event') ?? '', data: JSON.parse(data) };
      }
    }
  }
}

/** A cookie reaches only the page's own host, so a tab needs the token for the other members. */
function keepToken(user: ApiUser): ApiUser {
  if (user.token !== undefined) sessionStorage.setItem(TOKEN_STORAGE_KEY, user.token);
  return user;
}

function send(url: string, request: ApiRequest, signal: AbortSignal, token: string | null) {
  const { method = 'GET', path, body } = request;
  return fetch(new URL(path, url), {
    method,
    // Chrome's cache would hold a read until the same read of another tab has finished.
    cache: 'no-store',
    headers: {
      ...(body === undefined ? {} : { 'content-type': 'application/json' }),
      ...(token === null ? {} : { authorization: `Bearer ${token}` }),
    },
    ...(body === undefined ? {} : { body: serializeBody(body) }),
    signal,
  });
}

async function sendInSession(url: string, request: ApiRequest, signal: AbortSignal) {
  const token = sessionStorage.getItem(TOKEN_STORAGE_KEY);
  const answer = await send(url, request, signal, token);
  if (answer.status !== 401 || token === null) return answer;
  // The token has expired, but the cookie may hold a newer session.
  if (sessionStorage.getItem(TOKEN_STORAGE_KEY) === token)
    sessionStorage.removeItem(TOKEN_STORAGE_KEY);
  const user = await send(url, WHO_AM_I, signal, null);
  if (!user.ok) return answer;
  return send(url, request, signal, keepToken(await user.json()).token ?? null);
}

async function checked(answer: Response): Promise<Response> {
  if (answer.ok) return answer;
  const { error } = (await answer.json().catch(() => ({}))) as { error?: string };
  // Strip the machine-readable error code.
  const text = error?.replace(/^[A-Z]+ (?=[A-Z])/, '');
  throw new ApiError(answer.status, text ?? `the node answered ${answer.status}`);
}

export const api = new ApiConnection();
