// Decodes a request body by its byte order mark or Content-Type charset. The default is UTF-8.

import { decodeText, EncodingError } from '../base/text-encoding.js';
import { HttpError, type HttpRequest } from '../platform/http.js';

const CHARSET_PARAMETER = /;\s*charset\s*=\s*"?([^\s";]+)/i;
const BYTE_ORDER_MARK = /^(?:efbbbf|fffe|feff)/;

/** Rejects with an HttpError if the body cannot be decoded without loss. */
export async function bodyText(request: HttpRequest, max: number): Promise<string> {
  const compression = request.header('content-encoding') ?? 'identity';
  if (!/^\s*identity\s*$/i.test(compression)) {
    throw new HttpError(415, 'compressed bodies are not supported; send it uncompressed');
  }
  const bytes = await request.body(max);
  const charset = CHARSET_PARAMETER.exec(request.header('content-type') ?? '')?.[1] ?? 'utf-8';
  const isUnicode = /^utf-?8$/i.test(charset) || BYTE_ORDER_MARK.test(bytes.toString('hex', 0, 3));
  try {
    return isUnicode ? decodeText(bytes) : decode(bytes, charset);
  } catch (error) {
    if (!(error instanceof EncodingError)) throw error;
    const likely = bytes.includes(0) ? 'utf-16le' : 'iso-8859-1';
    const hint = `or name its encoding in Content-Type, as "; charset=${likely}"`;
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
    return decoder.encoding === 'windows-1252'
      ? text.replace(/[\x80-\x9f]/g, fromWindows1252)
      : text;
  } catch {
    throw new EncodingError(`is not valid ${encoding.toUpperCase()}; send it as UTF-8`);
  }
}

/** Windows-1252 characters for the bytes 0x80 to 0x9f, which Node.js decodes as control codes. */
const WINDOWS_1252 = '€\x81‚ƒ„…†‡ˆ‰Š‹Œ\x8dŽ\x8f\x90‘’“”•–—˜™š›œ\x9džŸ';

function fromWindows1252(character: string): string {
  return WINDOWS_1252.charAt(character.charCodeAt(0) - 0x80);
}
