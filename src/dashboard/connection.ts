// The dashboard's API client. It starts with the node that served the page, and fails over to the
// other nodes.

import { type ActionName, type Request, requestOf } from './actions.js';
import { serializeBody } from './payload.js';

const READ_TIMEOUT_MS = 1500;
/** A longer timeout for writes, which wait for a quorum. */
const WRITE_TIMEOUT_MS = 30_000;
/** A mail node may take long, as for the purge of a login. */
const RELAY_TIMEOUT_MS = 60_000;
const TOKEN_STORAGE_KEY = 'helios-token';
const HTTP_UNAVAILABLE = 503;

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
  /** Base URLs with a trailing slash, starting with the current node. */
  #nodeUrls = [new URL('.', location.href).href];
  readonly #pageOriginUrl = this.#nodeUrls[0]!;
  /** The reads that wait for a response, with the node that each has asked. */
  readonly #pendingReads = new Map<AbortController, string>();

  /** The last valid mail token (mail/sealed-changes.tsx). It is kept only in memory. */
  mailToken = '';

  /** Updates the list of failover targets. */
  know(urls: readonly string[]): void {
    const others = urls.filter((url) => url !== '').map((url) => new URL('.', url).href);
    this.#nodeUrls = [...new Set([this.#nodeUrls[0]!, this.#pageOriginUrl, ...others])];
  }

  /** Rejects with an ApiError, or with a network error if no node is reachable. */
  async get<Answer>(path: string, msMax = READ_TIMEOUT_MS): Promise<Answer> {
    return (await (await this.#getWithFailover(path, msMax)).json()) as Answer;
  }

  async text(path: string): Promise<string> {
    return (await this.#getWithFailover(path, READ_TIMEOUT_MS)).text();
  }

  /** Downloads a file, with a longer timeout. */
  async file(path: string): Promise<Blob> {
    return (await this.#getWithFailover(path, WRITE_TIMEOUT_MS)).blob();
  }

  async #getWithFailover(path: string, msMax: number): Promise<Response> {
    let failure: unknown;
    for (const node of this.#nodeUrls) {
      const read = new AbortController();
      this.#pendingReads.set(read, node);
      try {
        const signal = AbortSignal.any([read.signal, AbortSignal.timeout(msMax)]);
        const answer = await this.#request(node, { path }, signal);
        this.#preferNode(node);
        return answer;
      } catch (error) {
        // Fail over on 503, which a node returns while it is starting.
        if (error instanceof ApiError && error.status !== HTTP_UNAVAILABLE) throw error;
        failure ??= error;
      } finally {
        this.#pendingReads.delete(read);
      }
    }
    throw failure;
  }

  /** Performs an action on the current node, or on the member with the URL `node`. */
  change<Answer>(
    name: ActionName,
    input: Readonly<Record<string, unknown>>,
    node?: string,
  ): Promise<Answer> {
    return this.#post(requestOf(name, input), node);
  }

  /** Sends a sealed request to a mail node. */
  relay(body: { claim: string; sealed: string }): Promise<{ sealed: string }> {
    const request = { method: 'POST', path: 'v1/mail/sealed-requests', body };
    return this.#post(request, undefined, RELAY_TIMEOUT_MS);
  }

  async logIn(credentials: Readonly<Record<string, string>>): Promise<void> {
    this.mailToken = '';
    const request = { method: 'POST', path: 'api/v1/auth/login', body: credentials };
    const { token } = await this.#post<{ token: string }>(request);
    sessionStorage.setItem(TOKEN_STORAGE_KEY, token);
  }

  async logOut(): Promise<void> {
    this.mailToken = '';
    await this.#post({ method: 'POST', path: 'api/v1/auth/logout', body: {} });
    sessionStorage.removeItem(TOKEN_STORAGE_KEY);
  }

  /** Never retries on another node, because the action may already have been applied. */
  async #post<Answer>(
    request: Request,
    node = this.#nodeUrls[0]!,
    msMax = WRITE_TIMEOUT_MS,
  ): Promise<Answer> {
    try {
      const signal = AbortSignal.timeout(msMax);
      const answer = await this.#request(new URL('.', node).href, request, signal);
      return (await answer.json()) as Answer;
    } catch (error) {
      if (error instanceof ApiError) throw error;
      throw new Error('No response. The action may still complete; check before you retry.');
    }
  }

  /** Yields the events of a stream until it ends. Rejects like `get`. */
  async *events(
    path: string,
    signal: AbortSignal,
  ): AsyncGenerator<{ type: string; data: unknown }> {
    const answer = await this.#request(this.#nodeUrls[0]!, { path }, signal);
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

  /** Reads that still wait for the previous node fail over too, however long their timeout is. */
  #preferNode(node: string): void {
    const [previous] = this.#nodeUrls;
    if (node === previous) return;
    this.#nodeUrls = [...new Set([node, ...this.#nodeUrls])];
    for (const [read, asked] of this.#pendingReads) if (asked === previous) read.abort();
  }

  async #request(
    node: string,
    request: Pick<Request, 'path'> & Partial<Request>,
    signal: AbortSignal,
  ): Promise<Response> {
    const { method = 'GET', path, body } = request;
    const token = sessionStorage.getItem(TOKEN_STORAGE_KEY);
    const answer = await fetch(new URL(path, node), {
      method,
      headers: {
        ...(body === undefined ? {} : { 'content-type': 'application/json' }),
        ...(token === null ? {} : { authorization: `Bearer ${token}` }),
      },
      ...(body === undefined ? {} : { body: serializeBody(body) }),
      signal,
    });
    if (answer.ok) return answer;
    if (answer.status === 401 && token !== null) {
      // The token has expired. Retry without it, because a cookie may hold a newer session.
      sessionStorage.removeItem(TOKEN_STORAGE_KEY);
      return this.#request(node, request, signal);
    }
    const { error } = (await answer.json().catch(() => ({}))) as { error?: string };
    // Strip the machine-readable error code.
    const text = error?.replace(/^[A-Z]+ (?=[A-Z])/, '');
    throw new ApiError(answer.status, text ?? `the node answered ${answer.status}`);
  }
}

export const api = new ApiConnection();
