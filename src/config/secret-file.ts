// Secrets in files of their own, as Docker and Kubernetes provide them.

import { reasonOf } from '../base/errors.js';
import { decodeText, EncodingError } from '../base/text-encoding.js';
import { readSmallFile } from '../platform/small-file.js';
import { InvalidValue, shown } from './problem.js';

const BYTES_MAX = 64 * 1024;

/**
 * The text in a file without the empty lines at its end, or why there is none. `hasAnyBytes`: what
 * is no text is read all the same.
 */
export function readSecret(file: string, hasAnyBytes = false): string | InvalidValue {
  try {
    const bytes = readSmallFile(file, BYTES_MAX);
    if (bytes === null) return wrong(`${shown(file)} is longer than ${BYTES_MAX} bytes`);
    const text = hasAnyBytes ? bytes.toString() : decodeText(bytes);
    const secret = withoutEmptyLines(text);
    return secret === '' ? wrong(`${shown(file)} is empty`) : secret;
  } catch (error) {
    if (error instanceof EncodingError) return wrong(`${shown(file)} ${reasonOf(error)}`);
    const code = (error as NodeJS.ErrnoException).code ?? 'unknown error';
    return wrong(`cannot read ${shown(file)} (${code})`);
  }
}

/** White space behind the last text counts up to the end of that line. */
function withoutEmptyLines(text: string): string {
  const { length } = text.trimEnd();
  const end = text.slice(length).search(/[\r\n]/);
  return end < 0 ? text : text.slice(0, length + end);
}

function wrong(what: string): InvalidValue {
  return new InvalidValue(`${what}; expected a file that contains only the value`);
}
