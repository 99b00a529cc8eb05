// Parses a client's JSON within a limit on its values. Parsed JSON can take 50 times the memory of
// its text, so the size of a body is no bound. The limit also bounds the depth.

import { HttpError } from '../platform/http/http.js';
import { containersNamed, countValues } from './json-source.js';

/** The largest payload or result of a job, 256 KB, has at most 131,072 values. */
export const JSON_VALUES_MAX = 150_000;

export function hasTooManyValues(text: string): boolean {
  return text.length > JSON_VALUES_MAX && countValues(text) > JSON_VALUES_MAX;
}

/**
 * Throws an HttpError. Each field with the name `verbatim` has the limit to itself. Its value is
 * checked, but may be missing from the result, so the caller must take it from the text.
 */
export function parseLimitedJson(text: string, verbatim?: string): unknown {
  if (verbatim === undefined || !hasTooManyValues(text)) return parseWhole(text, 'the body');
  let outline = '';
  let from = 0;
  let count = 0;
  for (const [start, end] of containersNamed(text, verbatim)) {
    if (++count > JSON_VALUES_MAX) throw tooManyValues('the body');
    parseWhole(text.slice(start, end), `a ${verbatim}`);
    outline += `${text.slice(from, start)}[]`;
    from = end;
  }
  return parseWhole(outline + text.slice(from), 'the body');
}

function parseWhole(text: string, subject: string): unknown {
  if (hasTooManyValues(text)) throw tooManyValues(subject);
  try {
    return JSON.parse(text);
  } catch (error) {
    throw new HttpError(400, `${subject} is not JSON: ${(error as Error).message}`);
  }
}

function tooManyValues(subject: string): HttpError {
  return new HttpError(
    413,
    `${subject} has too many JSON values; expected at most ${JSON_VALUES_MAX}`,
  );
}
