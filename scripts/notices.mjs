// Collects the license notices of the packages whose code the build copies into dist/.

import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';

/** Holds a list of package folders for each bundling step. The npm package leaves it out. */
const RECORDS = 'dist/.bundled';
const NOTICES = 'dist/THIRD-PARTY-NOTICES.txt';

/** Matches up to the innermost package of a path. */
const PACKAGE_FOLDER = /^.*node_modules\/(?:@[^/]+\/)?[^/]+/;
const LICENSE_FILE = /^(?:licen[cs]e|copying)(?:-\w+)?(?:\.md|\.txt)?$/i;
/** The Apache license requires passing these files on. */
const NOTICE_FILE = /^notice(?:\.md|\.txt)?$/i;

/** A module's path, and those of its sources. A package may ship with another one compiled in. */
function originsOf(id) {
  if (!existsSync(`${id}.map`)) return [id];
  const { sources } = JSON.parse(readFileSync(`${id}.map`, 'utf8'));
  return [id, ...sources.map((source) => join(dirname(id), source))];
}

/** The folders of the installed packages that the modules come from. */
export function packagesOf(moduleIds) {
  const paths = moduleIds.filter((id) => PACKAGE_FOLDER.test(relative('.', id))).flatMap(originsOf);
  const folders = paths.flatMap((path) => PACKAGE_FOLDER.exec(relative('.', path)) ?? []);
  return [...new Set(folders)].filter((folder) => existsSync(folder)).sort();
}

/** Throws if the package has no license file. */
export function noticeOf(folder) {
  const { name, version } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'));
  const files = readdirSync(folder).sort();
  const licenses = files.filter((file) => LICENSE_FILE.test(file));
  if (licenses.length === 0) throw new Error(`cannot bundle ${folder}: it has no license file`);
  const texts = [...licenses, ...files.filter((file) => NOTICE_FILE.test(file))].map((file) =>
    readFileSync(join(folder, file), 'utf8').trim(),
  );
  return [`${name} ${version}`, ...texts].join('\n\n');
}

export function recordPackages(step, moduleIds) {
  mkdirSync(RECORDS, { recursive: true });
  writeFileSync(join(RECORDS, `${step}.json`), JSON.stringify(packagesOf(moduleIds)));
}

/** Writes the notices of all recorded packages, and Lua's. */
export function writeNotices() {
  const folders = readdirSync(RECORDS).flatMap((file) =>
    JSON.parse(readFileSync(join(RECORDS, file), 'utf8')),
  );
  // wasmoon-lua5.1 contains the compiled interpreter, but not its license.
  const lua = readFileSync(new URL('licenses/lua.txt', import.meta.url), 'utf8').trim();
  const sections = [
    'Helios includes the following software. Packages in node_modules/ have their own license files.',
    ...[...new Set(folders.map(noticeOf))].sort(),
    `Lua 5.1\n\n${lua}`,
  ];
  writeFileSync(NOTICES, `${sections.join(`\n\n${'='.repeat(80)}\n`)}\n`);
}
