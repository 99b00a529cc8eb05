// The files of the dashboard. `npm run build` makes them from src/dashboard/.

import { createHash } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { extname, join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { packagePath } from '../../platform/process.js';

export interface PageFile {
  readonly type: string;
  /** The ETag, a hash of the content. */
  readonly tag: string;
  readonly text: Uint8Array;
  readonly gzipped: Uint8Array;
}

/** Files with other extensions are not served. */
const MIME_TYPES: Readonly<Record<string, string>> = {
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.svg': 'image/svg+xml',
};

/** Loads all files, keyed by name. Throws if the dashboard has not been built. */
export function readPageFiles(): ReadonlyMap<string, PageFile> {
  const folder = packagePath('dist/dashboard');
  const names = readdirSync(folder).filter((name) => MIME_TYPES[extname(name)] !== undefined);
  return new Map(
    names.map((name) => {
      const text = readFileSync(join(folder, name));
      const tag = `"${createHash('sha256').update(text).digest('base64url').slice(0, 22)}"`;
      return [name, { type: MIME_TYPES[extname(name)]!, tag, text, gzipped: gzipSync(text) }];
    }),
  );
}
