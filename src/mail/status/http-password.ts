// Checks metrics.token, sent as a bearer token or as the Basic password of any user.

import { createHash, timingSafeEqual } from 'node:crypto';
import type { HttpRequest } from '../../platform/http/http.js';

export function hasPassword(request: HttpRequest, password: string): boolean {
  const [, scheme = '', value = ''] =
    /^(\S+) +(.*)$/.exec(request.header('authorization') ?? '') ?? [];
  const isBasic = scheme.toLowerCase() === 'basic';
  const given = isBasic
    ? Buffer.from(value, 'base64')
        .toString()
        .replace(/^[^:]*:/, '')
    : value;
  return timingSafeEqual(digest(given), digest(password));
}

function digest(text: string): Buffer {
  return createHash('sha256').update(text).digest();
}
