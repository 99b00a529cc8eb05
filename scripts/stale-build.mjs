// Tells whether dist/ is older than what it was built from.

import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const ROOT = fileURLToPath(new URL('..', import.meta.url));
/** A successful `npm run build` leaves this file, with the time at which the build began. */
const BUILD_STAMP = 'dist/.built';
const BUILD_INPUTS = [
  'src',
  'bin',
  'package.json',
  'package-lock.json',
  'tsconfig.json',
  'tsconfig.build.json',
  'scripts',
];

/** Whether a file was changed, added or removed below one of `inputs` since `stamp` was written. */
export function isStale(root, stamp, inputs) {
  const built = statSync(join(root, stamp), { throwIfNoEntry: false });
  if (built === undefined) return true;
  const isNewer = (path) => {
    const stats = statSync(path, { throwIfNoEntry: false });
    if (stats === undefined || path.endsWith('/node_modules')) return false;
    if (stats.mtimeMs > built.mtimeMs) return true;
    return stats.isDirectory() && readdirSync(path).some((name) => isNewer(join(path, name)));
  };
  return inputs.some((input) => isNewer(join(root, input)));
}

export function isBuildStale() {
  return isStale(ROOT, BUILD_STAMP, BUILD_INPUTS);
}
