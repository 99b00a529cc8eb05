// Reads and validates a route's input from the path, the query and the body.

import { fieldProblems, PLAIN_MESSAGES } from '../base/text/field-problems.js';
import { HttpError, type HttpRequest } from '../platform/http/http.js';
import { parseLimitedJson } from '../service/json-limit.js';
import { bodyText } from './body-text.js';
import type { Route } from './route.js';
import { ignoredFields, ignoredHeader } from './unknown-fields.js';

const BODY_MAX_DEFAULT = 64 * 1024;

export interface Input {
  readonly input: unknown;
  /** The body; empty for GET. */
  readonly text: string;
  /** The unknown fields of a GET request, formatted as a header value; empty if there are none. */
  readonly ignored: string;
}

/** Rejects with an HttpError that names each invalid field and what was expected. */
export async function readInput(
  request: HttpRequest,
  route: Route,
  fields: Readonly<Record<string, string>>,
): Promise<Input> {
  const text = route.method === 'GET' ? '' : await bodyText(request, bodyMaxOf(route));
  let given = parseObject(text, route);
  let unused: string[] = [];
  if (request.query.size > 0) {
    const isInBody = route.method === 'POST' || route.method === 'PUT';
    if (isInBody) unused = [...request.query.keys()].map((name) => `${name} (not in the body)`);
    else given = withQuery(route, given, request.query);
  }
  const ignored = ignoredHeader([...unused, ...ignoredFields(route, given)]);
  if (route.method !== 'GET') {
    // A filter that is ignored widens a deletion, and an ignored option reports a false success.
    if (ignored !== '') throw new HttpError(400, `unknown fields: ${ignored}; nothing was changed`);
    for (const name in fields) refuseConflict(given, name, fields[name]!);
  }
  return validInput(route, Object.assign(given, fields), text, ignored);
}

function withQuery({ method }: Route, body: object, query: URLSearchParams): object {
  const all = { ...Object.fromEntries(query), ...body };
  if (method !== 'GET') for (const [name, value] of query) refuseConflict(all, name, value);
  return all;
}

/** The path, the query and the body may name a field more than once only if they agree. */
function refuseConflict(given: object, name: string, value: string): void {
  if (!Object.hasOwn(given, name) || Reflect.get(given, name) === value) return;
  throw new HttpError(400, `${name}: has two different values; nothing was changed`);
}

export function bodyMaxOf(route: Route): number {
  return route.bodyMax ?? BODY_MAX_DEFAULT;
}

/** Validates the fields and applies their defaults. Throws an HttpError. */
export function validInput(route: Route, fields: object, text: string, ignored = ''): Input {
  const parsed = route.input.safeParse(fields, PLAIN_MESSAGES);
  if (parsed.success) return { input: parsed.data, text, ignored };
  const hint = ignored === '' ? '' : `; unknown fields: ${ignored}`;
  throw new HttpError(400, fieldProblems(parsed.error) + hint);
}

function parseObject(text: string, { verbatim }: Route): object {
  if (text.trim() === '') return {};
  const value = parseLimitedJson(text, verbatim);
  if (typeof value === 'object' && value !== null && !Array.isArray(value)) return value;
  throw new HttpError(400, 'the body is not a JSON object');
}
