// `npm run watch`: rebuilds whenever a file in src/ changes.

import { spawnSync } from 'node:child_process';
import { watch } from 'node:fs';

/** Editors and git write several files at once. */
const DEBOUNCE_MS = 200;
/** The build writes these itself. */
const GENERATED = /lua\/texts\.ts/;

function build() {
  const { status } = spawnSync(process.execPath, ['scripts/build.mjs'], { stdio: 'inherit' });
  console.log(`Build ${status === 0 ? 'finished' : 'failed'}; watching src/`);
}

let timer;
watch('src', { recursive: true }, (_event, name) => {
  if (GENERATED.test(name)) return;
  clearTimeout(timer);
  timer = setTimeout(build, DEBOUNCE_MS);
});
build();
