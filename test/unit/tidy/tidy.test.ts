// Checks the rules of the code: which folder may import which, what the deterministic folders must
// not use, where the operating system may be reached, sizes, and what every file must have. Each
// rule lists all of its violations as file:line: what.

import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join, normalize } from 'node:path';
import { describe, expect, it } from 'vitest';
import { allCommands } from '../../../src/store/server/commands/registry.js';
import { commandTablesOf } from './command-tables.js';
import { layerOf, MAY_IMPORT, mayImport, PARTS } from './layers.js';
import { codeOnly, functionsOf, importsOf, lineOf } from './source.js';

interface Source {
  /** Path from the repository's root, with slashes. */
  readonly path: string;
  readonly text: string;
  readonly code: string;
}

function sourcesUnder(folder: string): Source[] {
  return readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter((name) => /\.tsx?$/.test(name) && !/node_modules|lua.texts\.ts$/.test(name))
    .map((name) => {
      const text = readFileSync(join(folder, name), 'utf8');
      return { path: `${folder}/${name.replaceAll('\\', '/')}`, text, code: codeOnly(text) };
    })
    .sort((a, b) => (a.path < b.path ? -1 : 1));
}

const src = sourcesUnder('src');
const tests = sourcesUnder('test');
const all = [...src, ...tests];

const DETERMINISTIC = ['store/raft', 'store/keyspace', 'store/commands', 'store/machine'];

/** The file that a relative import names, from the repository's root. */
function targetOf(specifier: string, source: Source): string {
  const target = normalize(join(dirname(source.path), specifier)).replaceAll('\\', '/');
  const path = target.replace(/\.js$/, '.ts');
  return existsSync(`${path}x`) ? `${path}x` : path;
}

/** `file:line: what` for each match of `pattern` in code. */
function matches(sources: readonly Source[], pattern: RegExp, what: string): string[] {
  return sources.flatMap((source) =>
    [...source.code.matchAll(pattern)].map(
      (match) => `${source.path}:${lineOf(source.code, match.index)}: ${what} (${match[0].trim()})`,
    ),
  );
}

function importViolations(
  sources: readonly Source[],
  wrong: (specifier: string, source: Source, typeOnly: boolean) => boolean,
): string[] {
  return sources.flatMap((source) =>
    importsOf(source.text, source.code)
      .filter((each) => wrong(each.specifier, source, each.typeOnly))
      .map((each) => `${source.path}:${each.line}: imports ${each.specifier}`),
  );
}

/** Files in an import cycle, including type-only cycles. */
function cyclesIn(sources: readonly Source[]): string[] {
  const targets = new Map(
    sources.map((source) => {
      const relative = importsOf(source.text, source.code).filter(({ specifier }) =>
        specifier.startsWith('.'),
      );
      return [source.path, relative.map(({ specifier }) => targetOf(specifier, source))] as const;
    }),
  );
  // A file in a cycle imports a remaining file and is imported by one. All others are removed.
  for (let before = 0; before !== targets.size;) {
    before = targets.size;
    const imported = new Set([...targets.values()].flat());
    for (const [path, files] of targets) {
      if (!imported.has(path) || !files.some((file) => targets.has(file))) targets.delete(path);
    }
  }
  return [...targets].map(
    ([path, files]) => `${path}: imports ${files.filter((file) => targets.has(file)).join(', ')}`,
  );
}

describe('imports', () => {
  it('have rules for every folder of src', () => {
    const layers = new Set(src.map(({ path }) => layerOf(path)));
    expect([...layers].filter((layer) => !(layer in MAY_IMPORT))).toEqual([]);
  });

  it('follow MAY_IMPORT', () => {
    const violations = importViolations(src, (specifier, source, typeOnly) => {
      if (!specifier.startsWith('.')) return false;
      const target = targetOf(specifier, source);
      return !target.startsWith('src/') || !mayImport(source, target, typeOnly);
    });
    expect(violations).toEqual([]);
  });

  it('of mail/ occur only in mail/, deploy/, testing/ and programs/, even for types', () => {
    const others = src.filter(({ path }) => !/^src\/(?:mail|deploy|testing|programs)\//.test(path));
    const isMail = (specifier: string, source: Source): boolean =>
      targetOf(specifier, source).startsWith('src/mail/');
    expect(importViolations(others, isMail)).toEqual([]);
  });

  it('of a client library occur in store/ only for joining a cluster', () => {
    const store = src.filter(({ path }) => /^src\/store\/(?!discovery\/)/.test(path));
    const isLibrary = (specifier: string, source: Source): boolean =>
      targetOf(specifier, source).startsWith('src/client/');
    expect(importViolations(store, isLibrary)).toEqual([]);
  });

  it('have no cycles', () => {
    expect(cyclesIn(src)).toEqual([]);
  });

  it.each(Object.entries(PARTS))('point downward within %s', (folder, parts) => {
    const partOf = (path: string): number =>
      parts.findIndex((part) => part.test(path.split(folder)[1] ?? ''));
    const files = src.filter(({ path }) => path.startsWith(folder));
    expect(files.map(({ path }) => path).filter((path) => partOf(path) < 0)).toEqual([]);
    const pointsUpward = (specifier: string, source: Source): boolean =>
      specifier.startsWith('.') && partOf(targetOf(specifier, source)) > partOf(source.path);
    expect(importViolations(files, pointsUpward)).toEqual([]);
  });

  it('cannot run both ways between folders of mail/, because no folder has two parts', () => {
    const partsByFolder = new Map<string, Set<number>>();
    for (const { path } of src) {
      const [, file = '', folder] = /^src\/mail\/((.+)\/.+)/.exec(path) ?? [];
      if (folder === undefined) continue;
      const part = PARTS['src/mail/'].findIndex((pattern) => pattern.test(file));
      partsByFolder.set(folder, (partsByFolder.get(folder) ?? new Set<number>()).add(part));
    }
    expect([...partsByFolder].filter(([, parts]) => parts.size > 1)).toEqual([]);
  });

  it('are written with their .js suffix', () => {
    const wrong = (specifier: string): boolean =>
      specifier.startsWith('.') && !/\.(?:js|mjs|json)$/.test(specifier);
    expect(importViolations(all, wrong)).toEqual([]);
  });

  it('reach the operating system only through platform/', () => {
    const systemModules =
      /^node:(?:fs|net|timers|tls|dgram|dns|http|https|child_process|worker_threads)\b/;
    const violations = importViolations(src, (specifier, source) => {
      return (
        systemModules.test(specifier) && !MAY_USE_SYSTEM.some((path) => path.test(source.path))
      );
    });
    expect(violations).toEqual([]);
  });

  it('of smtp-server, and its private members, occur in mail/ only in the adapter', () => {
    const above = src.filter(({ path }) => /^src\/mail\/(?!receive\/adapter\/)/.test(path));
    const wrong = (specifier: string, _: Source, typeOnly: boolean): boolean =>
      specifier.startsWith('smtp-server/') || (specifier === 'smtp-server' && !typeOnly);
    expect(importViolations(above, wrong)).toEqual([]);
    const receiving = above.filter(({ path }) => path.startsWith('src/mail/receive/'));
    expect(matches(receiving, /\._[a-z]\w*/g, 'private member')).toEqual([]);
  });

  it("of QueueLayout replace every other spelling of the mail queue's keys", () => {
    const spelling =
      /\{(?:q|bodies)\}:(?:\w|`)[^\n]*[`']|(?:QueueKeys|JobQueue)\([^)]*'(?:q|bodies)'/;
    const users = src.filter(
      ({ path }) => !/(?:queue-layout|queue-rules|mail-on-disk)\.ts$/.test(path),
    );
    const spells = ({ text }: Source): boolean => spelling.test(text.replace(/^ *\/[/*].*/gm, ''));
    expect(users.filter(spells).map(({ path }) => path)).toEqual([]);
  });

  it('of the level package occur only in store/platform/key-value', () => {
    const wrong = (specifier: string, source: Source): boolean =>
      specifier === 'level' && source.path !== 'src/store/platform/key-value.ts';
    expect(importViolations(src, wrong)).toEqual([]);
  });
});

/** Paths that may use files, sockets, timers and the clock directly. */
const MAY_USE_SYSTEM = [
  // Only for the types of an application's requests.
  /^src\/client\/limits\/middleware\.ts$/,
  /^src\/(?:\w+\/)?platform\//,
  // Separate programs that talk to Helios like any client.
  /^src\/client\/connection\//,
  // Has its own rule below.
  /^src\/mail\//,
  /^src\/(?:cli|deploy|programs\/cluster)\//,
  /^src\/testing\/cluster\//,
  // Runs in a browser.
  /\/dashboard\//,
  // Reads the file named by -config, before anything else exists.
  /^src\/config\/sources\.ts$/,
  // Log files, log timestamps, the metrics listener.
  /^src\/observe\//,
];

const TIME = /\bDate\b|\bset(?:Timeout|Interval|Immediate)\b|\bperformance\b|\bqueueMicrotask\b/g;

describe('the deterministic folders', () => {
  const core = src.filter((source) => DETERMINISTIC.includes(layerOf(source.path)));

  it('have nothing asynchronous', () => {
    expect(matches(core, /\basync\b|\bawait\b|\bPromise\b/g, 'asynchronous')).toEqual([]);
  });

  it('have no clock, timer or randomness', () => {
    expect(matches(core, TIME, 'time')).toEqual([]);
    expect(matches(core, /\bMath\s*\.\s*random\b|\bcrypto\b/g, 'chance')).toEqual([]);
  });

  it('have no process, console or node: import', () => {
    expect(matches(core, /(?<![.\w])(?:process|console)\s*\./g, 'process or console')).toEqual([]);
    expect(importViolations(core, (specifier) => specifier.startsWith('node:'))).toEqual([]);
  });

  it('do not depend on the locale', () => {
    const locale = /\.(?:toLocale\w*|localeCompare)\b|\bIntl\b/g;
    expect(matches(core, locale, 'locale')).toEqual([]);
  });
});

describe('modules outside platform/', () => {
  const outside = src.filter((source) => !MAY_USE_SYSTEM.some((path) => path.test(source.path)));

  it('take time from platform/clock', () => {
    expect(matches(outside, TIME, 'time')).toEqual([]);
  });

  it('take randomness from platform/entropy or a seed', () => {
    expect(matches(outside, /\bMath\s*\.\s*random\b/g, 'chance')).toEqual([]);
  });

  it('never exit the process', () => {
    expect(matches(outside, /\bprocess\s*\.\s*(?:exit|abort|kill)\b/g, 'exit')).toEqual([]);
  });

  it('print only through observe/', () => {
    expect(matches(outside, /(?<![.\w])console\s*\./g, 'console')).toEqual([]);
  });
});

/** The parts of mail/ that the mail simulator does not run. Paths are relative to src/mail/. */
const NOT_SIMULATED = [
  /^(?:cli|platform|proxy|policy|status|routes|dashboard|settings|receive\/adapter)\//,
  // The entry points, and what they pass to a node.
  /^(?:node\/main|shared-mail|telemetry\/mail-log-lines)\.ts$/,
  // TLS, and what only works over it: DANE and OAuth.
  /^deliver\/(?:dns\/secure-dns|routing\/oauth|routing\/refresh-tokens)\.ts$/,
  // Reads a file.
  /^recipients\/recipient-file\.ts$/,
  // Only commands of the operator use the clock or randomness in these.
  /^(?:history\/history-api|lists\/(?:domain-record|login-record|recovery|sealed-store|sealing))\.ts$/,
];

describe('the simulated part of mail/', () => {
  const simulated = src.filter(({ path }) => {
    const [, file] = path.split('src/mail/');
    return file !== undefined && !NOT_SIMULATED.some((part) => part.test(file));
  });

  it('takes time and timers from its clock', () => {
    const time =
      /\bDate\.now\b|\bnew Date\(\)|(?<![.\w])set(?:Timeout|Interval|Immediate)\b|\bperformance\b|\bhrtime\b/g;
    expect(simulated.length).toBeGreaterThan(150);
    expect(matches(simulated, time, 'time')).toEqual([]);
  });

  it('takes randomness and slow hashes from its platform', () => {
    const chance =
      /\bMath\s*\.\s*random\b|(?<![.\w])(?:random(?:Bytes|Int|UUID|Fill)|scrypt|pbkdf2)\b/g;
    expect(matches(simulated, chance, 'chance')).toEqual([]);
  });

  it('reaches no socket, resolver, file or thread except through its platform', () => {
    const system = /^node:(?:fs|os|timers|dgram|dns|http|https|child_process|worker_threads)\b/;
    const wrong = (specifier: string, _: Source, typeOnly: boolean): boolean =>
      !typeOnly && system.test(specifier);
    expect(importViolations(simulated, wrong)).toEqual([]);
    const sockets =
      /^import \{[^}]*\b(?:connect|create\w+|(?<!type )Socket)\b[^}]*\} from 'node:net'/m;
    expect(simulated.filter(({ text }) => sockets.test(text)).map(({ path }) => path)).toEqual([]);
  });

  it("calls the system's implementations only as defaults, which the simulator replaces", () => {
    const direct = /\bsystem[A-Z]\w*\s*[.(]|(?<![.\w])(?:httpRequest|fetch)\(/g;
    expect(matches(simulated, direct, 'system')).toEqual([]);
  });
});

describe('the data path', () => {
  const under = (folder: string) => src.filter(({ path }) => path.startsWith(folder));

  it('shows supervision only its node, its observer and the types of its status', () => {
    const wrong = (specifier: string): boolean =>
      /\/replica\/(?!(?:node|observer|group)\.js$)/.test(specifier);
    expect(importViolations(under('src/store/supervision/'), wrong)).toEqual([]);
  });

  it('gives no component more than twelve collaborators', () => {
    const declaration = /^export interface (\w+Deps)\b([^{]*)\{$(.*?)^\}/gms;
    const all = under('src/store/replica/').flatMap(({ text }) => [...text.matchAll(declaration)]);
    const wrong = all.filter(([, , heritage = '', fields = '']) => {
      // Any other base type would hide collaborators from this count.
      if (!/^\s*(?:extends Pick<\s*GroupContext,[^>]*>\s*)?$/.test(heritage)) return true;
      const picked = heritage.match(/'(?!nodeId)\w+'/g) ?? [];
      const named = fields.match(/^ {2}readonly \w+\??: (?!(?:number|string|boolean);)/gm) ?? [];
      return picked.length + named.length > 12;
    });
    expect(all.length).toBeGreaterThan(20);
    expect(wrong.map(([, name]) => name)).toEqual([]);
  });
});

describe('command properties', () => {
  const names = new Set(allCommands.rows.map((row) => row.name));

  it('are declared in the command table, not in separate lists of names', () => {
    // Redis names most keyspace events after commands. That table says nothing about commands.
    const events = 'src/store/keyspace/events.ts';
    const others = src.filter(({ code, path }) => !/\browsOf\(/.test(code) && path !== events);
    const tables = others.flatMap(({ path, text, code }) =>
      commandTablesOf(text, names, code).map(
        (table) => `${path}:${table.line}: ${table.names.join(' ')}`,
      ),
    );
    expect(tables).toEqual([]);
  });

  it('listed outside the command table are detected in sets, maps, records and strings', () => {
    const text = [
      "const A: ReadonlySet<string> = new Set(['get', 'set', 'config|get']);",
      "export const B: Readonly<Record<string, number>> = { get: 1, 'script|kill': 2, set: 3 };",
      "const C = new Map([['ping', run], ['echo', run], ['time', run]]);",
      "const D = { 'RO access': 'get mget strlen' };",
      'const E: Readonly<Record<Route, string>> = { multi: a, exec: b, discard: c };',
      "const F = ['get', 'post', 'put', 'set', 'head', 'patch', 'type'];",
      '  const g = { type, time, role };',
    ].join('\n');
    expect(commandTablesOf(text, names).map((table) => table.line)).toEqual([1, 2, 3, 4]);
  });
});

describe('every file', () => {
  it('starts with a comment that says what it is for', () => {
    const wrong = all.filter((source) => !/^(?:\/\/ \S|\/\*)/.test(source.text));
    expect(wrong.map((source) => source.path)).toEqual([]);
  });

  it('explains each Lua script', () => {
    const scripts = readdirSync('src', { recursive: true, encoding: 'utf8' })
      .filter((name) => name.endsWith('.lua'))
      .map((name) => [name, readFileSync(join('src', name), 'utf8')] as const);
    expect(scripts.length).toBeGreaterThan(0);
    const isLong = (line: string): boolean => line.length > lineLimit(line);
    const wrong = scripts.filter(
      ([, lua]) => !lua.startsWith('--- ') || lua.split('\n').some(isLong),
    );
    expect(wrong.map(([name]) => name)).toEqual([]);
  });

  it('has lines of at most 100 characters', () => {
    const wrong = all.flatMap((source) =>
      source.text
        .split('\n')
        .map((line, at) => [line, at + 1] as const)
        .filter(([line]) => line.length > lineLimit(line))
        .map(([line, at]) => `${source.path}:${at}: ${line.length} characters`),
    );
    expect(wrong).toEqual([]);
  });

  it('has functions of at most 70 lines', () => {
    const wrong = src.flatMap((source) =>
      functionsOf(source.text, source.code)
        .filter((each) => each.lines > 70)
        .map((each) => `${source.path}:${each.line}: a function of ${each.lines} lines`),
    );
    expect(wrong).toEqual([]);
  });

  it('has no default export, any, suppressed check or note to self', () => {
    expect(matches(all, /\bexport\s+default\b/g, 'default export')).toEqual([]);
    expect(matches(all, /(?:[:<]|\bas|=>)\s*any\b(?!\s*[(:])|\bany\[\]/g, 'any')).toEqual([]);
    const marks = new RegExp(
      [
        '@ts-' + 'ignore',
        '@ts-' + 'nocheck',
        'biome-' + 'ignore',
        '\\bTO' + 'DO\\b',
        '\\bFIX' + 'ME\\b',
      ].join('|'),
    );
    const marked = all.filter((source) => marks.test(source.text));
    expect(marked.map((source) => source.path)).toEqual([]);
  });

  it('has no literal spreads or tuple constants', () => {
    // A spread of `[a, b].map(...)` is not a literal one.
    const array = String.raw`\[(?:[^[\]]|\[[^[\]]*\])*\]`;
    const spread = new RegExp(String.raw`\.\.\.(?:\{|${array}\s*[,)\]])`, 'g');
    const tuple = new RegExp(String.raw`const \[\w+(?:, \w+)+\] = ${array}(?: as const)?;`, 'g');
    expect(matches(all, spread, 'literal spread')).toEqual([]);
    expect(matches(all, tuple, 'tuple constant')).toEqual([]);
  });

  it('exports no type whose name another file exports', () => {
    const names = src.flatMap(({ code }) =>
      [...code.matchAll(/^export (?:abstract )?(?:class|interface|type) (\w+)/gm)].map(
        ([, name]) => name,
      ),
    );
    expect(names.filter((name, at) => names.indexOf(name) < at)).toEqual([]);
  });

  it('has a name that says what it contains', () => {
    const genericName = /(?:^|\/)(?:utils?|helpers?|common|misc|shared|lib|index)(?:\/|\.ts$)/;
    const kebabCase = /^(?:src|test)\/(?:[a-z0-9.-]+\/)*[a-z0-9-]+(?:\.test|\.bench|\.d)?\.tsx?$/;
    const wrong = all.filter(({ path }) => genericName.test(path) || !kebabCase.test(path));
    expect(wrong.map((source) => source.path)).toEqual([]);
  });
});

/** Long texts (an exact message, a test's name, a pattern) may exceed the limit for code. */
function lineLimit(line: string): number {
  return /(['"`/]).{40,}\1/.test(line) ? 160 : 100;
}

describe('tests', () => {
  it('are never marked skip, only, todo or fails', () => {
    const modifiers = /\b(?:it|test|describe|suite)(?:\.\w+)*\.(?:skip|only|todo|fails)\b(?!If)/g;
    expect(matches(tests, modifiers, 'left out')).toEqual([]);
  });
});

describe('src/README.md', () => {
  it('names every folder', () => {
    const tour = readFileSync('src/README.md', 'utf8');
    const folders = readdirSync('src', { withFileTypes: true }).filter((each) =>
      each.isDirectory(),
    );
    const missing = folders.filter(({ name }) => !tour.includes(`${name}/`));
    expect(missing.map(({ name }) => name)).toEqual([]);
  });

  it('names only files that exist', () => {
    const files = readdirSync('src', { recursive: true, encoding: 'utf8' });
    const named = readFileSync('src/README.md', 'utf8').match(/(?<=`[./]*)[\w/-]+\.tsx?(?=`)/g)!;
    const isThere = (name: string) => files.some((file) => `/${file}`.endsWith(`/${name}`));
    expect(named.filter((name) => !isThere(name.replace(/^\//, '')))).toEqual([]);
  });
});

describe('the checks themselves', () => {
  it('do not mistake text for code', () => {
    const text =
      'const a = "Date"; // Date\nb = `x$' + '{Date}y$' + '{1}` + /[/]Date/.source; /* Date */';
    expect([...codeOnly(text).matchAll(/\bDate\b/g)]).toHaveLength(1);
    expect(codeOnly(text)).toHaveLength(text.length);
  });

  it('find imports of every form', () => {
    const text = [
      "import { a } from './a.js';",
      "import type { b } from './b.js';",
      "import './c.js';",
      "export { d } from './d.js';",
      "const e = await import('./e.js');",
      '// import f from "./f.js"',
    ].join('\n');
    const found = importsOf(text).map((each) => each.specifier + (each.typeOnly ? ' type' : ''));
    expect(found).toEqual(['./a.js', './b.js type', './c.js', './d.js', './e.js']);
  });

  it('measure functions, methods and arrows', () => {
    const body = '\n  x();'.repeat(5);
    const text = [
      `function a(x: number): { y: number } {${body}\n}`,
      `class B {\n  static async c<T>(x: T): Promise<void> {${body}\n  }\n}`,
      `const d = (): void => {${body}\n};`,
      'if (x) {\n\n\n}',
    ].join('\n');
    expect(functionsOf(text).map((each) => each.lines)).toEqual([7, 7, 7]);
  });

  it('find import cycles, including type-only cycles', () => {
    const file = (name: string, ...imports: string[]): Source => {
      const text = imports.map((each) => `import type { x } from './${each}.js';`).join('\n');
      return { path: `src/${name}.ts`, text, code: text };
    };
    const files = [file('a', 'b'), file('b', 'c', 'd'), file('c', 'd', 'b'), file('d')];
    expect(cyclesIn(files)).toEqual(['src/b.ts: imports src/c.ts', 'src/c.ts: imports src/b.ts']);
  });

  it('distinguish allowed and forbidden imports', () => {
    const source = { path: 'src/store/server/x.ts', text: '', code: '' };
    expect(mayImport(source, 'src/store/replica/group.js', false)).toBe(true);
    expect(mayImport(source, 'src/store/replica/replica.js', false)).toBe(false);
    expect(
      mayImport({ ...source, path: 'src/store/raft/x.ts' }, 'src/platform/files/disk.js', true),
    ).toBe(false);
    expect(
      mayImport(
        { ...source, path: 'src/store/storage/rdb/reader.ts' },
        'src/store/keyspace/k.js',
        false,
      ),
    ).toBe(true);
  });
});
