// Decodes a request body by its byte order mark or Content-Type charset. The default is UTF-8.

import { HttpError, type HttpRequest } from '../platform/http/http.js';

const CHARSET_PARAMETER = /;\s*charset\s*=\s*"?([^\s";]+)/i;

/** Rejects with an HttpError if the body cannot be decoded without loss. */
export async function bodyText(request: HttpRequest, max: number): Promise<string> {
  const compression = request.header('content-encoding') ?? 'identity';
  if (!/^\s*identity\s*$/i.test(compression)) {
    throw new HttpError(415, 'compressed bodies are not supported; send it uncompressed');
  }
  const bytes = await request.body(max);
  const charset = CHARSET_PARAMETER.exec(request.header('content-type') ?? '')?.[1] ?? 'utf-8';
  // Loaded lazily, for the size of its tables. Node's own decoder misreads EUC-KR and Big5.
  const { getBOMEncoding, TextDecoder } = await import('@exodus/bytes/encoding.js');
  const encoding = getBOMEncoding(bytes) ?? charset;
  let text: string | undefined;
  try {
    text = new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch (error) {
    if (error instanceof RangeError) {
      throw new HttpError(415, `the encoding ${encoding} is not supported; expected UTF-8`);
    }
  }
  if (text !== undefined && !text.includes('\0')) return text;
  const likely = bytes.includes(0) ? 'utf-16le' : 'iso-8859-1';
  throw new HttpError(
    400,
    `the body is not ${encoding.toUpperCase()} text; send it as UTF-8, ` +
      `or name its encoding in Content-Type, as "; charset=${likely}"`,
  );
}
