// Validates the parameters of a request to a node's HTTP port. A change must not ignore any of
// them, because a filter that is ignored widens the change.

import { z } from 'zod';
import { fieldProblems, PLAIN_MESSAGES } from '../../base/text/field-problems.js';
import { HttpError, type HttpRequest } from '../../platform/http/http.js';

export const NO_PARAMETERS = z.strictObject({});

const BODY_BYTES_MAX = 65_536;
/** Some HTTP clients send an empty JSON object with every POST. */
const EMPTY_BODY = /^\s*(?:\{\s*\}\s*)?$/;

/** Throws 400 if a parameter is unknown, invalid or repeated. */
export function parseQuery<T>(schema: z.ZodType<T>, { query }: HttpRequest): T {
  const repeated = [...query.keys()].find((name) => query.getAll(name).length > 1);
  if (repeated !== undefined) throw new HttpError(400, `${repeated}: is given more than once`);
  return parseFields(schema, Object.fromEntries(query));
}

/** Throws 400 if a field is unknown or invalid. */
export function parseFields<T>(schema: z.ZodType<T>, fields: unknown): T {
  const parsed = schema.safeParse(fields, PLAIN_MESSAGES);
  if (parsed.success) return parsed.data;
  throw new HttpError(400, fieldProblems(parsed.error, 1));
}

/** Like parseQuery(), and also refuses a body. */
export async function parseChange<T>(schema: z.ZodType<T>, request: HttpRequest): Promise<T> {
  const query = parseQuery(schema, request);
  if (EMPTY_BODY.test(String(await request.body(BODY_BYTES_MAX)))) return query;
  throw new HttpError(400, 'this request takes no body; give its parameters in the URL');
}

/** For a route whose fields are in a JSON body. Throws 400 if the URL has parameters. */
export async function readJsonBody(request: HttpRequest): Promise<object> {
  if (request.query.size > 0)
    throw new HttpError(400, 'this request takes no parameters in the URL; send them as JSON');
  const bytes = await request.body(BODY_BYTES_MAX);
  try {
    const text = new TextDecoder('utf-8', { fatal: true }).decode(bytes);
    return z.looseObject({}).parse(JSON.parse(text.trim() || '{}'));
  } catch {
    // The parser's message would quote the body, which may contain a private key.
    throw new HttpError(400, 'the body is not a JSON object in UTF-8');
  }
}
