// The HTTP router of all daemons: finds a request's route by method and path. HEAD matches GET.

import type { HTTPMethod, HTTPVersion, Instance } from 'find-my-way';
import { HttpError } from '../platform/http/http.js';

export interface Routable {
  readonly method: string;
  /** `{name}` matches any one segment. A literal segment takes precedence. */
  readonly path: string;
}

interface Match<Route> {
  readonly route: Route;
  /** The decoded path parameters. */
  readonly fields: Readonly<Record<string, string>>;
}

export class Router<Route extends Routable> {
  readonly #routes: readonly Route[];
  readonly #notFoundMessage: (path: string) => string;
  /** Built for the first request, to keep the library out of a daemon's start. */
  #tree: Promise<Instance<HTTPVersion.V1>> | undefined;

  /** `notFound` returns the error message for an unknown path. */
  constructor(routes: readonly Route[], notFound: (path: string) => string = () => 'not found') {
    this.#routes = routes;
    this.#notFoundMessage = notFound;
  }

  /** Null if no route matches. */
  async match(method: string, path: string): Promise<Match<Route> | null> {
    this.#tree ??= buildTree(this.#routes);
    const verb = (method === 'HEAD' ? 'GET' : method) as HTTPMethod;
    // The library would cut the path at a `#`, and so name another key or queue.
    const found = (await this.#tree).find(verb, path.replaceAll('#', '%23'));
    return found && { route: found.store, fields: found.params as Record<string, string> };
  }

  /** Like match(), but rejects with an HttpError with status 400, 404 or 405 if no route matches. */
  async find(method: string, path: string): Promise<Match<Route>> {
    const match = await this.match(method, path);
    if (match !== null) return match;
    checkPercentEncoding(path);
    const allowed = [];
    for (const other of new Set(this.#routes.map((route) => route.method))) {
      if ((await this.match(other, path)) !== null) allowed.push(other);
    }
    const allow = allowed.join(', ');
    if (allow === '') throw new HttpError(404, this.#notFoundMessage(path));
    throw new HttpError(405, `${path} does not support ${method}; expected ${allow}`, { allow });
  }
}

async function buildTree(routes: readonly Routable[]): Promise<Instance<HTTPVersion.V1>> {
  const { default: findMyWay } = await import('find-my-way');
  const tree = findMyWay({ maxParamLength: Number.POSITIVE_INFINITY });
  for (const route of routes) {
    tree.on(route.method as HTTPMethod, route.path.replace(/\{(\w+)\}/g, ':$1'), () => {}, route);
  }
  return tree;
}

function checkPercentEncoding(path: string): void {
  try {
    decodeURIComponent(path);
  } catch {
    throw new HttpError(400, `the path ${path} is not valid percent-encoding`);
  }
}
