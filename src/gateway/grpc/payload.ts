// Converts between gRPC payloads, which are bytes, and stored payloads, which are JSON. JSON is
// stored as it is, so that HTTP and library workers can read it. Other bytes become a base64
// string. A job header records what is needed to restore the exact bytes.

import { isUtf8 } from 'node:buffer';
import { HttpError } from '../../platform/http/http.js';
import { hasTooManyValues } from '../../service/json-limit.js';

/** `base64`, or `json:BEFORE:AFTER` with the white space around a JSON value, in hex. */
const ENCODING_HEADER = 'helios-payload-encoding';

interface JobContent<Payload> {
  readonly payload: Payload;
  readonly headers: Readonly<Record<string, string>>;
}

export type WireContent = JobContent<Buffer>;

/** Converts a gRPC payload to the JSON text that the queue stores. */
export function toStored({ payload, headers }: WireContent): JobContent<string> {
  if (ENCODING_HEADER in headers)
    throw new HttpError(400, `headers: ${ENCODING_HEADER} is reserved`);
  const text = isUtf8(payload) ? payload.toString() : '';
  const json = text.trim();
  if (hasTooManyValues(json) || !isJson(json)) {
    const base64 = JSON.stringify(payload.toString('base64'));
    return { payload: base64, headers: { ...headers, [ENCODING_HEADER]: 'base64' } };
  }
  if (json === text) return { payload: json, headers };
  const start = text.length - text.trimStart().length;
  const before = Buffer.from(text.slice(0, start)).toString('hex');
  const after = Buffer.from(text.slice(start + json.length)).toString('hex');
  return { payload: json, headers: { ...headers, [ENCODING_HEADER]: `json:${before}:${after}` } };
}

export function toWire({ payload, headers: stored }: JobContent<string>): WireContent {
  const { [ENCODING_HEADER]: encoding = '', ...headers } = stored;
  if (encoding === 'base64' && payload.startsWith('"')) {
    return { payload: Buffer.from(JSON.parse(payload) as string, 'base64'), headers };
  }
  const [, before = '', after = ''] = /^json:(\w*):(\w*)$/.exec(encoding) ?? [];
  const parts = [Buffer.from(before, 'hex'), Buffer.from(payload), Buffer.from(after, 'hex')];
  return { payload: Buffer.concat(parts), headers };
}

function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}
