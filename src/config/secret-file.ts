// Reads secrets from files, as Docker and Kubernetes provide them.

import { reasonOf } from '../base/errors.js';
import { decodeText, EncodingError } from '../base/text/text-encoding.js';
import { readSmallFile } from '../platform/files/small-file.js';
import { InvalidValue, quoted } from './problem.js';

const SECRET_BYTES_MAX = 64 * 1024;

/** Reads a secret without its trailing blank lines. `hasAnyBytes` skips the encoding check. */
export function readSecret(
  file: string,
  hasAnyBytes = false,
  bytesMax = SECRET_BYTES_MAX,
): string | InvalidValue {
  try {
    const bytes = readSmallFile(file, bytesMax);
    if (bytes === null) return invalidFile(`${quoted(file)} is longer than ${bytesMax} bytes`);
    const text = hasAnyBytes ? bytes.toString() : decodeText(bytes);
    const secret = trimTrailingBlankLines(text);
    return secret === '' ? invalidFile(`${quoted(file)} is empty`) : secret;
  } catch (error) {
    if (error instanceof EncodingError) return invalidFile(`${quoted(file)} ${reasonOf(error)}`);
    const code = (error as NodeJS.ErrnoException).code ?? 'unknown error';
    return invalidFile(`cannot read ${quoted(file)} (${code})`);
  }
}

/** Keeps trailing spaces on the last non-blank line, which may be part of the secret. */
function trimTrailingBlankLines(text: string): string {
  const { length } = text.trimEnd();
  const end = text.slice(length).search(/[\r\n]/);
  return end < 0 ? text : text.slice(0, length + end);
}

function invalidFile(what: string): InvalidValue {
  return new InvalidValue(`${what}; expected a file that contains only the value`);
}
