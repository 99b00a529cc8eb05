// Requests to the cluster. They go to the node that served the page. When it does not answer, they
// go to another one.

import { type ActionName, type Request, requestOf } from './actions.js';
import { bodyOf } from './payload.js';

const ANSWER_MS_MAX = 1500;
/** A change waits for the cluster. */
const CHANGE_MS_MAX = 30_000;
const TOKEN = 'helios-token';
const UNAVAILABLE = 503;

/** The answer was an error. */
export class ApiError extends Error {
  readonly status: number;
  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

export class ApiConnection {
  /** Addresses that end with a slash. The one in use is the first. */
  #nodes = [new URL('.', location.href).href];
  readonly #home = this.#nodes[0]!;

  /** To be used when the present one fails. */
  know(urls: readonly string[]): void {
    const others = urls.filter((url) => url !== '').map((url) => new URL('.', url).href);
    this.#nodes = [...new Set([this.#nodes[0]!, this.#home, ...others])];
  }

  /** Rejects with a Refusal, or with another error if no node answers. */
  async get<Answer>(path: string, msMax = ANSWER_MS_MAX): Promise<Answer> {
    return (await (await this.#first(path, msMax)).json()) as Answer;
  }

  async text(path: string): Promise<string> {
    return (await this.#first(path, ANSWER_MS_MAX)).text();
  }

  /** The same for what may be large. */
  async file(path: string): Promise<Blob> {
    return (await this.#first(path, CHANGE_MS_MAX)).blob();
  }

  async #first(path: string, msMax: number): Promise<Response> {
    let failure: unknown;
    for (const node of this.#nodes) {
      try {
        const answer = await this.#ask(node, { path }, msMax);
        this.#use(node);
        return answer;
      } catch (error) {
        // A node that has just started serves nobody yet, and the others do.
        if (error instanceof ApiError && error.status !== UNAVAILABLE) throw error;
        failure ??= error;
      }
    }
    throw failure;
  }

  /** `node`: a member's url. */
  change<Answer>(
    name: ActionName,
    input: Readonly<Record<string, unknown>>,
    node?: string,
  ): Promise<Answer> {
    return this.#post(requestOf(name, input), node);
  }

  async logIn(credentials: Readonly<Record<string, string>>): Promise<void> {
    const request = { method: 'POST', path: 'api/v1/auth/login', body: credentials };
    const { token } = await this.#post<{ token: string }>(request);
    sessionStorage.setItem(TOKEN, token);
  }

  async logOut(): Promise<void> {
    await this.#post({ method: 'POST', path: 'api/v1/auth/logout', body: {} });
    sessionStorage.removeItem(TOKEN);
  }

  /** Not repeated at another node, since it may have been done. */
  async #post<Answer>(request: Request, node = this.#nodes[0]!): Promise<Answer> {
    try {
      const answer = await this.#ask(new URL('.', node).href, request, CHANGE_MS_MAX);
      return (await answer.json()) as Answer;
    } catch (error) {
      if (error instanceof ApiError) throw error;
      throw new Error('No response. The action may still complete; check before you retry.');
    }
  }

  /** Yields the events of a stream until it ends. Rejects like `get`. */
  async *events(path: string): AsyncGenerator<{ type: string; data: unknown }> {
    const answer = await this.#ask(this.#nodes[0]!, { path }, null);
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

  #use(node: string): void {
    if (node !== this.#nodes[0]) this.#nodes = [...new Set([node, ...this.#nodes])];
  }

  /** Without a method it reads. */
  async #ask(
    node: string,
    request: Pick<Request, 'path'> & Partial<Request>,
    msMax: number | null,
  ): Promise<Response> {
    const { method = 'GET', path, body } = request;
    const token = sessionStorage.getItem(TOKEN);
    const answer = await fetch(new URL(path, node), {
      method,
      headers: {
        ...(body === undefined ? {} : { 'content-type': 'application/json' }),
        ...(token === null ? {} : { authorization: `Bearer ${token}` }),
      },
      ...(body === undefined ? {} : { body: bodyOf(body) }),
      ...(msMax === null ? {} : { signal: AbortSignal.timeout(msMax) }),
    });
    if (answer.ok) return answer;
    if (answer.status === 401 && token !== null) {
      // It has ended. There may be a newer login in a cookie.
      sessionStorage.removeItem(TOKEN);
      return this.#ask(node, request, msMax);
    }
    const { error } = (await answer.json().catch(() => ({}))) as { error?: string };
    // The first word is for programs.
    const text = error?.replace(/^[A-Z]+ (?=[A-Z])/, '');
    throw new ApiError(answer.status, text ?? `the node answered ${answer.status}`);
  }
}
