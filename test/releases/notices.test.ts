// Every package that the build bundles has its license notice in the output.

import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { REPOSITORY } from '../harness/repository.js';
import { temporaryDirectory } from '../harness/temporary-directory.js';

const NOTICES = 'dist/THIRD-PARTY-NOTICES.txt';

function read(...path: string[]): string {
  return readFileSync(join(...path), 'utf8');
}

/** The packages that the source maps of the programs name. */
function mappedPackages(): string[] {
  const programs = join(REPOSITORY, 'dist/platform');
  const sources = readdirSync(programs)
    .filter((name) => name.endsWith('.cjs.map'))
    .flatMap((name) => (JSON.parse(read(programs, name)) as { sources: string[] }).sources);
  const folders = sources.flatMap(
    (source) => /node_modules\/(?:.*node_modules\/)?(?:@[^/]+\/)?[^/]+/.exec(source) ?? [],
  );
  // The map of a package may name sources that it was built from, and that are not installed.
  return [...new Set(folders)].filter((folder) => existsSync(join(REPOSITORY, folder)));
}

it('the build has the notices of the programs, the dashboard and Lua', () => {
  const notices = read(REPOSITORY, NOTICES);
  const folders = [...mappedPackages(), 'node_modules/preact', 'node_modules/uplot'];
  expect(folders).toContain('node_modules/mailauth');
  for (const folder of folders) {
    const { name, version } = JSON.parse(read(REPOSITORY, folder, 'package.json'));
    const file = readdirSync(join(REPOSITORY, folder)).find((each) => /^licen/i.test(each))!;
    const notice = `\n${name} ${version}\n\n${read(REPOSITORY, folder, file).trim()}`;
    expect(notices.includes(notice), folder).toBe(true);
  }
  expect(notices).toMatch(/^Lua 5\.1\n\nCopyright .* Lua\.org, PUC-Rio/m);
});

it('the script that browsers load has its own notices', () => {
  const script = read(REPOSITORY, 'dist/dashboard/main.js');
  expect(script.match(/(?<=^\/\*! )\S+/gm)).toEqual(['preact', 'uplot']);
});

it('no build script bypasses the record of bundled packages', () => {
  const scripts = readdirSync(join(REPOSITORY, 'scripts')).filter((name) => name.endsWith('.mjs'));
  const callers = scripts.filter((name) => /'rolldown\b/.test(read(REPOSITORY, 'scripts', name)));
  expect(callers).toEqual(['bundler.mjs']);
});

describe('a newly bundled package', () => {
  const INNER = 'node_modules/outer/node_modules/@scope/inner';
  let directory: string;

  beforeEach(() => {
    directory = temporaryDirectory();
  });

  afterEach(() => rmSync(directory, { recursive: true }));

  /** Bundles a program that imports `outer`, which imports `@scope/inner`. */
  function build(moreFiles: Record<string, string>): { status: number | null; stderr: string } {
    const files = {
      'build.mjs': `
        import { buildBundles } from ${JSON.stringify(join(REPOSITORY, 'scripts/bundler.mjs'))};
        import { writeNotices } from ${JSON.stringify(join(REPOSITORY, 'scripts/notices.mjs'))};
        await buildBundles('test', [{ input: 'main.js', output: { dir: 'dist' } }]);
        writeNotices();`,
      'main.js': "import('outer');",
      'node_modules/outer/package.json': '{ "name": "outer", "version": "1.0.0" }',
      'node_modules/outer/index.js': "console.log(require('@scope/inner'));",
      'node_modules/outer/license.md': 'Outer terms',
      [`${INNER}/package.json`]: '{ "name": "@scope/inner", "version": "2.0.0" }',
      [`${INNER}/index.js`]: 'exports.now = Date.now();',
      ...moreFiles,
    };
    for (const [path, text] of Object.entries(files)) {
      mkdirSync(dirname(join(directory, path)), { recursive: true });
      writeFileSync(join(directory, path), text);
    }
    return spawnSync(process.execPath, ['build.mjs'], { cwd: directory, encoding: 'utf8' });
  }

  it('gets its notice, even as a nested dependency of a lazy import', () => {
    const result = build({ [`${INNER}/LICENSE`]: 'Inner terms', [`${INNER}/NOTICE`]: 'Credits' });
    expect(result).toMatchObject({ status: 0 });
    expect(read(directory, NOTICES)).toContain('outer 1.0.0\n\nOuter terms');
    expect(read(directory, NOTICES)).toContain('@scope/inner 2.0.0\n\nInner terms\n\nCredits');
  });

  it('fails the build if it has no license file', () => {
    const { status, stderr } = build({});
    expect(status).toBe(1);
    expect(stderr).toContain(`cannot bundle ${INNER}: it has no license file`);
  });
});
