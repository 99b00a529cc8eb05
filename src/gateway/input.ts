// The input of a route: the fields in its path, and those in the query or in the body.

import type { z } from 'zod';
import { HttpError, type HttpRequest } from '../platform/http.js';
import { bodyText } from './body-text.js';
import { ignoredFields, listOf } from './ignored.js';
import type { RouteSpec } from './route.js';

const BODY_MAX_DEFAULT = 64 * 1024;

export interface Input {
  readonly input: unknown;
  /** The body; empty for GET. */
  readonly text: string;
  /** Names the fields that the route does not know; empty for none. */
  readonly ignored: string;
}

/** Rejects with an HttpError that says which field is wrong and what would be right. */
export async function readInput(
  request: HttpRequest,
  row: RouteSpec,
  fields: Readonly<Record<string, string>>,
): Promise<Input> {
  const isInBody = row.method === 'POST' || row.method === 'PUT';
  const query = Object.fromEntries(request.query);
  const text = row.method === 'GET' ? '' : await bodyText(request, bodyMaxOf(row));
  const given = { ...(isInBody ? {} : query), ...objectIn(text) };
  const unused = isInBody ? Object.keys(query).map((name) => `${name} (not in the body)`) : [];
  const ignored = listOf([...unused, ...ignoredFields(row, given)]);
  return validInput(row, { ...given, ...fields }, text, ignored);
}

export function bodyMaxOf(row: RouteSpec): number {
  return row.bodyMax ?? BODY_MAX_DEFAULT;
}

/** Validates the fields and applies their defaults. Throws an HttpError. */
export function validInput(row: RouteSpec, fields: object, text: string, ignored = ''): Input {
  const parsed = row.input.safeParse(fields);
  if (parsed.success) return { input: parsed.data, text, ignored };
  const hint = ignored === '' ? '' : `; not known: ${ignored}`;
  throw new HttpError(400, parsed.error.issues.map(textOf).join('; ') + hint);
}

function objectIn(text: string): object {
  if (text.trim() === '') return {};
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (error) {
    throw new HttpError(400, `the body is not JSON: ${(error as Error).message}`);
  }
  if (typeof value === 'object' && value !== null && !Array.isArray(value)) return value;
  throw new HttpError(400, 'the body is not a JSON object');
}

function textOf({ path, message }: z.core.$ZodIssue): string {
  return path.length === 0 ? message : `${path.join('.')}: ${message}`;
}
