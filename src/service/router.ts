// The HTTP router of all daemons: finds a request's route by method and path. HEAD matches GET.

import { HttpError } from '../platform/http.js';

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

/** A node in the tree of path segments. */
interface TrieNode<Route> {
  readonly named: Map<string, TrieNode<Route>>;
  any: TrieNode<Route> | null;
  /** The routes that end at this node, by HTTP method. */
  readonly routes: Map<string, Route>;
}

function newNode<Route>(): TrieNode<Route> {
  return { named: new Map(), any: null, routes: new Map() };
}

export class Router<Route extends Routable> {
  readonly #root = newNode<Route>();
  readonly #notFoundMessage: (path: string) => string;

  /** `notFound` returns the error message for an unknown path. */
  constructor(routes: readonly Route[], notFound: (path: string) => string = () => 'not found') {
    this.#notFoundMessage = notFound;
    for (const route of routes) this.#addRoute(route);
  }

  /** Null if no route matches. Throws an HttpError with status 400 for a malformed parameter. */
  match(method: string, path: string): Match<Route> | null {
    const segments = segmentsOf(path);
    const route = this.#nodeAt(segments)?.routes.get(method === 'HEAD' ? 'GET' : method);
    if (route === undefined) return null;
    const fields: Record<string, string> = {};
    for (const [at, pattern] of segmentsOf(route.path).entries()) {
      if (pattern.startsWith('{')) fields[pattern.slice(1, -1)] = decodeSegment(segments[at]!);
    }
    return { route, fields };
  }

  /** Like match(), but throws an HttpError with status 404 or 405 if no route matches. */
  find(method: string, path: string): Match<Route> {
    const match = this.match(method, path);
    if (match !== null) return match;
    const allow = [...(this.#nodeAt(segmentsOf(path))?.routes.keys() ?? [])].join(', ');
    if (allow === '') throw new HttpError(404, this.#notFoundMessage(path));
    throw new HttpError(405, `${path} does not support ${method}; expected ${allow}`, { allow });
  }

  #nodeAt(segments: readonly string[]): TrieNode<Route> | null {
    let at: TrieNode<Route> | null = this.#root;
    for (const segment of segments) {
      at = at.named.get(segment) ?? at.any;
      if (at === null) break;
    }
    return at;
  }

  #addRoute(route: Route): void {
    let at = this.#root;
    for (const segment of segmentsOf(route.path)) {
      if (segment.startsWith('{')) {
        at.any ??= newNode<Route>();
        at = at.any;
      } else {
        const next = at.named.get(segment) ?? newNode<Route>();
        at.named.set(segment, next);
        at = next;
      }
    }
    at.routes.set(route.method, route);
  }
}

function segmentsOf(path: string): string[] {
  return path.split('/').slice(1);
}

function decodeSegment(segment: string): string {
  try {
    return decodeURIComponent(segment);
  } catch {
    throw new HttpError(400, `the path has ${segment}, which is not valid percent-encoding`);
  }
}
