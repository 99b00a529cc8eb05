// JSON that is stored verbatim. Parsing and serializing it in JavaScript would change numbers such
// as 12345678901234567890 or 1e400.

import { OperationalError } from '../../base/errors.js';
import { shareClass } from '../../base/library/package-copies.js';

/**
 * A string ends at the first quote after an even number of backslashes. A group that repeats for
 * each escape would overflow the stack on a long string.
 */
const STRING_OR_SPACE = /".*?(?<!\\)(?:\\\\)*"|\s+/gs;

export class JsonText {
  static {
    shareClass(JsonText, 'JsonText');
  }

  readonly text: string;

  /** Throws E_JOB unless `text` is JSON. */
  constructor(text: string) {
    try {
      JSON.parse(text);
    } catch (error) {
      throw new OperationalError('E_JOB', `not JSON: ${(error as Error).message}`);
    }
    this.text = text;
  }

  /** The minified JSON, without whitespace or unnecessary escapes. */
  get compact(): string {
    return this.text.replace(STRING_OR_SPACE, (token) => {
      if (!token.startsWith('"')) return '';
      return token.includes('\\') ? JSON.stringify(JSON.parse(token)) : token;
    });
  }
}

/** Like JSON.stringify, but embeds each JsonText verbatim. */
export function jsonOf(value: unknown): string {
  if (value instanceof JsonText) return value.text;
  if (Array.isArray(value)) return `[${value.map(jsonOf).join(',')}]`;
  if (typeof value !== 'object' || value === null) return JSON.stringify(value) ?? 'null';
  const fields = Object.entries(value).filter(([, each]) => each !== undefined);
  return `{${fields.map(([name, each]) => `${JSON.stringify(name)}:${jsonOf(each)}`).join(',')}}`;
}
