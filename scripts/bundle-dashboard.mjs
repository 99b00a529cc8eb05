// Bundles the dashboard into one script and one style sheet. `npm run check` checks its types.

import { copyFileSync, globSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { buildBundles } from './bundler.mjs';
import { noticeOf, packagesOf } from './notices.mjs';

const SOURCE = 'src/dashboard';
const TARGET = 'dist/dashboard';

const read = (path) => readFileSync(path, 'utf8');

/** Browsers get this script without the rest of the package, so it has its own notices. */
function notices({ moduleIds }) {
  return packagesOf(moduleIds)
    .map((folder) => `/*! ${noticeOf(folder)}\n*/`)
    .join('\n');
}

rmSync(TARGET, { recursive: true, force: true });
await buildBundles('dashboard', [
  {
    input: 'src/programs/dashboard/main.tsx',
    platform: 'browser',
    tsconfig: `${SOURCE}/tsconfig.json`,
    output: { file: `${TARGET}/main.js`, minify: true, postFooter: notices },
  },
]);

// Later sheets take precedence, so those of the views come last.
const sheets = new Set([
  `${SOURCE}/style.css`,
  `${SOURCE}/components/components.css`,
  ...globSync('src/**/dashboard/**/*.css').sort(),
]);
const styles = ['node_modules/uplot/dist/uPlot.min.css', ...sheets].map(read);
writeFileSync(`${TARGET}/style.css`, styles.join('\n'));

for (const name of ['page.html', 'icon.svg'])
  copyFileSync(`${SOURCE}/${name}`, `${TARGET}/${name}`);
