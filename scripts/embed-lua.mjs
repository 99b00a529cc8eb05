// Writes src/**/lua/texts.ts: the Lua scripts beside it as strings, so that programs and those who
// bundle the libraries need no other files. The build, the checks and the tests begin with this.
//
// Lines with `---` explain a script, and are not sent to the store. `--- include step clock` puts
// the texts of step.lua and clock.lua in their place.

import { existsSync, readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';

const HEAD = /^(?:---.*\n)*/;
const INCLUDE = /--- include (.*)/g;

const constantOf = (path) => basename(path).replace(/-(\w)/g, (_, letter) => letter.toUpperCase());
const quoted = (lua) => lua.replace(/[\\`]|\$\{/g, '\\$&');

/** The module for the scripts in a folder. */
function moduleOf(folder) {
  const constants = new Map();
  const imports = new Set();

  /** A reference to the text of a script, which is written before it. */
  function included(name) {
    if (!name.includes('/')) add(name);
    else imports.add(`import { ${constantOf(name)} } from '${dirname(name)}/texts.js';\n`);
    return `\${${constantOf(name)}}`;
  }
  const includesIn = (line) => line.split(' ').map(included).join('');

  function add(name) {
    if (constants.has(name)) return;
    const lua = readFileSync(join(folder, `${name}.lua`), 'utf8');
    const [head] = HEAD.exec(lua);
    const start = [...head.matchAll(INCLUDE)].map(([, names]) => includesIn(names)).join('');
    const parts = lua.slice(head.length).split(INCLUDE);
    const body = parts.map((part, at) => (at % 2 === 0 ? quoted(part) : includesIn(part))).join('');
    constants.set(name, `export const ${constantOf(name)}: string = \`${start}\n${body}\`;\n`);
  }

  const names = readdirSync(folder).filter((name) => name.endsWith('.lua'));
  for (const name of names) add(name.slice(0, -'.lua'.length));
  const about = '// Made of the .lua files in this folder by scripts/embed-lua.mjs.\n\n';
  return about + [...imports, ...constants.values()].join('');
}

/** In one step, since several programs may do this at a time. */
function writeIfOther(path, text) {
  if (existsSync(path) && readFileSync(path, 'utf8') === text) return;
  const written = `${path}.${process.pid}`;
  writeFileSync(written, text);
  renameSync(written, path);
}

for (const entry of readdirSync('src', { recursive: true, withFileTypes: true })) {
  if (!entry.isDirectory() || entry.name !== 'lua') continue;
  const folder = join(entry.parentPath, entry.name);
  if (!readdirSync(folder).some((name) => name.endsWith('.lua'))) continue;
  writeIfOther(join(folder, 'texts.ts'), moduleOf(folder));
}
