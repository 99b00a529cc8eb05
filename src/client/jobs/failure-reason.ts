// Describes whatever a handler has thrown, for the dead-letter queue.

import { inspect } from 'node:util';

const DEPTH_MAX = 4;
const INNER_ERRORS_MAX = 5;

/** Never throws. Errors are recognized by their fields, because Jest's come from another realm. */
export function describeFailure(error: unknown): { reason: string; stack: string } {
  try {
    const { stack } = Object(error) as { stack?: unknown };
    return { reason: describe(error, []), stack: typeof stack === 'string' ? stack : '' };
  } catch {
    return { reason: 'the handler threw a value that cannot be read', stack: '' };
  }
}

/** The message, then the code, the inner errors and the cause unless the message contains them. */
function describe(error: unknown, outer: readonly unknown[]): string {
  if (typeof error === 'string' && error !== '') return error;
  const { name, message, code, errors, cause } = Object(error) as Record<string, unknown>;
  const title = typeof message === 'string' ? message || name : null;
  if (typeof title !== 'string') return inspect(error, { breakLength: Number.POSITIVE_INFINITY });
  const hasCode = typeof code === 'string' || typeof code === 'number';
  let text = hasCode && !title.includes(String(code)) ? `${title} (${code})` : title;
  if (outer.length >= DEPTH_MAX) return text;
  const path = [...outer, error];
  const describeNew = (inner: readonly unknown[]): string =>
    inner
      .filter((each) => each != null && !path.includes(each))
      .map((each) => describe(each, path))
      .filter((each) => !text.includes(each))
      .join('; ');
  const inner = Array.isArray(errors) ? describeNew(errors.slice(0, INNER_ERRORS_MAX)) : '';
  if (inner !== '') text += ` [${inner}]`;
  const origin = describeNew([cause]);
  return origin === '' ? text : `${text}: ${origin}`;
}
