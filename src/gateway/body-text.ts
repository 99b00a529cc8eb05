// The body of a request as text: UTF-8, what a byte order mark says, or what the header names, as
// `Content-Type: application/json; charset=iso-8859-1`.

import { decodeText, EncodingError } from '../base/text-encoding.js';
import { HttpError, type HttpRequest } from '../platform/http.js';

const CHARSET = /;\s*charset\s*=\s*"?([^\s";]+)/i;
const MARK = /^(?:efbbbf|fffe|feff)/;

/** Rejects with an HttpError for a body that would not be stored as it was meant. */
export async function bodyText(request: HttpRequest, max: number): Promise<string> {
  const compression = request.header('content-encoding') ?? 'identity';
  if (!/^\s*identity\s*$/i.test(compression)) {
    throw new HttpError(415, 'compressed bodies are not supported; send it uncompressed');
  }
  const bytes = await request.body(max);
  const named = CHARSET.exec(request.header('content-type') ?? '')?.[1] ?? 'utf-8';
  const isUnicode = /^utf-?8$/i.test(named) || MARK.test(bytes.toString('hex', 0, 3));
  try {
    return isUnicode ? decodeText(bytes) : decode(bytes, named);
  } catch (error) {
    if (!(error instanceof EncodingError)) throw error;
    const hint = 'or name its encoding in Content-Type, as "; charset=iso-8859-1"';
    throw new HttpError(400, `the body ${error.message}, ${hint}`);
  }
}

function decode(bytes: Buffer, encoding: string): string {
  let decoder: InstanceType<typeof TextDecoder>;
  try {
    decoder = new TextDecoder(encoding, { fatal: true });
  } catch {
    throw new HttpError(415, `the encoding ${encoding} is not supported; expected UTF-8`);
  }
  try {
    const text = decoder.decode(bytes);
    return decoder.encoding === 'windows-1252' ? text.replace(/[\x80-\x9f]/g, of1252) : text;
  } catch {
    throw new EncodingError(`is not valid ${encoding.toUpperCase()}; send it as UTF-8`);
  }
}

/** Browsers and programs on Windows mean this also by Latin-1. Node.js leaves them as they are. */
const FROM_80 = '€\x81‚ƒ„…†‡ˆ‰Š‹Œ\x8dŽ\x8f\x90‘’“”•–—˜™š›œ\x9džŸ';

function of1252(character: string): string {
  return FROM_80.charAt(character.charCodeAt(0) - 0x80);
}
