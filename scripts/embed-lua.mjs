// Embeds each folder of Lua scripts in a generated texts.ts, so that bundles need no extra files.
// Leading `---` comments are stripped, and `--- include step clock` inlines step.lua and clock.lua.
// `--- role: adds` becomes the last line, for the store (src/base/protocol/script-role.ts).

import { existsSync, readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';

const HEAD = /^(?:---.*\n)*/;
const INCLUDE = /--- include (.*)/g;
const ROLE = /^--- role: .*\n/m;

const constantOf = (path) => basename(path).replace(/-(\w)/g, (_, letter) => letter.toUpperCase());
const quoted = (lua) => lua.replace(/[\\`]|\$\{/g, '\\$&');

/** Generates the TypeScript module for a folder of scripts. */
function moduleOf(folder) {
  const constants = new Map();
  const imports = new Set();

  /** Returns a template placeholder for an included script, after declaring or importing it. */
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
    const text = `${start}\n${body}${ROLE.exec(head)?.[0] ?? ''}`;
    constants.set(name, `export const ${constantOf(name)}: string = \`${text}\`;\n`);
  }

  const names = readdirSync(folder).filter((name) => name.endsWith('.lua'));
  for (const name of names) add(name.slice(0, -'.lua'.length));
  const about = '// Generated from the .lua files in this folder by scripts/embed-lua.mjs.\n\n';
  return about + [...imports, ...constants.values()].join('');
}

/** Writes atomically, because several builds may run at once. */
function writeIfChanged(path, text) {
  if (existsSync(path) && readFileSync(path, 'utf8') === text) return;
  const written = `${path}.${process.pid}`;
  writeFileSync(written, text);
  renameSync(written, path);
}

for (const entry of readdirSync('src', { recursive: true, withFileTypes: true })) {
  if (!entry.isDirectory() || entry.name !== 'lua') continue;
  const folder = join(entry.parentPath, entry.name);
  if (!readdirSync(folder).some((name) => name.endsWith('.lua'))) continue;
  writeIfChanged(join(folder, 'texts.ts'), moduleOf(folder));
}
